//! Why keys cannot be read or changed. No error quotes a value.

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("line {line} of the {}: {problem}", side.name())]
pub struct KeyError {
    pub side: Side,
    pub line: usize,
    pub problem: KeyProblem,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Side {
    Source,
    Target,
}

impl Side {
    pub fn name(self) -> &'static str {
        match self {
            Self::Source => "source",
            Self::Target => "target",
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum KeyProblem {
    #[error("{}", .0.message)]
    Syntax(crate::syntax::SyntaxError),
    #[error("this line break is neither LF nor CRLF")]
    LineBreak,
    #[error("this document is a list or a text, and has no keys")]
    NoKeys,
    #[error("there are too many keys to compare, or they are nested too deeply")]
    TooLarge,
    #[error("{key} is part of an anchor, an alias or a merge, which other keys can share")]
    Anchor { key: String },
    #[error("{key} is inside braces or behind a question mark; write each key there as `key: value` on its own line")]
    Inline { key: String },
    #[error("{key} has a value on one side, and keys below it on the other")]
    Shape { key: String },
    #[error("the target needs exactly one document for the profile {profile}")]
    Unpaired { profile: String },
    #[error("{key} would override the value of a profile, whose document comes first in the target")]
    Overrides { key: String },
    #[error(
        "an application would not read the secret {key} as it is typed; use single quotes in YAML, and two backslashes for one in properties"
    )]
    Misread { key: String },
    #[error("the new text of {key} is not one value; check its quotes and its indentation")]
    NotOneValue { key: String },
    #[error("the secret {key} would not be masked in the target")]
    Unmasked { key: String },
    #[error("after the edit, {key} would not have the intended value")]
    Unverified { key: String },
}

impl KeyProblem {
    /// Returns the name of the key that it is about, as its row has it.
    pub fn key(&self) -> Option<&str> {
        match self {
            Self::Anchor { key }
            | Self::Inline { key }
            | Self::Shape { key }
            | Self::Overrides { key }
            | Self::Misread { key }
            | Self::NotOneValue { key }
            | Self::Unmasked { key }
            | Self::Unverified { key } => Some(key),
            Self::Syntax(_) | Self::LineBreak | Self::NoKeys | Self::TooLarge | Self::Unpaired { .. } => None,
        }
    }
}
