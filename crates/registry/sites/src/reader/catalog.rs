//! Reads which configurations a home has, and their contents.

use super::remote::Remote;
use super::rules::REMOVALS_WITHIN;
use crate::Error;
use crate::protocol::{Answer, Content, Head, Listing, Position, Query, Removal};
use muster_config::ConfigPattern;
use muster_model::ConfigKey;
use std::collections::BTreeMap;
use std::time::Duration;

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
    /// Whether the home has sent its records of removals. Version 0.3.0 sends none.
    pub(crate) has_records: bool,
    pub(crate) overlaps: bool,
}

impl Catalog {
    /// For a home without records: takes the names that have gone since `earlier` for removals. The home must have run all the time.
    pub(super) fn infer_removals(&mut self, earlier: Self) {
        let just_now = Removal {
            revision: self.position.index,
            age: Duration::ZERO,
        };
        let recent = earlier.removals.into_iter().filter(|(_, it)| it.age < REMOVALS_WITHIN);
        let all = recent.chain(earlier.heads.into_keys().map(|name| (name, just_now)));
        self.removals = all.filter(|(name, _)| !self.heads.contains_key(name)).collect();
    }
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
                has_records: false,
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
                catalog.has_records = removals.is_some();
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

#[cfg(test)]
mod tests {
    use super::*;

    fn catalog(index: u64, names: &[&str]) -> Catalog {
        let head = Head { revision: 1, digest: 1 };
        Catalog {
            home: 1,
            position: Position {
                index,
                count: names.len(),
                scope: 0,
            },
            heads: names.iter().map(|name| ((*name).to_owned(), head)).collect(),
            removals: BTreeMap::new(),
            has_records: false,
            overlaps: false,
        }
    }

    #[test]
    fn a_name_that_leaves_a_home_without_records_counts_as_removed_until_it_returns() {
        let (mut second, mut third) = (catalog(6, &["c", "d"]), catalog(7, &["a", "d"]));
        second.infer_removals(catalog(5, &["a", "b", "c", "d"]));
        third.infer_removals(second);
        let removals = third.removals.iter().map(|(name, it)| (name.as_str(), it.revision));
        assert!(removals.eq([("b", 6), ("c", 7)]));
    }
}
