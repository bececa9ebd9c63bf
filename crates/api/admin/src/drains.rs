//! `/v3/admin/muster/drain`: disables instances, and says when they are safe to stop.

use crate::extract::{OptionalService, Service};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use hyper::StatusCode;
use muster_admin_model::drains::{Overrides, Verdict};
use muster_http::code::Code;
use muster_http::endpoint::{Endpoint, READ, WRITE};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::{AddressSet, ErrorKind, Instance, InstanceEdit, InstanceKey, Resource, ServiceKey, ServiceSnapshot};
use muster_naming::{Context, InstanceSelection};
use muster_operations::Error;
use muster_operations::drain_times::CALLER_CACHE_MAX;
use muster_operations::drains::{Drain, wait};
use muster_operations::selection::{FOUND_MAX, parse_addresses};
use muster_runtime::Permit;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(120);
const TIMEOUT_MAX: Duration = Duration::from_secs(600);
/// A drain of an address includes the services that it has left within this time. The documented hook takes no longer.
const LEFT_LATELY: Duration = Duration::from_secs(150);
/// The most blockers in the text of an error.
const NAMED_MAX: usize = 20;

/// They also take a password, so that a script needs no other request.
pub(crate) fn routes() -> Routes<Admin> {
    // The last look at the members and sites takes some seconds at worst.
    let within = TIMEOUT_MAX + Duration::from_secs(10);
    Routes::new()
        .route(
            Endpoint::put("/v3/admin/muster/drain", WRITE, drain)
                .named(
                    "admin_drain",
                    "Disables instances, and answers when they are safe to stop",
                )
                .fails_with(&[404, 409, 504])
                .within(within),
        )
        .route(
            Endpoint::get("/v3/admin/muster/drain", READ, verdict)
                .named(
                    "admin_drain_verdict",
                    "Says whether instances are safe to stop, or what still uses them",
                )
                .fails_with(&[404])
                .within(within),
        )
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct DrainParams {
    /// host:port of the instances, separated by commas
    addresses: String,
    /// how many seconds to wait until it is safe, at most 600; if absent, 120 for PUT and 0 for GET
    #[schemars(range(max = 600))]
    timeout: Option<u64>,
    /// for how many seconds the load balancers of callers cache a list, at most 600; if absent, as `drains.caller_cache_ms` says
    #[schemars(range(max = 600))]
    caller_cache: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct DisableParams {
    /// the next registration at an address enables its instance again; for a process that drains itself
    #[serde(default)]
    until_restart: bool,
}

/// How a drain is judged.
struct Terms {
    timeout: Duration,
    caller_cache: Option<Duration>,
    overrides: Overrides,
}

impl DrainParams {
    fn checked(
        &self,
        default_timeout: Duration,
        overrides: Overrides,
    ) -> Result<(BTreeSet<InstanceKey>, Terms), Refusal> {
        let terms = Terms {
            timeout: seconds("timeout", self.timeout, TIMEOUT_MAX)?.unwrap_or(default_timeout),
            caller_cache: seconds("callerCache", self.caller_cache, CALLER_CACHE_MAX)?,
            overrides,
        };
        Ok((parse_addresses(&self.addresses)?, terms))
    }
}

fn seconds(name: &str, given: Option<u64>, longest: Duration) -> Result<Option<Duration>, Refusal> {
    let most = longest.as_secs();
    match given {
        Some(seconds) if seconds > most => Err(Refusal::Text(format!(
            "{name} is at most {most} seconds, not {seconds}"
        ))),
        _ => Ok(given.map(Duration::from_secs)),
    }
}

/// The drained addresses of each service.
type Services = BTreeMap<ServiceKey, Vec<InstanceKey>>;

/// Checks that the caller may ask about a drain: whoever registers instances must learn when it may stop them. Returns whether it may
/// not read the service.
pub(crate) fn only_writes(admin: &Admin, caller: &Caller, service: &ServiceKey) -> Result<bool, Failure> {
    let is_allowed = |access| caller.context.caller.allows(access, Resource::Service(service));
    let only_writes = is_allowed(WRITE) && !is_allowed(READ);
    if !only_writes {
        admin.naming.check_read(caller, Resource::Service(service))?;
    }
    Ok(only_writes)
}

async fn verdict(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Service(service): Service,
    Params(params): Params<DrainParams>,
    Params(overrides): Params<Overrides>,
) -> Result<Json<Verdict>, Failure> {
    let (addresses, terms) = params.checked(Duration::ZERO, overrides)?;
    only_writes(&admin, &caller, &service)?;
    let _turn = turn(&admin, &caller, Resource::Service(&service))?;
    let unrestricted = Context::unrestricted(caller.received, caller.deadline);
    let services = in_service(&admin, &unrestricted, service, addresses)?;
    judge(&admin, &caller, services, &terms).await.map(Json)
}

async fn drain(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    OptionalService(service): OptionalService,
    Params(DisableParams { until_restart }): Params<DisableParams>,
    Params(params): Params<DrainParams>,
    Params(overrides): Params<Overrides>,
) -> Result<Json<Verdict>, Failure> {
    let (addresses, terms) = params.checked(TIMEOUT, overrides)?;
    let _turn = turn(&admin, &caller, Resource::Anything)?;
    let services = match service {
        Some(service) => in_service(&admin, &caller, service, addresses)?,
        None => {
            // The search is expensive. Who may only read is refused after it, with the name of the service.
            if !caller.context.caller.allows(READ, Resource::Anything) {
                admin.naming.check_write(&caller, Resource::Anything)?;
            }
            let search = || in_all_services(&admin, &caller, &addresses);
            admin.server.listings.in_turn(caller.source, search).await??
        }
    };
    for (service, addresses) in &services {
        disable(&admin, &caller, service, addresses, until_restart).await?;
    }
    let verdict = judge(&admin, &caller, services, &terms).await?;
    if verdict.safe_to_stop {
        return Ok(Json(verdict));
    }
    let reasons: Vec<_> = verdict
        .blockers
        .iter()
        .take(NAMED_MAX)
        .map(ToString::to_string)
        .collect();
    let text = format!(
        "the instances were disabled, but are not safe to stop yet: {}",
        reasons.join("; ")
    );
    Err(Failure::of_kind(
        StatusCode::CONFLICT,
        Code::ResourceConflict,
        ErrorKind::NotSafeToStop.with(text),
    ))
}

/// Returns the addresses as their instances spell them, so that they equal the keys of these instances. An address without an
/// instance stays as it is.
fn as_registered(list: &ServiceSnapshot, addresses: &BTreeSet<InstanceKey>) -> Vec<InstanceKey> {
    let wanted = AddressSet::from_iter(addresses);
    let keys = list.instances.iter().map(|it| &it.key);
    let mut keys: BTreeSet<_> = keys.filter(|key| wanted.contains(key)).collect();
    let found: AddressSet = keys.iter().copied().collect();
    keys.extend(addresses.iter().filter(|address| !found.contains(address)));
    keys.into_iter().cloned().collect()
}

/// An instance that has just deregistered can be drained, too. An address that the service never had is a mistake.
fn in_service(
    admin: &Admin,
    context: &Context,
    service: ServiceKey,
    addresses: BTreeSet<InstanceKey>,
) -> Result<Services, Failure> {
    let list = admin.naming.snapshot(context, &service)?;
    let addresses = as_registered(&list, &addresses);
    for address in &addresses {
        let was_listed = || {
            admin
                .naming
                .withdrawal(&service, std::slice::from_ref(address))
                .is_some_and(|it| it.is_exact)
        };
        if !list.instances.iter().any(|it| it.key == *address) && !was_listed() {
            return Err(Error::NotFound(format!("service {service} has no instance {address}")).into());
        }
    }
    Ok(Services::from([(service, addresses)]))
}

/// Fails if the caller sees an instance at one of the addresses that it may not change. "Safe" would not be true of that one.
fn in_all_services(admin: &Admin, caller: &Caller, addresses: &BTreeSet<InstanceKey>) -> Result<Services, Failure> {
    let (naming, unrestricted) = (&admin.naming, Context::unrestricted(caller.received, caller.deadline));
    let wanted = AddressSet::from_iter(addresses);
    let hosts = addresses.iter().map(|address| address.host.as_str());
    let found = naming.instances_at(&unrestricted, hosts, |key| wanted.contains(key), FOUND_MAX)?;
    if found.len() == FOUND_MAX {
        return Err(Refusal::Rule(
            ErrorKind::TooManyInstances.with("there are too many instances at these addresses: name a service"),
        )
        .into());
    }
    let (mut services, writable) = (Services::new(), naming.visible(caller));
    for (service, instance) in found {
        if writable.contains(&service) || caller.context.caller.allows(READ, Resource::Service(&service)) {
            naming.check_write(caller, Resource::Service(&service))?;
            services.entry(service).or_default().push(instance.key.clone());
        }
    }
    // Callers still use an instance that has just deregistered, or whose client is reconnecting.
    let is_recent = |withdrawn| caller.received < withdrawn + LEFT_LATELY;
    for (service, address) in naming.withdrawn_lately(addresses.iter(), is_recent) {
        // Another application can have had the address before.
        if caller.context.caller.allows(WRITE, Resource::Service(&service)) {
            let drained = services.entry(service).or_default();
            if !drained.iter().any(|key| key.is_same_address(&address)) {
                drained.push(address);
            }
        }
    }
    let found: AddressSet = services.values().flatten().collect();
    if let Some(address) = addresses.iter().find(|address| !found.contains(address)) {
        return Err(Error::NotFound(format!("there is no instance at {address}")).into());
    }
    Ok(services)
}

/// Leaves out the instances that the edit would not change, so that a repeated request only goes on waiting.
async fn disable(
    admin: &Admin,
    caller: &Caller,
    service: &ServiceKey,
    addresses: &[InstanceKey],
    until_restart: bool,
) -> Result<(), Failure> {
    let edit = match until_restart {
        true => InstanceEdit::disable_until_restart(),
        false => InstanceEdit {
            enabled: Some(false),
            ..InstanceEdit::default()
        },
    };
    // An operator's drain makes that of the process last.
    let is_changed = |it: &Instance| it.enabled || it.is_disabled_until_restart() && !until_restart;
    let list = admin.naming.snapshot(caller, service)?;
    let changed = list
        .instances
        .iter()
        .filter(|it| addresses.contains(&it.key) && is_changed(it));
    let selection = InstanceSelection {
        kind: None,
        named: Some(changed.map(|it| (it.kind, it.key.clone())).collect()),
    };
    // Without a leader, the write must not take the whole time of the drain.
    let context = Context {
        deadline: admin.server.clock.now() + admin.server.config.write_timeout,
        ..caller.context.clone()
    };
    admin.naming.edit_selected(&context, service, &selection, &edit).await?;
    Ok(())
}

fn unavailable(text: &str) -> Failure {
    Failure::detailed(StatusCode::SERVICE_UNAVAILABLE, Code::Server, text)
}

fn turn(admin: &Admin, caller: &Caller, drained: Resource<'_>) -> Result<Permit, Failure> {
    let quota = match caller.context.caller.allows(WRITE, drained) {
        true => &admin.drains,
        false => &admin.drain_readers,
    };
    let permit = quota.take(caller.source, 1);
    permit.map_err(|_| unavailable("too many drains are waiting"))
}

async fn judge(admin: &Admin, caller: &Caller, services: Services, terms: &Terms) -> Result<Verdict, Failure> {
    let drain = |(service, addresses)| Drain {
        service,
        addresses,
        caller_cache: terms.caller_cache,
    };
    let drains: Vec<_> = services.into_iter().map(drain).collect();
    let give_up = caller.received + terms.timeout;
    let waiting = wait(&admin.operations, &*admin.sites, &drains, terms.overrides, give_up);
    let mut verdict = tokio::select! {
        verdict = Box::pin(waiting) => verdict?,
        () = admin.server.stopping.begun() => return Err(Failure::stopping("the node is stopping: send the request to another one")),
    };
    verdict.caller_cache = terms.caller_cache.map(|cache| cache.as_secs());
    // The caller may have lost a permission while it has waited.
    let mut context = caller.context.clone();
    admin.naming.renew_rights(&mut context);
    if !drains
        .iter()
        .all(|it| context.caller.allows(READ, Resource::Service(&it.service)))
    {
        verdict.hide_clients();
    }
    Ok(verdict)
}
