//! Handles the page of a service, and its forms.

use super::instance_row::InstanceRow;
use super::metadata;
use super::subscribers::SubscriberRow;
use super::view::{ServicePage, SettingsView, Tab, delete_service};
use crate::changes::deliveries::{SubscriberReport, delivery, distinct_subscribers};
use crate::changes::rows::{SHOWN, list};
use crate::html::Texts;
use crate::html::frame::Section;
use crate::html::notice::FormError;
use crate::request::failure::form_error;
use crate::request::forms::{Confirmation, ListForm};
use crate::request::frame::frame;
use crate::request::key::{key, settings_link};
use crate::request::service_list::{ServiceRow, ServicesQuery};
use crate::request::visit::{Visit, may, page, see_other};
use crate::services::handlers::row;
use hyper::StatusCode;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{
    Access, Action, ErrorKind, HealthChecker, Instance, Kind, ListEntry, Metadata, Origin, Resource, ServiceKey,
    ServiceSnapshot, ServiceState, SiteRule,
};
use muster_naming::{LeaseStatus, ServiceOverview};
use muster_operations::failed_checks::Checks;
use muster_operations::subscribers::{Query, by_member};
use muster_operations::{latest_edits, recent_changes, subscriber_counts, why};
use muster_wire::{Form, Refusal};
use schemars::JsonSchema;
use serde::Deserialize;

/// The changes on the page of a service without instances.
const LEFT_SHOWN: usize = 10;
/// The metadata of a service that has fields of its own in a cluster with sites.
const SITE_KEYS: [&str; 2] = [SiteRule::KEY, SiteRule::MINIMUM_KEY];

/// A service with its subscribers on all members.
pub(crate) struct ServiceSummary {
    pub(crate) row: ServiceRow,
    pub(crate) overview: ServiceOverview,
    silent: Vec<u64>,
}

#[derive(Deserialize, JsonSchema)]
struct SettingsForm {
    threshold: String,
}

pub(crate) async fn read(call: &Visit, key: &ServiceKey) -> Result<ServiceSummary, Failure> {
    let snapshot = call.naming.snapshot(&call.context, key)?;
    let (subscribers, silent) = subscriber_counts::of_service(&call.operations, &call.naming, key).await;
    let overview = ServiceOverview::new(snapshot, subscribers);
    let missing = overview.state == ServiceState::Missing;
    let missing = if missing { std::slice::from_ref(key) } else { &[] };
    Ok(ServiceSummary {
        row: row(call, &overview, &call.naming.namesakes(&call.context, missing)),
        overview,
        silent: call.missing_members(silent.into_iter().map(|member| member.0)),
    })
}

pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let tab = Tab::parse(&call.form.parse::<ListForm>()?.tab);
    let view = view(&call, tab).await?;
    let exists = view.exists || view.service.state == ServiceState::Missing;
    let reply = page(view.render(&frame(&call, Some(Section::Services))));
    Ok(if exists {
        reply
    } else {
        reply.with_status(StatusCode::NOT_FOUND)
    })
}

async fn view(call: &Visit, tab: Tab) -> Result<ServicePage, Failure> {
    let key = key(&call.form)?;
    let ServiceSummary { row, overview, silent } = read(call, &key).await?;
    let snapshot = &overview.snapshot;
    let asked: ListForm = call.form.parse()?;
    let search = &*asked.q;
    let mut view = ServicePage {
        service: row,
        exists: snapshot.exists,
        dns_name: call.operations.parts.dns.as_ref().and_then(|dns| dns.name_of(&key)),
        tab,
        may_write: may(call, Access::Naming(Action::Write), Resource::Service(&key)),
        takes_persistent: snapshot
            .instances
            .iter()
            .all(|it| it.kind == Kind::Persistent || it.is_copy()),
        search: search.to_owned(),
        page: asked.page(),
        total: 0,
        instances: Vec::new(),
        subscribers: Vec::new(),
        changes: None,
        silent,
        settings: SettingsView::default(),
        now_ms: call.server.clock.wall_ms(),
        refused: None,
        typed: None,
        edited: None,
    };
    let skipped = (view.page - 1).saturating_mul(ServicePage::SIZE);
    match tab {
        Tab::Instances => {
            let mut found: Vec<_> = snapshot.entries().filter(|it| is_found(*it, search)).collect();
            // The worst first. They are sorted by address already.
            found.sort_by_key(|entry| (entry.instance.healthy, entry.is_offered()));
            view.total = found.len();
            let shown = found.into_iter().skip(skipped).take(ServicePage::SIZE);
            let rows = shown.map(|entry| listed_row(call, snapshot, entry));
            view.instances = rows.collect::<Result<_, Failure>>()?;
            if snapshot.instances.is_empty() {
                view.changes = Some(list(call, recent_changes::Query::of(&key), LEFT_SHOWN).await?);
            } else if view.may_write {
                let visitor = call.naming.editor(&call.context).name;
                view.edited = latest_edits::newest(call.members.latest_edit(&visitor, &key).await);
            }
        }
        Tab::Subscribers => {
            let query = Query::exactly(&key, Vec::new());
            let members = by_member(&call.operations, &call.naming, &query).await?;
            let found = distinct_subscribers(&members);
            view.total = found.len();
            let shown = found.into_iter().skip(skipped).take(ServicePage::SIZE);
            view.subscribers = shown
                .map(|(key, SubscriberReport { member, report, info })| SubscriberRow {
                    push: delivery(member, report, info),
                    client: info.agent.to_string(),
                    clusters: key.clusters.to_string(),
                    is_filtered_out: is_filtered_out(snapshot, &key.clusters),
                    is_connected: info.connected,
                    newest_ms: report.head.newest_ms,
                })
                .collect();
        }
        Tab::Changes => {
            let mut changes = list(call, recent_changes::Query::of(&key), SHOWN).await?;
            changes.edits = crate::changes::edits::ServiceEdit::latest(call, SHOWN, |service| *service == key);
            view.changes = Some(changes);
        }
        Tab::Settings => view.settings = settings(snapshot, call.naming.has_sites()),
    }
    Ok(view)
}

