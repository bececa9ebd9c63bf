//! Draining instances: disabling them, and telling when all subscribers know it, as `muster instance drain` does.

use super::selection::{self, Selection};
use super::target::{BatchAction, Target};
use crate::changes::deliveries::delivery;
use crate::changes::view::{ChangePage, Delivery, DeliveryRow, deliveries};
use crate::html::Texts;
use crate::html::frame::{Frame, Section};
use crate::html::icons::icon;
use crate::html::number::grouped;
use crate::request::frame::frame;
use crate::request::visit::{Visit, may, page};
use crate::service::key::service_link;
use futures_util::future::join_all;
use maud::{Markup, html};
use muster_admin_model::sites::site_of;
use muster_http::endpoint::READ;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Instance, InstanceEdit, InstanceKey, Resource, ServiceKey, ServiceSnapshot};
use muster_operations::drain_reports::{Members, told};
use muster_operations::drains::{Confirmations, DisabledInstances};
use muster_operations::selection::select;
use muster_operations::subscribers::{MemberSubscriptions, Query, by_member};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::time::Instant;

fn addresses(chosen: &Selection) -> Vec<String> {
    chosen.addresses.iter().map(InstanceKey::to_string).collect()
}

async fn members(call: &Visit, chosen: &Selection) -> Result<Members, Failure> {
    let query = Query::exactly(&chosen.service, addresses(chosen));
    Ok(by_member(&call.operations, &call.naming, &query, None).await?)
}

fn disabled(snapshot: &ServiceSnapshot, chosen: &Selection) -> DisabledInstances {
    let changed_ms = |key: &InstanceKey| {
        let instance = snapshot.instances.iter().find(|instance| instance.key == *key)?;
        Some(instance.edited.as_ref()?.by.at_ms)
    };
    let instances = chosen.addresses.iter().map(|key| (key.clone(), changed_ms(key)));
    DisabledInstances {
        service: chosen.service.clone(),
        instances: instances.collect(),
    }
}

/// Disables instances of a service. [`show`] then tells when they can be stopped.
pub(super) async fn disable(call: &Visit, chosen: &Selection) -> Result<(), Failure> {
    let (naming, service) = (&call.naming, &chosen.service);
    // Checks the permission first, because the next step queries all members.
    naming.check_write(&call.context, Resource::Service(service))?;
    let mut progress = Confirmations::default();
    // A subscriber that leaves during the change may come back with an old list.
    let mut reports = told(&members(call, chosen).await?);
    // This ends an earlier drain of them at other sites.
    call.sites.add_to_drain(service, &addresses(chosen), &mut reports).await;
    progress.begin(&reports);
    let before = naming.snapshot(&call.context, service)?;
    let selection = select(&before, Some(chosen.addresses.clone()))?;
    let edit = InstanceEdit {
        enabled: Some(false),
        ..InstanceEdit::default()
    };
    naming.edit_selected(&call.context, service, &selection, &edit).await?;
    let members = members(call, chosen).await?;
    progress.look(&told(&members), Instant::from_std(call.server.clock.now()));
    let snapshot = naming.snapshot(&call.context, service)?;
    call.operations.drains.begin(disabled(&snapshot, chosen), progress);
    Ok(())
}

/// How far the drain of the instances of one service has got.
struct Progress {
    serving: Serving,
    is_safe: bool,
    /// Whether this node lists one of the instances as enabled.
    is_enabled: bool,
    confirmations: Confirmations,
    members: Members,
    /// The other sites that have not confirmed.
    sites: Vec<String>,
}

async fn progress(call: &Visit, chosen: &Selection) -> Result<Progress, Failure> {
    let snapshot = call.naming.snapshot(&call.context, &chosen.service)?;
    let members = members(call, chosen).await?;
    let mut reports = told(&members);
    let sites = call
        .sites
        .add_to_drain(&chosen.service, &addresses(chosen), &mut reports)
        .await;
    let drain = call.operations.drains.find(disabled(&snapshot, chosen));
    let (is_safe, confirmations) = {
        let mut drain = drain.lock();
        let is_safe = drain.look(&reports, &call.server.clock);
        (is_safe, drain.progress.clone())
    };
    let is_enabled = |instance: &Arc<Instance>| instance.enabled && chosen.addresses.contains(&instance.key);
    Ok(Progress {
        serving: Serving {
            service: chosen.service.clone(),
            now: call.naming.serving(&snapshot.instances),
            total: snapshot.instances.len(),
        },
        is_safe,
        is_enabled: !is_safe && snapshot.instances.iter().any(is_enabled),
        confirmations,
        members,
        sites,
    })
}

