//! Reads which configurations a home has, and their contents.

use super::remote::{Remote, too_old};
use crate::Error;
use crate::protocol::{Answer, Content, Head, Listing, Position, Query, Removal};
use muster_config::ConfigPattern;
use muster_model::ConfigKey;
use std::collections::BTreeMap;

const CONFIGS_MAX: usize = 500_000;
/// The names in one request for contents.
pub(crate) const NAMES_MAX: usize = 100;

pub(crate) struct Catalog {
    /// The id of the home.
    pub(crate) home: u64,
    /// It has at least the writes up to here.
    pub(crate) position: Position,
    pub(crate) heads: BTreeMap<String, Head>,
    pub(crate) removals: BTreeMap<String, Removal>,
    pub(crate) overlaps: bool,
}

fn changed() -> Error {
    Error::failed("the home has changed while it was read")
}

impl Remote<'_> {
    /// With `since`, it waits a moment for later writes, and returns only those.
    pub(crate) async fn catalog(
        &mut self,
        patterns: &[ConfigPattern],
        since: Option<Position>,
    ) -> Result<Catalog, Error> {
        let (mut read, mut after) = (None, String::new());
        loop {
            let query = Query::Configs {
                patterns: patterns.iter().map(ToString::to_string).collect(),
                since,
                after: after.clone(),
            };
            let Answer::<Listing> { site: home, body, .. } = self.ask(&query).await?;
            let Listing {
                position,
                heads,
                is_last,
                overlaps,
                removals,
            } = body;
            let mut catalog = read.unwrap_or(Catalog {
                home,
                position,
                heads: BTreeMap::new(),
                removals: BTreeMap::new(),
                overlaps,
            });
            if (catalog.home, catalog.position.scope) != (home, position.scope) || heads.is_empty() && !is_last {
                return Err(changed());
            }
            for (name, head) in heads {
                let is_name = ConfigKey::from_name(&name).is_some_and(|key| key.to_string() == name);
                if !is_name || name <= after || !patterns.iter().any(|it| it.matches(&name)) {
                    return Err(Error::failed("the home lists a configuration that was not asked for"));
                }
                after.clone_from(&name);
                catalog.heads.insert(name, head);
            }
            if catalog.heads.len().max(position.count) > CONFIGS_MAX {
                return Err(Error::Failed(format!("more than {CONFIGS_MAX} configurations match")));
            }
            if is_last {
                // Without them, a deletion at the home could not be told from a lost permission.
                if since.is_none() && removals.is_none() {
                    return Err(too_old("the home"));
                }
                catalog.removals.extend(removals.into_iter().flatten());
                return Ok(catalog);
            }
            read = Some(catalog);
        }
    }

    /// Returns the contents of the first names, at least of one. `None` for one that the home does not show any more.
    pub(crate) async fn contents(&mut self, home: u64, names: &[String]) -> Result<Vec<Option<Content>>, Error> {
        let names = &names[..names.len().min(NAMES_MAX)];
        let answer: Answer<Vec<_>> = self.ask(&Query::Contents(names.to_vec())).await?;
        (answer.site == home && (1..=names.len()).contains(&answer.body.len()))
            .then_some(answer.body)
            .ok_or_else(changed)
    }
}
