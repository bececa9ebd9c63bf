//! `muster doctor`: says what is wrong with a running cluster, and what to do (G22).
//!
//! | step | where |
//! | --- | --- |
//! | collect the [`Facts`] | `survey` and `data_survey` ask over HTTP, and `entrances` tries the ways of applications. For the console, the server collects the same facts from inside |
//! | decide | [`judge`] is pure. It returns the findings, with each cause before its consequences |
//! | act | `command` prints them, and the console shows them |
//!
//! Three invariants hold for all rules:
//!
//! 1. **No guess.** A finding names a cause only if a fact shows it. Otherwise it says what was seen.
//! 2. **A consequence gives no advice of its own** while a cause is known, because that advice would lead away from the cause.
//! 3. **No advice gives up data or a vote that may be intact.** A wrong address, id or folder looks like lost data from here, and the
//!    node at a wrong address can be a healthy member of another cluster. So the remedy that loses nothing comes first. A removal or an
//!    empty folder follows only behind "Only if", with the condition that makes it the only way.

mod command;
mod data_survey;
mod entrances;
mod facts;
mod finding;
mod knock;
mod polling;
mod report;
mod rules;
mod survey;
mod timing;

pub use command::{examine, print};
pub use facts::{Data, DisabledService, Facts, Failure, Survey};
pub use finding::Verdict;
pub use knock::ask_or_knock;
pub use report::NodeReport;
pub use rules::{Check, Goal, LIMIT_WARN_FROM, is_unsettled, judge, reported_settings};
pub use timing::Time;
