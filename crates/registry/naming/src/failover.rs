//! Chooses the other sites whose instances a service lists (docs/adr/030-sites.md).

use crate::copies::Copies;
use crate::journal::List;
use arc_swap::ArcSwap;
use muster_model::{Instance, Metadata, Origin, ServiceKey, SiteRule};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A site stays listed for this time after it was needed, so that a flapping instance does not move all calls back and forth.
const RETURN_AFTER: Duration = Duration::from_secs(10);
/// How long it is remembered that clients may still have its instances.
const REMEMBERED: Duration = Duration::from_secs(120);

/// The usable instances of another site. Clones share them.
#[derive(Clone)]
pub struct SiteCopies {
    pub(crate) name: Arc<str>,
    pub(crate) copies: Arc<Copies>,
    /// Whether they may be out of date. Then they are listed only if no other instance is usable.
    pub is_silent: bool,
}

impl SiteCopies {
    pub fn new(name: &str) -> Self {
        Self {
            name: name.into(),
            copies: Arc::default(),
            is_silent: false,
        }
    }
}

/// How a service uses a site.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SiteUse {
    /// By the rule `all`.
    Always,
    /// Too few other instances are usable.
    Needed,
    /// As [`SiteUse::Needed`], for a service that this node has not seen running at its own site.
    OnlyThere,
    /// It is not needed any more, and listed until then.
    Ending(Instant),
    /// It is not listed any more, and remembered until then.
    Ended(Instant),
}

#[derive(Default)]
pub(crate) struct Failover {
    /// In the order in which they are chosen.
    pub(crate) sites: ArcSwap<Vec<SiteCopies>>,
    pub(crate) default: Mutex<SiteRule>,
    pub(crate) uses: Mutex<HashMap<(ServiceKey, Arc<str>), SiteUse>>,
}

pub(crate) fn parse_minimum(text: &str) -> Option<usize> {
    text.parse().ok().map(NonZeroUsize::get)
}

impl Failover {
    /// Returns the copies that a service lists beside its `local` instances. An instance hides those of later sites at its address.
    /// `was_local` says whether the last list had local instances.
    pub(crate) fn choose(
        &self,
        service: &ServiceKey,
        local: &[Arc<Instance>],
        metadata: &Metadata,
        was_local: impl Fn() -> bool,
        now: impl FnOnce() -> Instant,
    ) -> List {
        let (sites, mut chosen) = (self.sites.load(), List::new());
        if sites.is_empty() {
            return chosen;
        }
        let rule = metadata
            .get(SiteRule::KEY)
            .and_then(SiteRule::parse)
            .unwrap_or(*self.default.lock());
        let minimum = metadata.get(SiteRule::MINIMUM_KEY).and_then(parse_minimum).unwrap_or(1);
        let mut usable = local.iter().filter(|it| it.is_usable()).count();
        let (mut taken, now) = (HashSet::new(), now());
        // The usable instances that are known to run.
        let mut living = usable;
        let mut was_failed_over = false;
        for site in sites.iter() {
            let copies = site
                .copies
                .of(service)
                .filter(|_| rule != SiteRule::Local)
                .unwrap_or_default();
            let mut shown = copies
                .iter()
                .filter(|copy| local.binary_search_by(|it| it.key.cmp(&copy.key)).is_err())
                .peekable();
            let is_offered = shown.peek().is_some();
            let is_fresh = is_offered && !site.is_silent;
            let (key, mut uses) = ((service.clone(), site.name.clone()), self.uses.lock());
            let has_failed_over =
                |site: &SiteCopies| uses.get(&(service.clone(), site.name.clone())) == Some(&SiteUse::Needed);
            let has_run_here = || was_local() || was_failed_over || sites.iter().any(has_failed_over);
            let is_needed = is_offered && usable < minimum && (is_fresh || living == 0);
            let next = match uses.get(&key).copied() {
                _ if is_fresh && rule == SiteRule::All => SiteUse::Always,
                _ if is_needed && local.is_empty() && !has_run_here() => SiteUse::OnlyThere,
                _ if is_needed => SiteUse::Needed,
                Some(SiteUse::Needed | SiteUse::OnlyThere) if is_fresh => SiteUse::Ending(now + RETURN_AFTER),
                Some(SiteUse::Ending(until)) if is_fresh && now < until => SiteUse::Ending(until),
                None | Some(SiteUse::Ended(_)) => continue,
                Some(_) => SiteUse::Ended(now + REMEMBERED),
            };
            was_failed_over |= uses.insert(key, next) == Some(SiteUse::Needed);
            drop(uses);
            if !matches!(next, SiteUse::Ended(_)) {
                for copy in shown.filter(|copy| taken.insert(copy.key.clone())) {
                    chosen.push(match site.is_silent {
                        true => Arc::new(copy.with_origin(Origin::SilentSite(&site.name))),
                        false => copy.clone(),
                    });
                    (usable, living) = (usable + 1, living + usize::from(is_fresh));
                }
            }
        }
        chosen
    }

    /// Returns the services whose lists change because time has passed, or because the default is new.
    pub(crate) fn due(&self, default: SiteRule, now: Instant) -> Vec<ServiceKey> {
        let (sites, mut due) = (self.sites.load(), Vec::new());
        if std::mem::replace(&mut *self.default.lock(), default) != default {
            due.extend(sites.iter().flat_map(|site| site.copies.services()));
        }
        self.uses.lock().retain(|(service, name), used| {
            match *used {
                SiteUse::Ended(until) if until <= now => return false,
                SiteUse::Ending(until) if until <= now => due.push(service.clone()),
                _ => {}
            }
            sites.iter().any(|site| site.name == *name)
        });
        due
    }
}
