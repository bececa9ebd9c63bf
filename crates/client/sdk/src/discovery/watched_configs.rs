//! The configurations that a client listens to, and what its server must be asked about them.
//!
//! The client sends the MD5 of its copy: at first, after a reconnect, and when the server reports a change. If it differs, the client
//! reads the content, hands it to the followers, and sends the new MD5. So the server knows who has which version.

use super::due::Due;
use super::service::Service;
use super::session::Failure;
use md5::{Digest, Md5};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// The pause after a request without an answer. It doubles with each further one, up to the pause after a refusal.
const AFTER_FAILURE: Duration = Duration::from_secs(1);
/// The pause after a refusal. Each one can cost a login, and clients without the permission may be many.
const AFTER_REFUSAL: Duration = Duration::from_secs(60);

/// Gets each content of a configuration.
pub(super) trait Follower: Send {
    /// `None` means that the configuration does not exist.
    fn take(&self, content: Option<&str>);
    fn is_used(&self) -> bool;
}

/// What to tell the server.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Listen {
    /// Group and id.
    pub(super) name: Service,
    /// False when nobody follows the configuration any more.
    pub(super) listens: bool,
    /// Empty without a copy.
    pub(super) md5: String,
}

pub(super) enum Compared {
    Equal,
    Changed(Option<String>),
}

#[derive(Default)]
struct WatchedConfig {
    followers: Vec<Box<dyn Follower>>,
    /// The outer `None` means that nothing is known yet.
    content: Option<Option<String>>,
    /// Callers that wait for the first content.
    waiting: Vec<oneshot::Sender<Result<(), Failure>>>,
    is_in_flight: bool,
    /// Whether the answer that is on its way may be too old.
    asks_again: bool,
    /// The number of requests in a row without an answer.
    failures: u32,
}

impl WatchedConfig {
    fn set(&mut self, content: Option<String>) {
        if self.content.as_ref() != Some(&content) {
            self.followers.iter().for_each(|it| it.take(content.as_deref()));
            self.content = Some(content);
        }
        self.answer(&Ok(()));
    }

    fn answer(&mut self, outcome: &Result<(), Failure>) {
        for waiting in self.waiting.drain(..) {
            // The caller may have given up.
            let _ = waiting.send(outcome.clone());
        }
    }
}

#[derive(Default)]
pub(super) struct WatchedConfigs {
    configs: BTreeMap<Service, WatchedConfig>,
    due: Due,
}

impl WatchedConfigs {
    /// Adds a follower. The returned channel says when it has its first content.
    pub(super) fn add(
        &mut self,
        name: &Service,
        follower: Box<dyn Follower>,
    ) -> oneshot::Receiver<Result<(), Failure>> {
        let watched = self.configs.entry(name.clone()).or_default();
        // `prune` is only called while there is a server. What was dropped must not pile up.
        if watched.followers.len() == watched.followers.capacity() {
            watched.followers.retain(|it| it.is_used());
            watched.waiting.retain(|it| !it.is_closed());
        }
        let (sender, first) = oneshot::channel();
        watched.waiting.push(sender);
        match &watched.content {
            Some(content) => {
                follower.take(content.as_deref());
                watched.answer(&Ok(()));
            }
            None => self.due.add(name.clone()),
        }
        watched.followers.push(follower);
        first
    }

    /// Uses the copy from the disk, unless a server has answered.
    pub(super) fn restore(&mut self, name: &Service, content: String) {
        if let Some(watched) = self.configs.get_mut(name).filter(|it| it.content.is_none()) {
            watched.set(Some(content));
        }
    }

    /// Begins with a new connection, whose server does not know yet what to tell.
    pub(super) fn begin(&mut self) {
        for (name, watched) in &mut self.configs {
            (watched.is_in_flight, watched.failures) = (false, 0);
            self.due.add(name.clone());
        }
    }

    /// Forgets the followers that nobody uses any longer.
    pub(super) fn prune(&mut self) {
        for (name, watched) in &mut self.configs {
            watched.followers.retain(|it| it.is_used());
            if watched.followers.is_empty() {
                self.due.add(name.clone());
            }
        }
    }

    /// Notes that the server has reported a change.
    pub(super) fn changed(&mut self, name: Service) {
        self.due.add(name);
    }

    pub(super) fn next(&mut self, now: Instant) -> Option<Listen> {
        while let Some(name) = self.due.next(now) {
            let Some(watched) = self.configs.get_mut(&name) else {
                continue;
            };
            watched.asks_again = std::mem::replace(&mut watched.is_in_flight, true);
            if !watched.asks_again {
                let listens = !watched.followers.is_empty();
                if !listens {
                    watched.content = None;
                }
                let content = watched.content.as_ref().and_then(Option::as_deref);
                let md5 = content.map(md5_of).unwrap_or_default();
                return Some(Listen { name, listens, md5 });
            }
        }
        None
    }

