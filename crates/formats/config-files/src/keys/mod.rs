//! Compares YAML and properties by key, and brings keys from one text into another (ADR 039).
//!
//! `yaml` and `properties` turn a text into an outline of entries with their places. `listing` groups these into keys as Spring binds
//! them. `edit` and `insertion` turn the chosen changes into splices of the target's text.
//!
//! The invariant: a result has exactly the keys and values of the target, plus the chosen changes. `edit` reads each result again to
//! check that. So a layout that the splices get wrong leads to a refusal, and never to a wrong content.
//! `side_effects` finds the new keys that would still change what an application reads.

mod comments;
mod comparison;
mod edit;
mod error;
mod files;
mod insertion;
mod lines;
mod listing;
mod names;
mod namesakes;
mod outline;
mod placeholders;
mod properties;
mod remarks;
mod rules;
mod settings;
mod side_effects;
mod splices;
mod yaml;

pub use comparison::{KeyAction, KeyComparison, KeyRow, KeyState, Purpose, TypedValues};
pub use error::{KeyError, KeyProblem, Side};
pub use files::{Exemption, FileComparison, is_dubbo_group, is_written_by_dubbo};
pub use listing::KeyFormat;
pub use remarks::Remark;
pub use rules::{KeyPattern, KeyRules};
pub use settings::Settings;
pub use side_effects::{PossibleSideEffect, SideEffect};
