//! Notices that a client would get another content by moving. The link copies Nacos's database, but clients read Nacos's cache, which
//! learns of an edit with SQL only hours later. Nobody but a person knows which of the two is right.

use crate::Error;
use crate::reader::{Config, Connection};
use muster_admin_model::migration::Agreement;
use muster_model::ConfigKey;

const STALE: &str =
    "Nacos serves another content than its database has, as after an edit with SQL; publish the right one at Nacos";

/// What Nacos's cache has of a configuration.
#[derive(Clone, Copy)]
enum Cache {
    /// It has the content of the database, or none that a client could lose.
    Harmless,
    Stale,
    /// The server refuses to read it, for example while it writes the cache.
    Unreadable,
}

/// Fails if the cache differs from `stored`, the content in Nacos's database.
pub(crate) async fn check(link: Connection<'_>, tenant: &str, key: &ConfigKey, stored: &str) -> Result<(), Error> {
    let cache = read(link, tenant, key, stored).await?;
    link.reader.with_config(key, |before| judge(cache, before))
}

async fn read(link: Connection<'_>, tenant: &str, key: &ConfigKey, stored: &str) -> Result<Cache, Error> {
    let served = match link.nacos.served(tenant, key, link.grpc).await {
        Ok(Some(served)) if served != stored => served,
        Ok(_) | Err(Error::Refused { status: 404, .. }) => return Ok(Cache::Harmless),
        Err(Error::Refused { .. }) => return Ok(Cache::Unreadable),
        Err(error) => return Err(error),
    };
    // A beta release can include the address of this node.
    let beta = link.nacos.beta(tenant, key).await?;
    let is_beta = beta.is_some_and(|(beta, _)| beta.content == served);
    Ok(if is_beta { Cache::Harmless } else { Cache::Stale })
}

/// A write that is on its way to the cache looks like an edit with SQL, and must not begin to hold up a move before it has lasted.
/// But a configuration that has held up a move `before` this comparison does so while the cache is stale.
fn judge(cache: Cache, before: &Config) -> Result<(), Error> {
    let holds_up_move = before.outcome.state == Agreement::Unread || before.lack.counts(true);
    let has_lasted = before.outcome.state == Agreement::Differs;
    let was_stale = before.outcome.note.as_deref() == Some(STALE);
    match cache {
        Cache::Stale if holds_up_move || has_lasted => Err(Error::failed(STALE)),
        Cache::Stale => Err(Error::behind(Ok(()))),
        Cache::Unreadable if was_stale => Err(Error::failed(STALE)),
        // A server may refuse a configuration forever, and then its clients have nothing to lose by moving.
        Cache::Unreadable | Cache::Harmless => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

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
        assert_eq!(holds(&[None], [Cache::Stale; 5]), [false, false, false, false, true]);
    }

    #[test]
    fn a_stale_cache_never_ends_the_refusal_of_a_move() {
        let undecided = Error::Undecided("both".to_owned());
        let unanswered = Error::unreachable("no answer".to_owned());
        for earlier in [&[][..], &[Some(undecided)], &[Some(unanswered)]] {
            let caches = [Cache::Stale, Cache::Stale, Cache::Harmless];
            assert_eq!(holds(earlier, caches), [true, true, false], "{earlier:?}");
        }
    }

    #[test]
    fn an_unreadable_cache_holds_up_a_move_only_if_it_was_stale_before() {
        for earlier in [&[][..], &[None], &[Some(Error::failed("not ready for writes"))]] {
            assert_eq!(holds(earlier, [Cache::Unreadable; 5]), [false; 5], "{earlier:?}");
        }
        let caches = [Cache::Stale, Cache::Unreadable, Cache::Stale, Cache::Harmless];
        assert_eq!(holds(&[], caches), [true, true, true, false]);
    }
}