    pub(super) fn settle(&mut self, request: Listen, answer: Result<Compared, Failure>, now: Instant) {
        let name = request.name;
        let Some(watched) = self.configs.get_mut(&name) else {
            return;
        };
        watched.is_in_flight = false;
        let copy = watched.content.clone().flatten();
        let asks_again = match answer {
            _ if !request.listens && watched.followers.is_empty() => return drop(self.configs.remove(&name)),
            _ if !request.listens => true,
            // The copy from the disk can have arrived after the request was sent.
            Ok(Compared::Equal) => {
                watched.set(copy.filter(|_| !request.md5.is_empty()));
                watched.asks_again
            }
            Ok(Compared::Changed(content)) if content != copy => {
                watched.set(content);
                true
            }
            Err(failure @ Failure::Refused { .. }) => {
                watched.answer(&Err(failure));
                return self.due.add_at(now + AFTER_REFUSAL, name);
            }
            // A server that contradicts itself must not be asked without a pause.
            Ok(Compared::Changed(_)) | Err(_) => {
                let pause = AFTER_FAILURE * 2_u32.pow(watched.failures.min(10));
                watched.failures += 1;
                return self.due.add_at(now + pause.min(AFTER_REFUSAL), name);
            }
        };
        watched.failures = 0;
        if asks_again {
            self.due.add(name);
        }
    }
}

pub(crate) fn md5_of(content: &str) -> String {
    hex::encode(Md5::digest(content))
}

#[cfg(test)]
mod tests {
    use super::*;
    use parking_lot::Mutex;
    use std::sync::{Arc, Weak};

    type Seen = Mutex<Vec<Option<String>>>;

    impl Follower for Weak<Seen> {
        fn take(&self, content: Option<&str>) {
            self.upgrade()
                .inspect(|seen| seen.lock().push(content.map(str::to_owned)));
        }

        fn is_used(&self) -> bool {
            self.strong_count() > 0
        }
    }

    fn followed() -> (WatchedConfigs, Service, Arc<Seen>, Instant) {
        let (mut all, name, seen) = (WatchedConfigs::default(), Service::new("a"), Arc::<Seen>::default());
        all.add(&name, Box::new(Arc::downgrade(&seen)));
        (all, name, seen, Instant::now())
    }

    #[test]
    fn a_new_content_reaches_the_followers_and_is_then_confirmed() {
        let (mut all, _, seen, now) = followed();
        let first = all.next(now).unwrap();
        all.settle(first, Ok(Compared::Changed(Some("hello".to_owned()))), now);
        assert_eq!(*seen.lock(), [Some("hello".to_owned())]);
        let confirmation = all.next(now).unwrap();
        assert_eq!(confirmation.md5, "5d41402abc4b2a76b9719d911017c592");
        all.settle(confirmation, Ok(Compared::Equal), now);
        assert_eq!((all.next(now), seen.lock().len()), (None, 1));
    }

    #[test]
    fn a_change_during_a_request_leads_to_another_one() {
        let (mut all, name, _seen, now) = followed();
        let first = all.next(now).unwrap();
        all.changed(name);
        assert_eq!(all.next(now), None);
        all.settle(first, Ok(Compared::Equal), now);
        assert!(all.next(now).is_some());
    }

    #[test]
    fn a_configuration_that_cannot_be_read_is_requested_at_longer_and_longer_intervals() {
        let (mut all, name, _seen, mut now) = followed();
        // After an answer, the intervals are short again.
        for seconds in [&[1, 2, 4, 8, 16, 32, 60, 60][..], &[1]] {
            for &pause in seconds {
                let request = all.next(now).unwrap();
                all.settle(request, Err(Failure::Busy("no leader".to_owned())), now);
                now += Duration::from_secs(pause);
                assert_eq!(all.next(now - Duration::from_millis(1)), None, "{pause}");
            }
            let request = all.next(now).unwrap();
            all.settle(request, Ok(Compared::Equal), now);
            all.changed(name.clone());
        }
    }

    #[test]
    fn followers_that_were_dropped_leave_nothing_behind_and_the_server_is_told() {
        let (mut all, name, _, now) = followed();
        for _ in 0..100 {
            all.add(&name, Box::new(Weak::<Seen>::new()));
        }
        assert!(all.configs[&name].followers.len() + all.configs[&name].waiting.len() < 20);
        all.prune();
        let end = all.next(now).unwrap();
        assert!(!end.listens);
        all.settle(end, Ok(Compared::Equal), now);
        assert!(all.configs.is_empty());
    }
}
