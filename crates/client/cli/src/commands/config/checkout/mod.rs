//! Decides what the import of a checkout may replace. A checkout is any copy of an exported folder, with or without Git.
//!
//! [`changed_side`] has the rule, and [`seen`] weighs the evidence for it. An import writes nothing into the folder, so the evidence comes
//! from the [marks](import_mark) in the cluster's history, from [`git`], from [`receipts`], and from [the file itself](kept_change).

pub(super) mod changed_side;
pub(super) mod git;
pub(super) mod import_mark;
pub(super) mod kept_change;
#[cfg(test)]
mod model_tests;
pub(super) mod receipts;
pub(super) mod seen;