/// Whether a subscriber of these clusters gets no usable instance, although there are some. Other sites often have other cluster names.
fn is_filtered_out(snapshot: &ServiceSnapshot, clusters: &str) -> bool {
    let mut usable = snapshot.offered().filter(|it| it.is_usable()).peekable();
    let is_asked = |name: &str| clusters.split(',').any(|asked| asked == name);
    !clusters.is_empty() && usable.peek().is_some() && !usable.any(|it| is_asked(it.cluster.as_str()))
}

/// Whether the address contains the text, the metadata has such a pair, or the instance is in this state.
fn is_found(entry: ListEntry<'_>, search: &str) -> bool {
    let instance = entry.instance;
    match search {
        "is:healthy" => instance.healthy && entry.is_offered(),
        "is:unhealthy" => !instance.healthy,
        "is:disabled" => !entry.is_offered(),
        _ if instance.key.to_string().contains(search) || instance.key.is_named_by(search) => true,
        _ => search
            .split_once('=')
            .is_some_and(|(key, value)| instance.metadata.get(key).is_some_and(|held| held == value)),
    }
}

/// The protocol with which an ephemeral instance was registered. `None` for persistent ones.
fn registered_by(call: &Visit, instance: &Instance, lease: Option<&LeaseStatus>) -> Option<&'static str> {
    if matches!(instance.origin(), Origin::Nacos | Origin::Moving) {
        return Some("Nacos");
    }
    (call.registered_by)(instance).or_else(|| {
        let is_connected = lease?.connected_to.is_some();
        Some(if is_connected { "gRPC" } else { "HTTP" })
    })
}

pub(crate) fn instance_row(ListEntry { instance, withheld }: ListEntry<'_>) -> InstanceRow {
    InstanceRow {
        withheld: withheld.map(str::to_owned),
        address: instance.key.to_string(),
        cluster: instance.cluster.to_string(),
        weight: instance.weight.get(),
        kind: instance.kind,
        registered_by: None,
        is_copy: instance.is_copy(),
        healthy: (!matches!(instance.origin(), Origin::SilentSite(_))).then_some(instance.healthy),
        enabled: instance.enabled,
        metadata: pairs(&instance.metadata),
        edited: instance
            .edited
            .as_ref()
            .map(|mark| (mark.by.name.to_string(), mark.by.at_ms)),
        lives_by: None,
        changed_ms: None,
    }
}

/// The same with what keeps the instance listed, as this node knows it.
fn listed_row(call: &Visit, snapshot: &ServiceSnapshot, entry: ListEntry<'_>) -> Result<InstanceRow, Failure> {
    let instance = entry.instance;
    let lease = call.naming.lease(&call.context, &snapshot.key, &instance.key)?;
    Ok(InstanceRow {
        registered_by: registered_by(call, instance, lease.as_ref()),
        lives_by: Some(why::basis(snapshot, instance, lease.as_ref(), &Checks::new())),
        changed_ms: lease.map(|lease| lease.changed_ms),
        ..instance_row(entry)
    })
}

