//! How a member founds or joins a group, and keeps its place in it.

pub(crate) mod bootstrap;
mod claim;
mod founding;
mod membership_check;
pub(crate) mod own_record;
mod unnamed;
