//! Notices that a client would get another content by moving. The link copies Nacos's database, but clients read Nacos's cache, which
//! learns of an edit with SQL only hours later. Nobody but a person knows which of the two is right.

use crate::Error;
use crate::reader::{Config, Connection};
use muster_admin_model::migration::Agreement;
use muster_model::ConfigKey;

const STALE: &str =
    "Nacos serves another content than its database has, as after an edit with SQL; publish the right one at Nacos";

/// What Nacos's cache has of a configuration.
enum Cache {
    /// It has the content of the database, or none that a client could lose.
    Harmless,
    Stale,
    /// The server has failed, or is writing the cache.
    Unreadable(Error),
}

/// Fails if the cache differs from `stored`, the content in Nacos's database.
pub(crate) async fn check(link: Connection<'_>, tenant: &str, key: &ConfigKey, stored: &str) -> Result<(), Error> {
    let cache = read(link, tenant, key, stored).await?;
    link.reader.with_config(key, |before| judge(cache, before))
}

async fn read(link: Connection<'_>, tenant: &str, key: &ConfigKey, stored: &str) -> Result<Cache, Error> {
    let served = match link.nacos.served(tenant, key, link.grpc).await {
        Ok(Some(served)) if served != stored => served,
        Err(error @ Error::Refused { status: 500.., .. }) => return Ok(Cache::Unreadable(error)),
        Ok(_) | Err(Error::Refused { .. }) => return Ok(Cache::Harmless),
        Err(error) => return Err(error),
    };
    // A beta release can include the address of this node.
    let beta = link.nacos.beta(tenant, key).await?;
    let is_beta = beta.is_some_and(|(beta, _)| beta.content == served);
    Ok(if is_beta { Cache::Harmless } else { Cache::Stale })
}

/// A write that is on its way to the cache looks like an edit with SQL, and must not begin to hold up a move before it has lasted.
/// But a configuration that has held up a move `before` this comparison does so until the cache is right.
fn judge(cache: Cache, before: &Config) -> Result<(), Error> {
    let holds_up_move = before.outcome.state == Agreement::Unread || before.lack.counts(true);
    let has_lasted = before.outcome.state == Agreement::Differs;
    match cache {
        Cache::Stale if holds_up_move || has_lasted => Err(Error::failed(STALE)),
        Cache::Stale => Err(Error::behind(Ok(()))),
        // A failure keeps a known difference, but makes none: a cache that always fails gives clients nothing to lose.
        Cache::Unreadable(error) if before.lack.is_seen => Err(error),
        Cache::Unreadable(_) | Cache::Harmless => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn failure() -> Error {
        let text = "failed".to_owned();
        Error::Refused { status: 503, text }
    }

    /// Compares every 4 s, first with the results `earlier`. Returns whether a move is held up after each of the `caches`.
    fn holds<const N: usize>(earlier: &[Option<Error>], caches: [Cache; N]) -> [bool; N] {
        let (mut config, mut now) = (Config::default(), muster_runtime::Clock::system().now());
        let mut record = |config: &mut Config, error: Option<&Error>| {
            now += Duration::from_secs(4);
            config.outcome.set(error, now);
            config.lack.set(error);
        };
        for error in earlier {
            record(&mut config, error.as_ref());
        }
        caches.map(|cache| {
            let error = judge(cache, &config).err();
            record(&mut config, error.as_ref());
            config.lack.counts(true)
        })
    }

    #[test]
    fn a_new_difference_holds_up_a_move_only_when_it_has_lasted() {
        let stale = [(); 5].map(|()| Cache::Stale);
        assert_eq!(holds(&[None], stale), [false, false, false, false, true]);
    }

    #[test]
    fn a_stale_cache_never_ends_the_refusal_of_a_move() {
        let undecided = Error::Undecided("both".to_owned());
        for earlier in [&[][..], &[Some(undecided)], &[Some(failure())]] {
            let caches = [Cache::Stale, Cache::Stale, Cache::Harmless];
            assert_eq!(holds(earlier, caches), [true, true, false], "{earlier:?}");
        }
    }

    #[test]
    fn an_unreadable_cache_neither_makes_nor_hides_a_difference() {
        let unreadable = || Cache::Unreadable(failure());
        assert_eq!(holds(&[], [unreadable(), unreadable()]), [false; 2]);
        assert_eq!(holds(&[], [Cache::Stale, unreadable(), Cache::Stale]), [true; 3]);
    }
}