pub(crate) fn pairs(metadata: &Metadata) -> Vec<(String, String)> {
    let pairs = metadata.iter().map(|(key, value)| (key.to_owned(), value.to_owned()));
    pairs.collect()
}

fn settings(snapshot: &ServiceSnapshot, has_sites: bool) -> SettingsView {
    let check = |checker: &HealthChecker| match checker {
        HealthChecker::Tcp => "TCP".to_owned(),
        HealthChecker::Http { path, .. } => format!("HTTP {path}"),
        HealthChecker::None => "–".to_owned(),
    };
    let clusters = snapshot.clusters().into_iter();
    let mut metadata = pairs(&snapshot.settings.metadata);
    metadata.retain(|(key, _)| !(has_sites && SITE_KEYS.contains(&&**key)));
    let site_value = |key| snapshot.settings.metadata.get(key).unwrap_or_default().to_owned();
    SettingsView {
        sites: has_sites.then(|| SITE_KEYS.map(site_value)),
        protect_threshold: snapshot.settings.protect_threshold.to_string(),
        metadata,
        clusters: clusters
            .map(|(name, of)| (name.to_string(), check(&of.checker)))
            .collect(),
    }
}

/// Reads the text area for metadata. `None` if the form has no such field.
pub(crate) fn metadata(form: &Form<'_>) -> Result<Option<Metadata>, Refusal> {
    form.verbatim("metadata").map(metadata::parse).transpose()
}

pub(super) async fn save(call: Visit) -> Result<Reply, Failure> {
    let mut view = view(&call, Tab::Settings).await?;
    let Confirmation { basis, .. } = call.form.parse()?;
    let (status, refused) = if basis.is_some_and(|basis| basis != view.settings.basis()) {
        let now = FormError::Conflict(vec![
            (Texts::protect_threshold, view.settings.protect_threshold.clone()),
            (Texts::metadata, metadata::as_text(&view.settings.metadata)),
        ]);
        (StatusCode::CONFLICT, now)
    } else {
        match save_settings(&call).await {
            Ok(()) => return Ok(see_other(&settings_link(&view.service.key))),
            Err(failure) => form_error(failure)?,
        }
    };
    let typed = |name| call.form.verbatim(name).map(str::to_owned);
    view.typed = Some((typed("threshold").unwrap_or_default(), typed("metadata")));
    view.refused = Some(refused);
    Ok(page(view.render(&frame(&call, Some(Section::Services)))).with_status(status))
}

async fn save_settings(call: &Visit) -> Result<(), Failure> {
    let key = key(&call.form)?;
    let SettingsForm { threshold } = call.form.parse()?;
    let protect_threshold = threshold
        .parse()
        .ok()
        .filter(|threshold| (0.0..=1.0).contains(threshold))
        .ok_or_else(|| {
            Refusal::Rule(
                ErrorKind::InvalidThreshold.with(format!("the protection threshold is from 0 to 1, not {threshold}")),
            )
        })?;
    let mut settings = (*call.naming.snapshot(&call.context, &key)?.settings).clone();
    settings.protect_threshold = protect_threshold;
    if let Some(metadata) = metadata(&call.form)? {
        settings.metadata = metadata;
    }
    for key in SITE_KEYS {
        if let Some(value) = call.form.verbatim(key).filter(|value| !value.is_empty()) {
            let field = Metadata::from_iter([(key.to_owned(), value.to_owned())]);
            settings.metadata = settings.metadata.merged(&field);
        }
    }
    Ok(call.naming.update_service(&call.context, &key, settings).await?)
}

pub(super) async fn ask_delete(call: Visit) -> Result<Reply, Failure> {
    question(&call, None).await
}

async fn question(call: &Visit, refused: Option<&FormError>) -> Result<Reply, Failure> {
    let shown = read(call, &key(&call.form)?).await?;
    let frame = frame(call, Some(Section::Services));
    Ok(page(delete_service(&frame, &shown.row.key, refused)))
}

pub(super) async fn delete(call: Visit) -> Result<Reply, Failure> {
    let key = key(&call.form)?;
    if call.form.parse::<Confirmation>()?.confirm != key.name().as_str() {
        let reply = question(&call, Some(&FormError::Unconfirmed)).await?;
        return Ok(reply.with_status(StatusCode::CONFLICT));
    }
    match call.naming.delete_service(&call.context, &key).await {
        Ok(()) => Ok(see_other(&ServicesQuery::of(key.namespace()).link())),
        Err(error) => {
            let (status, refused) = form_error(error)?;
            Ok(question(&call, Some(&refused)).await?.with_status(status))
        }
    }
}
