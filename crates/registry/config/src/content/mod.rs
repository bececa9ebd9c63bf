//! The values: versions of a configuration, gray rules, changes, and their checks.

pub(crate) mod caution;
pub(crate) mod change;
pub(crate) mod cipher_text;
pub(crate) mod current;
pub(crate) mod digest;
pub(crate) mod entry;
pub(crate) mod gray;
pub(crate) mod rules;
