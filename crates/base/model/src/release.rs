//! The releases of muster, and which of them work together (docs/reference/releases.md).

use std::fmt;

/// A release of muster without its patch number, which never changes what programs send to each other.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Release {
    major: u32,
    minor: u32,
}

impl Release {
    /// The oldest release whose nodes and commands work with this one.
    pub const PREVIOUS: Self = Self { major: 0, minor: 7 };

    /// Reads a version such as `0.7.0`.
    pub fn of_version(version: &str) -> Option<Self> {
        let mut numbers = version.split('.').map(|number| number.parse().ok());
        Some(Self {
            major: numbers.next()??,
            minor: numbers.next()??,
        })
    }

    /// Whether a program of this release is refused. A newer program decides for itself whether it works with this one.
    pub fn is_too_old(self) -> bool {
        self < Self::PREVIOUS
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.0", self.major, self.minor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_previous_release_precedes_the_version_of_this_program() {
        let this = Release::of_version(env!("CARGO_PKG_VERSION")).unwrap();
        assert_eq!(
            (this.major, this.minor - 1),
            (Release::PREVIOUS.major, Release::PREVIOUS.minor)
        );
    }

    #[test]
    fn only_releases_before_the_previous_one_are_too_old() {
        let is_too_old = |version| Release::of_version(version).map(Release::is_too_old);
        assert_eq!(is_too_old("0.6.9"), Some(true));
        let previous = Release::PREVIOUS.to_string();
        for version in [&previous, env!("CARGO_PKG_VERSION"), "0.100.0", "1.0.0-rc.1"] {
            assert_eq!(is_too_old(version), Some(false), "{version}");
        }
        assert_eq!(is_too_old("unknown"), None);
    }
}