impl Progress {
    /// The subscribers that have not confirmed a list without the instances.
    fn missing(&self) -> Vec<DeliveryRow> {
        let mut missing = Vec::new();
        for (id, report) in &self.members {
            let Ok(report) = report else { continue };
            let gone_ms = self.confirmations.gone_ms.get(&id.0);
            let has_confirmed = |acked_ms: u64| gone_ms.is_some_and(|gone_ms| acked_ms >= *gone_ms);
            let waiting = report
                .subscribers
                .iter()
                .filter(|(_, info)| !info.acked_ms.is_some_and(has_confirmed));
            missing.extend(waiting.map(|(_, subscriber)| {
                let row = delivery(*id, report, subscriber);
                DeliveryRow {
                    // The newest list of this member can still have the instances.
                    delivery: row.delivery.min(Delivery::Behind),
                    ..row
                }
            }));
        }
        missing
    }
}

/// Returns the members whose report matches for any of the services.
fn members_that(all: &[Progress], is: impl Fn(&Result<MemberSubscriptions, String>) -> bool) -> Vec<u64> {
    let members = all.iter().flat_map(|progress| &progress.members);
    let found: BTreeSet<u64> = members.filter(|(_, report)| is(report)).map(|(id, _)| id.0).collect();
    found.into_iter().collect()
}

/// Shows whether instances can be stopped, or who may still use them.
pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let (target, chosen) = selection::read(&call).await?;
    let _turn = selection::turn(&call, &target).await?;
    let requests: Vec<_> = chosen.iter().map(|chosen| progress(&call, chosen)).collect();
    let all: Vec<Progress> = join_all(requests).await.into_iter().collect::<Result<_, Failure>>()?;
    let mut missing: Vec<DeliveryRow> = all.iter().flat_map(Progress::missing).collect();
    // One can subscribe to several of the services.
    missing.sort_by(|a, b| (&a.address, a.member, a.delivery).cmp(&(&b.address, b.member, b.delivery)));
    missing.dedup_by(|a, b| (&a.address, a.member) == (&b.address, b.member));
    missing.sort_by_key(|row| row.delivery);
    let missing_total = missing.len();
    missing.truncate(ChangePage::SIZE);
    // Whoever may only change the service learns who has not confirmed, and nothing else about them.
    let may_read = |chosen: &Selection| may(&call, READ, Resource::Service(&chosen.service));
    if !chosen.iter().all(may_read) {
        missing.iter_mut().for_each(|row| row.application.clear());
    }
    let left: BTreeSet<&String> = all.iter().flat_map(|progress| &progress.confirmations.left).collect();
    let view = DrainPage {
        target,
        is_safe: all.iter().all(|progress| progress.is_safe),
        is_enabled: all.iter().any(|progress| progress.is_enabled),
        confirmed: all.iter().map(|progress| progress.confirmations.confirmed).sum(),
        missing,
        missing_total,
        left: left
            .into_iter()
            .filter(|it| site_of(it).is_none())
            .take(ChangePage::SIZE)
            .cloned()
            .collect(),
        sites: all.iter().flat_map(|progress| progress.sites.clone()).collect(),
        polling: all.iter().any(|progress| progress.confirmations.polling),
        silent: members_that(&all, Result::is_err),
        showing: members_that(&all, |report| report.as_ref().is_ok_and(|report| report.head.shows)),
        crowded: members_that(&all, |report| report.as_ref().is_ok_and(|report| report.head.cut)),
        services: all.into_iter().map(|progress| progress.serving).collect(),
    };
    Ok(page(view.render(&frame(&call, Some(Section::Services)))))
}

