//! What one node has of another site.

use crate::Parts;
use crate::protocol::{DROPPED_AFTER, SILENT_AFTER};
use crate::records::Source;
use muster_admin_model::sites::{FollowedConfigs, ROWS_MAX, SiteService, SiteStatus};
use muster_naming::journal::Journal;
use muster_naming::{SiteCopies, SiteUse};
use parking_lot::Mutex;
use std::time::{Duration, Instant};
use tokio::sync::watch;

pub(crate) struct Site {
    pub(crate) name: String,
    pub(crate) source: watch::Sender<Source>,
    pub(crate) copies: SiteCopies,
    pub(crate) journal: Journal,
    /// The id of its cluster, and until when no copy is removed because that is new.
    pub(crate) home: Mutex<(u64, Instant)>,
    pub(crate) state: Mutex<State>,
    /// Whether this node has what the other members have.
    pub(crate) is_loaded: watch::Sender<bool>,
}

#[derive(Default)]
pub(crate) struct State {
    /// When the copies were last up to date.
    pub(crate) heard: Option<Instant>,
    /// Whether its addresses or its login have changed since.
    pub(crate) has_new_source: bool,
    pub(crate) round_trip: Duration,
    /// Why this node cannot read the site.
    pub(crate) error: Option<String>,
    pub(crate) lacks_rights: bool,
    /// The number of services that this node has refused.
    pub(crate) refused: usize,
    pub(crate) configs: FollowedConfigs,
    /// The revision of the last command that `configs` knows.
    pub(crate) commanded: Option<u64>,
}

impl Site {
    pub(crate) fn new(parts: &Parts, source: Source) -> Self {
        let (naming, copies) = (parts.naming.clone(), SiteCopies::new(&source.name));
        Self {
            name: source.name.clone(),
            home: Mutex::new((source.id, parts.now())),
            source: watch::Sender::new(source),
            copies: copies.clone(),
            journal: Journal::new(move |service, list| naming.set_site_copies(&copies, service, list.clone())),
            state: Mutex::default(),
            is_loaded: watch::Sender::new(false),
        }
    }

    pub(crate) fn silence(&self, now: Instant) -> Option<Duration> {
        self.state.lock().heard.map(|heard| now - heard)
    }

    pub(crate) fn is_silent(&self, now: Instant) -> bool {
        self.silence(now).is_none_or(|time| time >= SILENT_AFTER)
    }

    /// Whether copies that were last up to date at `heard`, or else at `begun`, are too old to list.
    pub(crate) fn is_expired(&self, begun: Instant, now: Instant) -> bool {
        self.silence(now).unwrap_or(now - begun) >= DROPPED_AFTER
    }

    pub(crate) fn status(&self, parts: &Parts) -> SiteStatus {
        let mut used = parts.naming.services_using(&self.copies);
        let has_failed_over = |how: &SiteUse| matches!(how, SiteUse::Needed | SiteUse::Ending(_));
        used.sort_by_cached_key(|(service, how)| (!has_failed_over(how), service.clone()));
        let rows = used.iter().take(ROWS_MAX).map(|(service, how)| SiteService {
            name: service.to_string(),
            has_failed_over: has_failed_over(how),
        });
        let (source, size) = (self.source.borrow().clone(), self.journal.size());
        let (silence, is_silent) = (self.silence(parts.now()), self.is_silent(parts.now()));
        let state = self.state.lock();
        let silent = silence
            .filter(|_| is_silent)
            .map(|time| format!("it has been silent for {} s", time.as_secs()));
        let refused = (state.refused > 0).then(|| {
            format!(
                "{} of its services are not copied whole, because of a limit",
                state.refused
            )
        });
        SiteStatus {
            name: source.name,
            servers: source.servers,
            user: source.login.map(|(user, _)| user),
            member: parts.members().id().0,
            is_connected: !is_silent && !state.has_new_source && state.error.is_none(),
            silent_ms: silence.map(|time| time.as_millis() as u64),
            delay_ms: state.round_trip.as_millis() as u64,
            error: state
                .error
                .clone()
                .or(silent)
                .or(refused)
                .or_else(|| state.lacks_rights.then(|| "its user may read nothing there".to_owned())),
            services: size.services,
            instances: size.instances,
            used: used.len(),
            used_by: rows.collect(),
            configs: state.configs.clone(),
        }
    }
}
