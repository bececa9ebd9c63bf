//! What a node does for the sites that read it.

mod configs;
pub(crate) mod drains;
pub(crate) mod feed;
pub(crate) mod readers;
