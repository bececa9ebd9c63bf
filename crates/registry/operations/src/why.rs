//! Whether clients use an instance, and why.

use crate::failed_checks::{self, Checks};
use muster_model::{Edited, HealthChecker, Instance, Kind, Origin, ServiceSnapshot};
use muster_naming::{LeaseStatus, Naming, PodEffect, PodVerdict, SiteUse};
use muster_wire::Protection;
use std::fmt;

/// Whether clients use an instance, and why.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Why {
    /// By this operator, or by the client itself.
    Disabled(Option<String>),
    /// Its pod takes no calls. If it is listed nevertheless, the second value says whether clients use it.
    Pod(PodVerdict, Option<Box<Why>>),
    /// Its weight is 0.
    NoWeight(Option<String>),
    Healthy(Basis),
    Unhealthy(Basis),
    /// It is unhealthy, but too few instances are healthy. Therefore clients of these protocols use it.
    Protected {
        http: bool,
        grpc: bool,
        basis: Basis,
    },
}

impl Why {
    pub fn is_used(&self) -> bool {
        match self {
            Why::Pod(_, listed) => listed.as_ref().is_some_and(|why| why.is_used()),
            _ => matches!(self, Why::Healthy(_) | Why::Protected { .. }),
        }
    }

    /// The reason as a word, for programs.
    pub fn as_str(&self) -> &'static str {
        match self {
            Why::Disabled(_) => "disabled",
            Why::Pod(_, listed) => listed.as_ref().map_or("pod", |why| why.as_str()),
            Why::NoWeight(_) => "weight",
            Why::Healthy(_) => "healthy",
            Why::Unhealthy(_) => "unhealthy",
            Why::Protected { .. } => "protected",
        }
    }
}

/// What the health of an instance is based on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Basis {
    /// Its health check of this type.
    Check {
        protocol: &'static str,
        healthy: bool,
    },
    /// The last health check of this type, by this member, has failed.
    FailedCheck {
        protocol: &'static str,
        member: u64,
        seconds: u64,
        error: String,
    },
    /// What was set by a request.
    Set {
        healthy: bool,
    },
    /// The client is connected to this member.
    Connected(u64),
    LastBeat {
        seconds: u64,
    },
    NoBeats {
        seconds: u64,
        allowed: u64,
        removed: u64,
    },
    /// It is as silent as many others. Therefore its removal is held for up to `held` seconds.
    Held {
        seconds: u64,
        held: u64,
    },
    /// The client is connected to this member, but does not answer.
    NoAnswer(u64),
    /// It is usable at another site, and `usable_here` instances are at this one. Only [`why`] fills in the details.
    Site {
        name: String,
        used: Option<SiteUse>,
        usable_here: usize,
        is_silent: bool,
        /// Its cluster name, if that hides it from clients that filter by the cluster names of this site.
        cluster: Option<String>,
    },
    /// What the client reports.
    Reported {
        healthy: bool,
    },
}

/// Whether clients send requests to an instance, and why.
pub fn why(
    naming: &Naming,
    snapshot: &ServiceSnapshot,
    instance: &Instance,
    lease: Option<&LeaseStatus>,
    checks: &Checks,
) -> Why {
    let apart = || apart_from_pod(naming, snapshot, instance, lease, checks);
    match naming.pod_verdict(&snapshot.key, instance) {
        Some(verdict) if verdict.effect == PodEffect::Withheld => Why::Pod(verdict, None),
        Some(verdict) => Why::Pod(verdict, Some(Box::new(apart()))),
        None => apart(),
    }
}

fn apart_from_pod(
    naming: &Naming,
    snapshot: &ServiceSnapshot,
    instance: &Instance,
    lease: Option<&LeaseStatus>,
    checks: &Checks,
) -> Why {
    let edited = instance.edited.as_deref();
    let operator = |edited: &Edited| edited.by.name.to_string();
    if !instance.enabled {
        return Why::Disabled(edited.filter(|edited| edited.registered.enabled).map(operator));
    }
    if instance.weight.get() == 0.0 {
        let by = edited.filter(|edited| edited.registered.weight.get() > 0.0);
        return Why::NoWeight(by.map(operator));
    }
    let mut basis = basis(snapshot, instance, lease, checks);
    add_site_details(&mut basis, naming, snapshot, instance);
    let is_withheld_for_silence = !snapshot.offers(instance) && naming.pod_verdict(&snapshot.key, instance).is_none();
    if is_withheld_for_silence {
        return Why::Unhealthy(basis);
    }
    if instance.healthy {
        return Why::Healthy(basis);
    }
    match Protection::of(snapshot) {
        Protection {
            http: false,
            grpc: false,
        } => Why::Unhealthy(basis),
        Protection { http, grpc } => Why::Protected { http, grpc, basis },
    }
}

/// For an instance of another site, fills in how it relates to the instances of this site.
fn add_site_details(basis: &mut Basis, naming: &Naming, snapshot: &ServiceSnapshot, instance: &Instance) {
    let Basis::Site {
        name,
        used,
        usable_here,
        cluster,
        ..
    } = basis
    else {
        return;
    };
    let mut local = snapshot.instances.iter().filter(|it| it.site().is_none()).peekable();
    let shares_cluster_name = local.peek().is_some() && local.all(|it| it.cluster == instance.cluster);
    *cluster = (!shares_cluster_name).then(|| instance.cluster.to_string());
    *used = naming.site_use(&snapshot.key, name);
    *usable_here = snapshot
        .entries()
        .filter(|it| it.instance.site().is_none() && it.is_usable())
        .count();
}

