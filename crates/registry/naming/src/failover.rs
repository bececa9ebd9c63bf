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

/// What a site has for a service, apart from the addresses of local instances.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Offer {
    Nothing,
    Fresh,
    /// The site does not answer, so its instances may be dead.
    Silent,
}

/// The usable instances that a list has so far.
#[derive(Clone, Copy)]
struct Coverage {
    usable: usize,
    /// Those that are known to run.
    living: usize,
    minimum: usize,
    /// Whether this node has seen the service running at its own site.
    has_run_here: bool,
}

impl Coverage {
    fn new(usable_here: usize, metadata: &Metadata, has_run_here: bool) -> Self {
        Self {
            usable: usable_here,
            living: usable_here,
            minimum: metadata.get(SiteRule::MINIMUM_KEY).and_then(parse_minimum).unwrap_or(1),
            has_run_here,
        }
    }

    fn needs(self, offer: Offer) -> bool {
        let has_too_few = self.usable < self.minimum;
        match offer {
            Offer::Nothing => false,
            Offer::Fresh => has_too_few,
            // Even one instance that is known to run is better than instances that may be dead.
            Offer::Silent => has_too_few && self.living == 0,
        }
    }

    fn add(&mut self, offer: Offer) {
        self.usable += 1;
        self.living += usize::from(offer == Offer::Fresh);
    }
}

/// Returns how a service uses a site from now on. `None` if it stays unused.
fn next_use(before: Option<SiteUse>, offer: Offer, rule: SiteRule, so_far: Coverage, now: Instant) -> Option<SiteUse> {
    if offer == Offer::Fresh && rule == SiteRule::All {
        return Some(SiteUse::Always);
    }
    match (so_far.needs(offer), so_far.has_run_here) {
        (true, true) => Some(SiteUse::Needed),
        (true, false) => Some(SiteUse::OnlyThere),
        (false, _) => wind_down(before, offer, now),
    }
}

/// Returns the use of a site that is not needed.
fn wind_down(before: Option<SiteUse>, offer: Offer, now: Instant) -> Option<SiteUse> {
    match (before?, offer) {
        (SiteUse::Ended(_), _) => None,
        (SiteUse::Needed | SiteUse::OnlyThere, Offer::Fresh) => Some(SiteUse::Ending(now + RETURN_AFTER)),
        (SiteUse::Ending(until), Offer::Fresh) if now < until => Some(SiteUse::Ending(until)),
        _ => Some(SiteUse::Ended(now + REMEMBERED)),
    }
}

impl SiteCopies {
    /// Returns the copies of a service that no `local` instance hides.
    fn offer(&self, service: &ServiceKey, rule: SiteRule, local: &[Arc<Instance>]) -> (Offer, List) {
        if rule == SiteRule::Local {
            return (Offer::Nothing, List::new());
        }
        let copies = self.copies.of(service).unwrap_or_default();
        let is_shown = |copy: &&Arc<Instance>| local.binary_search_by(|it| it.key.cmp(&copy.key)).is_err();
        let shown: List = copies.iter().filter(is_shown).cloned().collect();
        let offer = match (shown.is_empty(), self.is_silent) {
            (true, _) => Offer::Nothing,
            (false, true) => Offer::Silent,
            (false, false) => Offer::Fresh,
        };
        (offer, shown)
    }

    fn as_listed(&self, copy: Arc<Instance>) -> Arc<Instance> {
        if self.is_silent {
            return Arc::new(copy.with_origin(Origin::SilentSite(&self.name)));
        }
        copy
    }
}

impl Failover {
    /// Returns the copies that a service lists beside its `local` instances. An instance hides those of later sites at its address.
    /// `usable` counts the local instances that clients can use. `was_local` says whether the last list had local instances.
    pub(crate) fn choose(
        &self,
        service: &ServiceKey,
        local: &[Arc<Instance>],
        usable: impl FnOnce() -> usize,
        metadata: &Metadata,
        was_local: impl Fn() -> bool,
        now: impl FnOnce() -> Instant,
    ) -> List {
        let sites = self.sites.load();
        if sites.is_empty() {
            return List::new();
        }
        let own_rule = metadata.get(SiteRule::KEY).and_then(SiteRule::parse);
        let rule = own_rule.unwrap_or(*self.default.lock());
        // A service that has failed over has run here, also if its last list had only copies.
        let has_run_here = !local.is_empty() || was_local() || self.has_failed_over(service, &sites);
        let mut coverage = Coverage::new(usable(), metadata, has_run_here);
        let now = now();
        let mut taken = HashSet::new();
        let mut chosen = List::new();
        for site in sites.iter() {
            let (offer, copies) = site.offer(service, rule, local);
            let decide = |before| next_use(before, offer, rule, coverage, now);
            if let None | Some(SiteUse::Ended(_)) = self.update_use(service, site, decide) {
                continue;
            }
            for copy in copies.into_iter().filter(|copy| taken.insert(copy.key.clone())) {
                chosen.push(site.as_listed(copy));
                coverage.add(offer);
            }
        }
        chosen
    }

    fn has_failed_over(&self, service: &ServiceKey, sites: &[SiteCopies]) -> bool {
        let uses = self.uses.lock();
        let is_needed = |site: &SiteCopies| uses.get(&(service.clone(), site.name.clone())) == Some(&SiteUse::Needed);
        sites.iter().any(is_needed)
    }

    /// Stores and returns the use that `decide` derives from the last one.
    fn update_use(
        &self,
        service: &ServiceKey,
        site: &SiteCopies,
        decide: impl FnOnce(Option<SiteUse>) -> Option<SiteUse>,
    ) -> Option<SiteUse> {
        let key = (service.clone(), site.name.clone());
        let mut uses = self.uses.lock();
        let next = decide(uses.get(&key).copied())?;
        uses.insert(key, next);
        Some(next)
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
