//! The requests and answers about other sites.

#![allow(missing_docs, reason = "fields whose names say everything have no comment")]

use serde::{Deserialize, Serialize};

/// The most rows of a list in a [`SiteStatus`].
pub const ROWS_MAX: usize = 200;

/// Another site to read.
#[derive(Clone, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NewSite {
    /// what this cluster calls it
    pub name: String,
    /// its nodes, separated by commas: host:port or https://host:port
    pub from: String,
    /// a user there, if it has access control
    pub user: Option<String>,
    /// the password of this user
    pub password: Option<String>,
    /// its context path; /nacos if absent
    pub prefix: Option<String>,
    /// whether it may be another cluster than the one that has this name now
    #[serde(default)]
    pub force: bool,
}

/// What this cluster has of another site.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SiteStatus {
    pub name: String,
    pub servers: Vec<String>,
    pub user: Option<String>,
    /// The member that tells this.
    pub member: u64,
    /// Whether the copies of instances are up to date.
    pub is_connected: bool,
    /// The time since they last were. Absent if they never were.
    pub silent_ms: Option<u64>,
    /// The round trip of the last request.
    pub delay_ms: u64,
    /// Why instances are missing or old.
    pub error: Option<String>,
    pub services: usize,
    pub instances: usize,
    /// The number of services whose clients get its instances.
    pub used: usize,
    /// The first ones of them. Those that have failed over come first.
    pub used_by: Vec<SiteService>,
    pub configs: FollowedConfigs,
}

/// A service whose clients get the instances of another site.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SiteService {
    pub name: String,
    /// Whether too few of its local instances are usable. False if it lists all sites anyway, or has never run at this site.
    pub has_failed_over: bool,
}

/// The configurations whose home is another site.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FollowedConfigs {
    pub patterns: Vec<String>,
    /// How many this site has.
    pub count: usize,
    /// Why changes do not arrive.
    pub error: Option<String>,
    /// The number of those that differ from the home, and stay so.
    pub differing: usize,
    /// The first ones of them.
    pub differences: Vec<HeldConfig>,
}

/// A configuration that differs from its home.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct HeldConfig {
    pub name: String,
    pub reason: String,
}

/// What following some configurations does at this site.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FollowPlan {
    /// False if nothing was changed, because the plan needs a confirmation.
    pub is_done: bool,
    /// Send this to confirm the plan.
    pub confirmation: String,
    pub equal: usize,
    pub added: usize,
    pub replaced: Vec<ReplacedConfig>,
    /// Those that the home lacks.
    pub only_here: Vec<String>,
    /// Whether it replaces or removes more than the history keeps.
    pub exceeds_history: bool,
}

/// A configuration that the one of its home replaces. Only the first ones come with their contents.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ReplacedConfig {
    pub name: String,
    pub here: Option<String>,
    pub home: Option<String>,
}

impl SiteStatus {
    /// Returns a sentence for everything that needs a person.
    pub fn problems(&self) -> Vec<String> {
        let (name, FollowedConfigs { error, differing, .. }) = (&self.name, &self.configs);
        let unread = (!self.is_connected).then(|| "its instances are not read yet".to_owned());
        let stopped = error
            .as_ref()
            .filter(|_| *error != self.error)
            .map(|error| format!("configurations are not copied: {error}"));
        let held = (*differing > 0).then(|| {
            format!("configurations that differ: {differing}; `muster site follow {name} PATTERN --prune` shows the differences, and \
                 `muster site unfollow {name}` keeps what is here")
        });
        let all = [self.error.clone().or(unread), stopped, held].into_iter().flatten();
        all.map(|problem| format!("site {name}: {problem}")).collect()
    }
}

/// Another site that reads this cluster. Drains wait for it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct SiteReader {
    pub id: String,
    /// Its name, if this cluster reads it, too. Otherwise its address and its user.
    pub name: String,
    pub address: String,
    pub user: Option<String>,
    /// The patterns of what it may have copied.
    pub resources: Vec<String>,
    /// Whether no member has had a request from it for 15 s.
    pub is_silent: bool,
}

impl SiteReader {
    /// Returns a sentence if it needs a person.
    pub fn problem(&self) -> Option<String> {
        let Self { id, name, .. } = self;
        self.is_silent.then(|| {
            format!(
                "the site {name} has stopped reading this cluster, so drains fail; if it is gone for good, run `muster site forget {id}`"
            )
        })
    }
}

/// What another site knows of a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub enum SiteDrain {
    Waiting,
    /// Its clients do not use the instances any more.
    Confirmed,
    /// Waiting longer does not help.
    Unconfirmed,
}
