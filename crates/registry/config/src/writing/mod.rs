//! Publishes, imports, promotes, rolls back and restores configurations.

pub(crate) mod cautions;
pub(crate) mod commit;
pub(crate) mod decisions;
pub(crate) mod folder_records;
pub(crate) mod folder_rule;
pub(crate) mod import;
pub(crate) mod others_rule;
pub(crate) mod plan;
pub(crate) mod promotion;
pub(crate) mod repair_rule;
pub(crate) mod restore;
pub(crate) mod rollback;
pub(crate) mod rollback_rule;
pub(crate) mod slips;
pub(crate) mod steps;
pub(crate) mod writes;
