//! The members of the cluster: their state, their differences, and the forms that change them.

mod activity;
mod charts;
mod compare;
mod handlers;
mod members_view;
pub(crate) mod routes;
mod texts;
mod view;
