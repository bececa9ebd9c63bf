//! Finds instances by their host, explains their state, and changes one or several of them.

pub(crate) mod address;
mod drain;
mod many;
mod one;
pub(crate) mod routes;
mod selection;
mod texts;
mod undo;
mod why;
