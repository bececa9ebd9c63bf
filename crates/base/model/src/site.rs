//! The rule by which a service lists the instances of other sites.

use crate::Instance;

/// Whose instances the clients of a service get.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SiteRule {
    /// Those of their own site, and those of the next sites while too few are usable.
    #[default]
    Failover,
    All,
    Local,
}

impl SiteRule {
    /// The metadata of a service that selects the rule.
    pub const KEY: &str = "sites";
    /// The metadata of a service that says how many usable instances are enough.
    pub const MINIMUM_KEY: &str = "sites.minimum";

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Failover => "failover",
            Self::All => "all",
            Self::Local => "local",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        [Self::Failover, Self::All, Self::Local]
            .into_iter()
            .find(|rule| rule.as_str() == text)
    }
}

impl Instance {
    /// Whether clients send requests to it, apart from the protection threshold.
    pub fn is_usable(&self) -> bool {
        self.enabled && self.healthy && self.weight.get() > 0.0
    }
}