/// How many instances of a service get requests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Serving {
    pub service: ServiceKey,
    pub now: usize,
    pub total: usize,
}

/// Instances that were disabled, and which subscribers know it.
#[derive(Clone, Debug)]
pub(crate) struct DrainPage {
    pub target: Target,
    /// Whether no subscriber uses the instances any more.
    pub is_safe: bool,
    /// Whether one of the instances is enabled: it was not disabled, or has registered again since.
    pub is_enabled: bool,
    /// The services of the instances.
    pub services: Vec<Serving>,
    /// The subscribers that have confirmed a list without the instances.
    pub confirmed: usize,
    /// The first ones of those that have not.
    pub missing: Vec<DeliveryRow>,
    /// How many have not.
    pub missing_total: usize,
    /// The addresses of subscribers that have left without confirming.
    pub left: Vec<String>,
    /// The other sites that have not confirmed.
    pub sites: BTreeSet<String>,
    /// Whether Eureka clients may still have an old list.
    pub polling: bool,
    /// Members that did not answer.
    pub silent: Vec<u64>,
    /// Members that still show one of the instances to clients.
    pub showing: Vec<u64>,
    /// Members with more subscribers than they can name.
    pub crowded: Vec<u64>,
}

impl DrainPage {
    pub(crate) fn render(&self, frame: &Frame) -> Markup {
        let texts = frame.texts();
        let instances = self.target.title();
        if self.is_safe {
            // The result is final, so the page stops polling.
            let title = texts.safe_to_stop(&instances);
            frame.around(&title, &self.content(frame, &title))
        } else {
            let title = texts.not_safe_yet(&instances);
            frame.live(&title, &self.content(frame, &title))
        }
    }

    /// Whether only subscribers are missing that have left.
    fn waits_for_return(&self) -> bool {
        let all_have_confirmed = self.missing.is_empty() && self.silent.is_empty() && self.sites.is_empty();
        !self.is_safe && !self.polling && all_have_confirmed && self.showing.is_empty() && self.crowded.is_empty()
    }

    fn content(&self, frame: &Frame, title: &str) -> Markup {
        let texts = frame.texts();
        let shape = if self.is_safe { "check" } else { "draining" };
        let act = if self.is_enabled {
            BatchAction::Disable
        } else {
            BatchAction::Enable
        };
        html! {
            p.path { a href=(frame.link("services")) { (texts.services()) } " / " a href=(self.target.page()) { (self.target.name()) } }
            div.head role="status" { h1.long .well[self.is_safe] { (icon(shape, 18)) " " (title) } }
            @if self.is_enabled { p.note.warn { (texts.still_enabled()) } } @else { (self.notes(texts)) }
            ul.card.facts.first {
                @for row in &self.services {
                    li {
                        a.name.long href=(service_link(&row.service)) { (row.service.name().as_str()) }
                        span { (texts.stay_serving(row.now, row.total)) }
                    }
                }
            }
            @if !self.is_enabled && !self.missing.is_empty() {
                h2.part { (texts.not_confirmed()) }
                div.card { (deliveries(texts, &self.missing, self.missing_total)) }
            }
            form.first action="instances" {
                (self.target.fields())
                button name="act" value=(act.as_str()) { (act.ask(texts)) }
            }
        }
    }

    /// How many subscribers have confirmed, and what else is missing.
    fn notes(&self, texts: Texts) -> Markup {
        html! {
            p.sum { (texts.have_confirmed()) " " b { (grouped(self.confirmed)) } }
            @for member in &self.silent { p.note.warn { (texts.member_silent(*member)) } }
            @for member in &self.showing { p.note.warn { (texts.member_shows(*member)) } }
            @for member in &self.crowded { p.note.warn { (texts.member_crowded(*member)) } }
            @if self.polling { p.note { (texts.clients_poll()) } }
            @if self.waits_for_return() { p.note { (texts.may_return()) } }
            @for site in &self.sites { p.note.warn { (texts.site_unconfirmed(site)) } }
            @for address in &self.left { p.note.warn { (texts.has_left(address)) } }
        }
    }
}
