//! Services and their instances, with their real health, which the protection threshold hides from clients.

use hyper::StatusCode;
use muster_http::call::Call;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Edited, Instance, Kind, NamespaceId, ServiceKey, ServiceSnapshot};
use muster_naming::ServiceFilter;
use muster_wire::{Checker, Pairs, Parameter, Protection, Refusal, v1};
use serde_json::{Value, json};

const PAGE_SIZE_DEFAULT: i32 = 100;
const PAGE_SIZE_MAX: i32 = 1_000;

pub(crate) const AFTER: Parameter = Parameter::text(
    "after",
    "GROUP@@NAME of a service: list those that follow it, instead of a page by number",
);

/// Whether the request has `consistency=strong`.
pub(crate) fn is_strong(call: &Call<'_>) -> Result<bool, Refusal> {
    match call.form.optional("consistency") {
        None | Some("local") => Ok(false),
        Some("strong") => Ok(true),
        Some(other) => Err(Refusal::Text(format!("consistency is local or strong, not {other}"))),
    }
}

/// With `consistency=strong`, waits until this node has applied every acknowledged write.
pub(crate) async fn catch_up(call: &Call<'_>) -> Result<(), Failure> {
    if is_strong(call)? {
        call.naming.read_barrier(&call.context).await?;
    }
    Ok(())
}

pub(crate) async fn list(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let group = form.optional("groupName").map(|_| v1::group(form)).transpose()?;
    let filter = ServiceFilter {
        namespace: v1::namespace(form)?,
        group,
    };
    let after = AFTER.read(form)?;
    let after = after.map(|text| parse_after(&filter.namespace, text)).transpose()?;
    let page = form.int("pageNo")?.unwrap_or(1).max(1);
    let size = form
        .int("pageSize")?
        .unwrap_or(PAGE_SIZE_DEFAULT)
        .clamp(1, PAGE_SIZE_MAX);
    catch_up(call).await?;
    let offset = (page as usize - 1).saturating_mul(size as usize);
    let read = || match &after {
        None => call.naming.services(&call.context, &filter, offset, size as usize),
        Some(after) => call.naming.services_after(&call.context, &filter, after, size as usize),
    };
    let found = call.state.listings.in_turn(call.peer.ip(), read).await??;
    let snapshots = call.snapshots(&found.services)?;
    let rows: Vec<Value> = snapshots.iter().map(|snapshot| service_row(snapshot)).collect();
    Ok(Reply::json(&json!({
        "namespace": filter.namespace.as_str(),
        "total": found.total,
        "page": page,
        "page_size": size,
        "services": rows,
    })))
}

fn parse_after(namespace: &NamespaceId, text: &str) -> Result<ServiceKey, Refusal> {
    let wrong = || Refusal::Text(format!("after is GROUP@@NAME, not {text:?}"));
    let (group, name) = text.split_once("@@").ok_or_else(wrong)?;
    Ok(ServiceKey::parse(namespace.as_str(), group, name)?)
}

fn service_row(snapshot: &ServiceSnapshot) -> Value {
    let count = |is: fn(&Instance) -> bool| snapshot.instances.iter().filter(|instance| is(instance)).count();
    json!({
        "namespace": snapshot.key.namespace().as_str(),
        "group": snapshot.key.group().as_str(),
        "name": snapshot.key.name().as_str(),
        "instances": snapshot.instances.len(),
        "healthy": count(|instance| instance.healthy),
        "enabled": count(|instance| instance.enabled),
        "ephemeral": count(|instance| instance.kind == Kind::Ephemeral),
        "persistent": count(|instance| instance.kind == Kind::Persistent),
        "protected": protection(snapshot)["http"],
        "disabled_since_ms": disabled_since_ms(snapshot),
    })
}

/// When operators disabled the first of the instances that are still disabled. A later edit of that instance counts instead.
fn disabled_since_ms(snapshot: &ServiceSnapshot) -> Option<u64> {
    let disabled = snapshot.instances.iter().filter(|instance| !instance.enabled);
    let edits = disabled.filter_map(|instance| instance.edited.as_deref());
    let by_operators = edits.filter(|edited| edited.registered.enabled);
    by_operators.map(|edited| edited.by.at_ms).min()
}

/// Whether clients see all instances as healthy because of the protection threshold, and why.
fn protection(snapshot: &ServiceSnapshot) -> Value {
    let Protection { http, grpc } = Protection::of(snapshot);
    let healthy = snapshot.instances.iter().filter(|instance| instance.healthy).count();
    let reason = (http || grpc).then(|| {
        format!(
            "{healthy} of {} instances are healthy, which is not above the threshold {}",
            snapshot.instances.len(),
            snapshot.settings.protect_threshold
        )
    });
    json!({ "http": http, "grpc": grpc, "reason": reason })
}

/// Converts through the shortest decimal text, so that 0.3 stays 0.3.
fn widened(value: f32) -> f64 {
    value.to_string().parse().unwrap_or_else(|_| f64::from(value))
}

pub(crate) async fn detail(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let key = v1::service(form, v1::ServiceParam::Required)?;
    catch_up(call).await?;
    let snapshot = call.naming.snapshot(&call.context, &key)?;
    if !snapshot.exists {
        let text = format!("service {key} not found");
        return Err(Failure::detailed(StatusCode::NOT_FOUND, Code::ServiceNotFound, text));
    }
    let clusters: Vec<Value> = snapshot
        .clusters()
        .into_iter()
        .map(|(name, settings)| {
            json!({
                "name": name.as_str(),
                "checker": Checker(settings.checker),
                "check_port": settings.check_port,
                "use_instance_port": settings.use_instance_port,
                "metadata": Pairs(settings.metadata),
            })
        })
        .collect();
    Ok(Reply::json(&json!({
        "namespace": key.namespace().as_str(),
        "group": key.group().as_str(),
        "name": key.name().as_str(),
        "revision": snapshot.revision,
        "stamp_ms": snapshot.stamp_ms,
        "protect_threshold": widened(snapshot.settings.protect_threshold),
        "protection": protection(&snapshot),
        "metadata": Pairs(snapshot.settings.metadata.clone()),
        "clusters": clusters,
        "instances": instance_rows(&snapshot),
        "subscribers": call.naming.push().reach(&key, 0).subscribers,
    })))
}

pub(crate) async fn instances(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let key = v1::service(form, v1::ServiceParam::Required)?;
    catch_up(call).await?;
    Ok(Reply::json(
        &json!({ "instances": instance_rows(&*call.naming.snapshot(&call.context, &key)?) }),
    ))
}

fn instance_rows(snapshot: &ServiceSnapshot) -> Vec<Value> {
    snapshot
        .instances
        .iter()
        .map(|instance| instance_row(instance))
        .collect()
}

pub(crate) fn instance_row(instance: &Instance) -> Value {
    json!({
        "ip": instance.key.host.as_str(),
        "port": instance.key.port,
        "cluster": instance.cluster.as_str(),
        "kind": instance.kind.to_string(),
        "weight": instance.weight.get(),
        "enabled": instance.enabled,
        "healthy": instance.healthy,
        "metadata": Pairs(instance.metadata.clone()),
        "edited": instance.edited.as_deref().map(edited),
    })
}

/// Who has changed an instance, and what its client had registered.
fn edited(Edited { by, registered }: &Edited) -> Value {
    json!({
        "by": &*by.name,
        "at_ms": by.at_ms,
        "registered": {
            "weight": registered.weight.get(),
            "enabled": registered.enabled,
            "metadata": Pairs(registered.metadata.clone()),
        },
    })
}
