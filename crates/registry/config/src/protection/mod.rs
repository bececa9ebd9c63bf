//! Which configurations are protected, and which writes may pass.

pub(crate) mod clearance;
pub(crate) mod gaps;
pub(crate) mod gray_approval;
pub(crate) mod privilege;
pub(crate) mod protections;
pub(crate) mod write_facts;
pub(crate) mod write_rule;