/// What the health of an instance is based on.
pub fn basis(snapshot: &ServiceSnapshot, instance: &Instance, lease: Option<&LeaseStatus>, checks: &Checks) -> Basis {
    if let Some(name) = instance.site() {
        return Basis::Site {
            name: name.to_owned(),
            used: None,
            usable_here: 0,
            is_silent: matches!(instance.origin(), Origin::SilentSite(_)),
            cluster: None,
        };
    }
    let healthy = instance.healthy;
    let seconds = |ms: u64| ms / 1_000;
    if instance.kind == Kind::Persistent {
        let protocol = match snapshot.settings.checker(&instance.cluster) {
            HealthChecker::Tcp => "TCP",
            HealthChecker::Http { .. } => "HTTP",
            HealthChecker::None => return Basis::Set { healthy },
        };
        return match failed_checks::newest(checks).filter(|_| !healthy) {
            Some((member, check)) => Basis::FailedCheck {
                protocol,
                member: member.0,
                seconds: seconds(check.ago_ms),
                error: check.error.clone(),
            },
            None => Basis::Check { protocol, healthy },
        };
    }
    match lease {
        Some(lease) if healthy => match lease.connected_to {
            Some(member) => Basis::Connected(member.0),
            None => Basis::LastBeat {
                seconds: seconds(lease.idle_ms),
            },
        },
        Some(LeaseStatus {
            held_ms: Some(held_ms),
            idle_ms,
            ..
        }) => Basis::Held {
            seconds: seconds(*idle_ms),
            held: seconds(*held_ms),
        },
        Some(LeaseStatus {
            connected_to: Some(member),
            is_silent: true,
            ..
        }) => Basis::NoAnswer(member.0),
        Some(lease) if lease.connected_to.is_none() && lease.idle_ms > lease.timeout_ms => Basis::NoBeats {
            seconds: seconds(lease.idle_ms),
            allowed: seconds(lease.timeout_ms),
            removed: seconds(lease.delete_ms),
        },
        _ => Basis::Reported { healthy },
    }
}

/// A sentence without a full stop.
impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Why::Disabled(Some(operator)) => write!(f, "clients do not see it: {operator} has disabled it"),
            Why::Disabled(None) => write!(f, "clients do not see it: its client has registered it as disabled"),
            Why::Pod(verdict, None) => write!(f, "clients do not see it: its {verdict}"),
            Why::Pod(verdict, Some(why)) if verdict.effect == PodEffect::Kept => {
                write!(f, "{why}; its {verdict}, but the service has no other usable instance")
            }
            Why::Pod(verdict, Some(why)) => write!(f, "{why}; pods.mode on would withhold it, because its {verdict}"),
            Why::NoWeight(operator) => {
                let who = operator.as_deref().unwrap_or("its client");
                write!(f, "clients send it no requests: {who} has set its weight to 0")
            }
            Why::Healthy(basis) => write!(f, "clients use it: {basis}"),
            Why::Unhealthy(basis) => write!(f, "clients do not use it: {basis}"),
            Why::Protected { http, grpc, basis } => {
                let clients = match (http, grpc) {
                    (true, false) => "only HTTP clients",
                    (false, true) => "only gRPC clients",
                    _ => "clients",
                };
                write!(
                    f,
                    "{clients} use it, because too few instances are healthy, although {basis}"
                )
            }
        }
    }
}

/// Part of a sentence about the instance.
impl fmt::Display for Basis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Basis::Check {
                protocol,
                healthy: true,
            } => write!(f, "it counts as healthy until its {protocol} health check fails"),
            Basis::Check {
                protocol,
                healthy: false,
            } => write!(f, "its {protocol} health check fails"),
            Basis::FailedCheck {
                protocol,
                member,
                seconds,
                error,
            } => write!(
                f,
                "its {protocol} health check by member {member} failed {seconds} s ago: {error}"
            ),
            Basis::Site {
                name, is_silent: true, ..
            } => {
                write!(
                    f,
                    "it is the last choice, and may be gone: it ran at the site {name}, which is silent"
                )
            }
            Basis::Site {
                name,
                used,
                usable_here,
                cluster,
                ..
            } => {
                write!(f, "it runs at the site {name}")?;
                match used {
                    Some(SiteUse::Always) => write!(f, ", and the service lists all sites"),
                    Some(SiteUse::Needed) => write!(
                        f,
                        ", and the service has failed over with {usable_here} usable instances here"
                    ),
                    Some(SiteUse::OnlyThere) => write!(f, ", and the service has no instance at this site"),
                    Some(SiteUse::Ending(_)) => write!(f, ", and the failover ends within 10 s"),
                    Some(SiteUse::Ended(_)) | None => Ok(()),
                }?;
                cluster.iter().try_for_each(|name| {
                    write!(
                        f,
                        "; its cluster is {name}, so clients that filter by another cluster name do not get it"
                    )
                })
            }
            Basis::Set { healthy: true } => write!(f, "it was set to healthy"),
            Basis::Set { healthy: false } => write!(f, "it was set to unhealthy"),
            Basis::Connected(member) => write!(f, "its client is connected to member {member}"),
            Basis::LastBeat { seconds } => write!(f, "its last beat was {seconds} s ago"),
            Basis::NoBeats {
                seconds,
                allowed,
                removed,
            } => write!(
                f,
                "it has sent no beat for {seconds} s, and {allowed} s are allowed; after {removed} s it is removed"
            ),
            Basis::Held { seconds, held } => write!(
                f,
                "it has been silent for {seconds} s, as many others; its removal is held for up to {held} s"
            ),
            Basis::NoAnswer(member) => write!(f, "its client is connected to member {member}, but does not answer"),
            Basis::Reported { healthy: true } => write!(f, "its client reports it as healthy"),
            Basis::Reported { healthy: false } => write!(f, "its client reports it as unhealthy"),
        }
    }
}
