//! What a token allows at most.

/// The part of an OAuth2 token's scope that is about this cluster. It restricts what the bearer may do, and never adds a
/// permission.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct TokenScope {
    /// Reading services and configurations.
    pub read: bool,
    /// Changing services and configurations.
    pub write: bool,
    /// Members, switches and clients.
    pub cluster: bool,
}

impl TokenScope {
    pub const ALL: Self = Self {
        read: true,
        write: true,
        cluster: true,
    };

    /// Parses words that are separated by spaces: `read`, `write`, `admin`, and `trust` for all three. Other words are for other
    /// servers and allow nothing here.
    pub fn parse(text: &str) -> Self {
        text.split(' ').fold(Self::default(), |scope, word| match word {
            "read" => Self { read: true, ..scope },
            "write" => Self { write: true, ..scope },
            "admin" => Self { cluster: true, ..scope },
            "trust" => Self::ALL,
            _ => scope,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_word_of_a_scope_adds_its_part() {
        let scope = |read, write, cluster| TokenScope { read, write, cluster };
        for (text, expected) in [
            ("", scope(false, false, false)),
            ("read", scope(true, false, false)),
            ("orders.read Read reads", scope(false, false, false)),
            ("write read", scope(true, true, false)),
            ("read write admin", TokenScope::ALL),
            ("orders trust", TokenScope::ALL),
        ] {
            assert_eq!(TokenScope::parse(text), expected, "{text}");
        }
    }
}
