//! The form that registers a persistent instance, with the health check of its cluster.

use super::one::weight;
use crate::html::frame::Section;
use crate::html::notice::FormError;
use crate::html::question::question;
use crate::request::failure::form_error;
use crate::request::forms::Confirmation;
use crate::request::frame::frame;
use crate::request::key::{key, key_fields, service_link};
use crate::request::visit::{Visit, page, see_other};
use crate::service::checks::{CheckView, Cluster, present, settings_with};
use crate::service::{handlers, metadata};
use hyper::StatusCode;
use maud::html;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ClusterName, ErrorKind, Instance, Kind, Resource, ServiceKey, ServiceSnapshot, Weight};
use muster_operations::selection::parse_address;
use muster_wire::Refusal;
use std::sync::Arc;

/// What a valid form has led to.
enum Outcome {
    Registered,
    /// Nothing was changed, because the form would replace this check of other instances.
    SharedCheck(CheckView),
}

fn writable_service(call: &Visit) -> Result<Arc<ServiceSnapshot>, Failure> {
    let service = key(&call.form)?;
    call.naming.check_write(&call.context, Resource::Service(&service))?;
    Ok(call.naming.snapshot(&call.context, &service)?)
}

pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    let service = writable_service(&call)?;
    let usual = service.instances.first().map(|instance| instance.cluster.clone());
    let cluster = Cluster::of(&service, usual.unwrap_or_else(ClusterName::default_cluster));
    Ok(show(&call, &service.key, &present(&cluster), "", None))
}

pub(super) async fn act(call: Visit) -> Result<Reply, Failure> {
    let service = writable_service(&call)?;
    let check: CheckView = call.form.parse()?;
    let (basis, (status, refused)) = match register(&call, &service, &check).await {
        Ok(Outcome::Registered) => return Ok(see_other(&service_link(&service.key))),
        Ok(Outcome::SharedCheck(now)) => (now.basis(), (StatusCode::CONFLICT, FormError::SharedCheck(now.facts()))),
        Err(failure) => (String::new(), form_error(failure)?),
    };
    Ok(show(&call, &service.key, &check, &basis, Some(&refused)).with_status(status))
}

async fn register(call: &Visit, service: &ServiceSnapshot, check: &CheckView) -> Result<Outcome, Failure> {
    let address = parse_address(call.form.verbatim("address").unwrap_or_default().trim())?;
    // Clients can register any text, but a person who types a URL has made a mistake.
    if address.host.ip().is_none() && !address.host.is_dns_name() {
        let text = format!("{:?} is neither an IP address nor a host name", address.host.as_str());
        return Err(Refusal::Text(text).into());
    }
    let instance = Instance {
        cluster: ClusterName::parse(&check.cluster).map_err(Refusal::from)?,
        weight: weight(&call.form)?,
        metadata: handlers::metadata(&call.form)?.unwrap_or_default(),
        ..Instance::new(address, Kind::Persistent)
    };
    let cluster = Cluster::of(service, instance.cluster.clone());
    let settings = settings_with(&cluster, check)?;

    let own = service.instances.iter().filter(|it| !it.is_copy());
    let (same_address, others): (Vec<_>, Vec<_>) = own.partition(|it| it.key.is_same_address(&instance.key));
    // The same values may come again, so that a form whose outcome is unknown can be repeated.
    if same_address.iter().any(|known| !has_same_values(known, &instance)) {
        let text = format!("the service has the instance {} already: edit it", instance.key);
        return Err(Refusal::Rule(ErrorKind::AlreadyExists.with(text)).into());
    }
    let changes_check = settings != cluster.settings;
    let is_shared = others.iter().any(|other| other.cluster == instance.cluster);
    let (now, Confirmation { basis, .. }) = (present(&cluster), call.form.parse()?);
    if changes_check && is_shared && basis != Some(now.basis()) {
        return Ok(Outcome::SharedCheck(now));
    }

    // In this order, a refused instance leaves the check as it is.
    call.naming
        .register_by_operator(&call.context, &service.key, instance)
        .await?;
    if changes_check {
        cluster.save(call, settings).await?;
    }
    Ok(Outcome::Registered)
}

fn has_same_values(one: &Instance, other: &Instance) -> bool {
    one.key == other.key && one.cluster == other.cluster && one.weight == other.weight && one.metadata == other.metadata
}

/// `basis` names the check of other instances that the visitor has been warned of.
fn show(call: &Visit, service: &ServiceKey, check: &CheckView, basis: &str, refused: Option<&FormError>) -> Reply {
    let frame = frame(call, Some(Section::Services));
    let texts = frame.texts();
    let typed = |name, usual| call.form.verbatim(name).unwrap_or(usual);
    let fields = html! {
        (key_fields(service))
        input type="hidden" name="basis" value=(basis);
        p { (texts.register_is()) }
        label { b { (texts.address()) }
            input name="address" value=(typed("address", "")) placeholder="10.0.0.7:5432" autocomplete="off" spellcheck="false" required autofocus;
        }
        div.fields {
            label { b { (texts.cluster()) } input name="cluster" value=(check.cluster) autocomplete="off" spellcheck="false" required; }
            label { b { (texts.weight()) }
                input type="number" name="weight" min="0" max=(Weight::MAX) step="any" required value=(typed("weight", "1"));
            }
        }
        (metadata::field(texts, typed("metadata", "")))
        (check.fields(texts, texts.check_of_cluster(), false))
    };
    let title = texts.register_title(service.name().as_str());
    let confirm = html! { button.main { (texts.register()) } };
    let back = service_link(service);
    page(question(
        &frame,
        "new-instance",
        &title,
        refused,
        &fields,
        &back,
        &confirm,
    ))
}
