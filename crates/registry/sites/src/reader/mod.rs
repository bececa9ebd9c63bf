//! What a node does for each site that it reads.

pub(crate) mod catalog;
mod confirmations;
pub(crate) mod follower;
pub(crate) mod instances;
pub(crate) mod remote;
mod rules;
pub(crate) mod site;
