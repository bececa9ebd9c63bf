//! Instances that send beats, and when each beat was last acknowledged.

use muster_testkit::{Http, Publisher, Spec};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// Nodes tell each other about beats once a second. The rest is for lists that were sent before.
const SPREAD_WITHIN: Duration = Duration::from_millis(1_500);
/// How long a pushed list may wait for a client that is slow, or on a busy machine.
const READ_WITHIN: Duration = Duration::from_secs(20);

/// A successful beat.
#[derive(Clone, Copy, Debug)]
struct Beat {
    sent: Instant,
    answered: Instant,
}

/// The latest beats, by service and address: those of the last 20 s and the one before.
type BeatsOfAll = BTreeMap<(String, String), VecDeque<Beat>>;

/// The latest beats of each instance.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastBeats(Arc<Mutex<BeatsOfAll>>);

impl LastBeats {
    fn note(&self, spec: &Spec, sent: Instant) {
        let mut beats = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let of_one = beats.entry((spec.service.clone(), spec.address())).or_default();
        let answered = Instant::now();
        of_one.push_back(Beat { sent, answered });
        while of_one.get(1).is_some_and(|it| it.answered.elapsed() > READ_WITHIN) {
            of_one.pop_front();
        }
    }

    /// Removes the instances from `lacking` whose beats are, or just were, further apart than `timeout` allows. Returns how many.
    /// Their absence proves nothing, because the machine was too busy to send or process beats. Instances that send no beats stay
    /// in `lacking`.
    pub(crate) fn excuse(&self, service: &str, timeout: Duration, lacking: &mut BTreeSet<String>) -> usize {
        self.excuse_for(SPREAD_WITHIN, service, timeout, lacking)
    }

    /// A gap between two beats counts for `span` after its end.
    fn excuse_for(&self, span: Duration, service: &str, timeout: Duration, lacking: &mut BTreeSet<String>) -> usize {
        let beats = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let limit = timeout.saturating_sub(SPREAD_WITHIN);
        let is_silent = |address: &String| {
            let Some(of_one) = beats.get(&(service.to_owned(), address.clone())) else {
                return false;
            };
            let still = of_one.back().is_some_and(|last| last.sent.elapsed() > limit);
            let lately = of_one
                .iter()
                .zip(of_one.iter().skip(1))
                .any(|(before, after)| after.sent - before.sent > limit && after.answered.elapsed() <= span);
            still || lately
        };
        let before = lacking.len();
        lacking.retain(|address| !is_silent(address));
        before - lacking.len()
    }
}

/// Instances that send beats, and the times of their latest beats.
pub struct Beating {
    publisher: Publisher,
    pub(crate) last: LastBeats,
}

impl Beating {
    /// The same as [`Publisher::start`].
    ///
    /// # Errors
    /// The same as for [`Publisher::start`].
    pub async fn start(
        http: &Http,
        addresses: &[String],
        specs: Vec<Spec>,
        beat_every: Duration,
    ) -> anyhow::Result<Self> {
        let last = LastBeats::default();
        let noting = last.clone();
        let noted = move |spec: &Spec, sent| noting.note(spec, sent);
        let publisher = Publisher::start_noting(http, addresses, specs, beat_every, noted).await?;
        Ok(Self { publisher, last })
    }

    /// `ip:port` of all instances.
    pub fn published(&self) -> impl Iterator<Item = String> + '_ {
        self.publisher.published()
    }

    /// Removes the instances from `lacking` whose own beats did not arrive for `timeout`. Returns how many. Their absence proves
    /// nothing.
    pub fn excuse(&self, service: &str, timeout: Duration, lacking: &mut BTreeSet<String>) -> usize {
        self.last.excuse(service, timeout, lacking)
    }

    /// As [`Beating::excuse`], for a list that may have waited to be read. Do not use it after a fault that stops all beats:
    /// it would excuse every instance.
    pub fn excuse_in_old_list(&self, service: &str, timeout: Duration, lacking: &mut BTreeSet<String>) -> usize {
        self.last.excuse_for(READ_WITHIN, service, timeout, lacking)
    }

    /// Returns how many beats have failed at a node. Each was sent again to the next one.
    pub fn failed(&self) -> usize {
        self.publisher.beats_failed()
    }
}
