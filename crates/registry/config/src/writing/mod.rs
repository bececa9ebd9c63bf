//! Publishes, imports, promotes, rolls back and restores configurations.

pub(crate) mod commit;
pub(crate) mod import;
pub(crate) mod plain_text;
pub(crate) mod promotion;
pub(crate) mod restore;
pub(crate) mod rollback;
pub(crate) mod writes;
