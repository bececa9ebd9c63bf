//! Draining instances: disabling them, and showing when they are safe to stop, as `muster instance drain` does.

use super::selection::{self, Selection};
use crate::changes::view::ChangePage;
use crate::html::Texts;
use crate::html::frame::{Frame, Section};
use crate::html::icons::icon;
use crate::html::number::grouped;
use crate::request::frame::frame;
use crate::request::key::service_link;
use crate::request::visit::{Visit, may, page};
use crate::service::target::{BatchAction, Target};
use maud::{Html, html};
use muster_admin_model::drains::{Blocker, Kind, Overrides, Reason, Verdict};
use muster_http::endpoint::READ;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{AddressSet, InstanceEdit, Resource, ServiceKey};
use muster_operations::drains::{Drain, wait};
use muster_operations::selection::select;

/// Disables instances of a service. [`show`] then tells when they can be stopped.
pub(super) async fn disable(call: &Visit, chosen: &Selection) -> Result<(), Failure> {
    let (naming, service) = (&call.naming, &chosen.service);
    let selection = select(
        &*naming.snapshot(&call.context, service)?,
        Some(chosen.addresses.clone()),
    )?;
    let edit = InstanceEdit {
        enabled: Some(false),
        ..InstanceEdit::default()
    };
    naming.edit_selected(&call.context, service, &selection, &edit).await?;
    Ok(())
}

/// Shows whether instances can be stopped, or who may still use them.
pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let (target, chosen) = selection::read(&call).await?;
    let _turn = selection::turn(&call, &target).await?;
    let (mut drains, mut services, mut is_enabled) = (Vec::new(), Vec::new(), false);
    for Selection { service, addresses } in chosen {
        let list = call.naming.snapshot(&call.context, &service)?;
        let instances = &list.instances;
        let drained = AddressSet::from_iter(&addresses);
        is_enabled |= instances.iter().any(|it| it.enabled && drained.contains(&it.key));
        services.push(Serving {
            service: service.clone(),
            now: call.naming.serving(list.entries()),
            total: instances.len(),
        });
        let addresses = addresses.into_iter().collect();
        drains.push(Drain {
            service,
            addresses,
            caller_cache: None,
        });
    }
    let at_once = call.context.received;
    let mut verdict = wait(&call.operations, &*call.sites, &drains, Overrides::default(), at_once).await?;
    if !drains.iter().all(|it| may(&call, READ, Resource::Service(&it.service))) {
        verdict.hide_clients();
    }
    let view = DrainPage {
        target,
        is_enabled: is_enabled && !verdict.safe_to_stop,
        services,
        verdict,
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
    /// Whether one of the instances is enabled: it was not disabled, or has registered again since.
    pub is_enabled: bool,
    /// The services of the instances.
    pub services: Vec<Serving>,
    pub verdict: Verdict,
}

impl DrainPage {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        let instances = self.target.title();
        let title = match self.verdict.safe_to_stop {
            true => texts.safe_to_stop(&instances),
            false => texts.not_safe_yet(&instances),
        };
        frame.live(&title, &self.content(frame, &title))
    }

    fn content(&self, frame: &Frame, title: &str) -> Html {
        let texts = frame.texts();
        let shape = if self.verdict.safe_to_stop { "check" } else { "draining" };
        let act = if self.is_enabled {
            BatchAction::Disable
        } else {
            BatchAction::Enable
        };
        html! {
            p.path { a href=(frame.link("services")) { (texts.services()) } " / " a href=(self.target.page()) { (self.target.name()) } }
            div.head role="status" { h1.long .well[self.verdict.safe_to_stop] { (icon(shape, 18)) " " (title) } }
            @if self.is_enabled { p.note.warn { (texts.still_enabled()) } } @else {
                p.sum { (texts.have_confirmed()) " " b { (grouped(self.verdict.confirmed)) } }
            }
            ul.card.facts.first {
                @for row in &self.services {
                    li {
                        a.name.long href=(service_link(&row.service)) { (row.service.name().as_str()) }
                        span { (texts.stay_serving(row.now, row.total)) }
                    }
                }
            }
            @if !self.is_enabled {
                (rows(texts, texts.drain_waits_for(), &self.verdict.blockers))
                (rows(texts, texts.drain_gave_up_on(), &self.verdict.unconfirmed))
            }
            form.first action="instances" {
                (self.target.fields())
                button name="act" value=(act.as_str()) { (act.ask(texts)) }
            }
        }
    }
}

fn rows(texts: Texts, title: &str, blockers: &[Blocker]) -> Html {
    html! { @if !blockers.is_empty() {
        h2.part { (title) }
        div.card {
            table.fit {
                thead { tr {
                    th scope="col" { (texts.name()) }
                    th scope="col" { (texts.why()) }
                    th.num.mid scope="col" { (texts.time_left()) }
                } }
                tbody { @for blocker in blockers.iter().take(ChangePage::SIZE) {
                    tr {
                        th.address scope="row" {
                            @if matches!(blocker.kind, Kind::Member | Kind::Dns) { (texts.node()) " " }
                            (blocker.name)
                        }
                        td.long { (reason(texts, blocker)) @if let Some(detail) = &blocker.detail { " " span.dim { (detail) } } }
                        td.num.mid { @match blocker.ends_in_ms { Some(ms) => { (ms.div_ceil(1_000)) " s" }, None => (texts.no_details()) } }
                    }
                } }
            }
            @if blockers.len() > ChangePage::SIZE { div.foot { span { (texts.page_of(1, ChangePage::SIZE, blockers.len())) } } }
        }
    } }
}

fn reason(texts: Texts, blocker: &Blocker) -> &str {
    match (blocker.kind, blocker.reason) {
        (Kind::Nacos, _) => texts.nacos_unasked(),
        (Kind::Site, Reason::Left) => texts.site_clients_left(),
        (Kind::Site, _) => texts.site_unconfirmed(),
        (_, Reason::Silent) => texts.does_not_answer(),
        (_, Reason::StillListed) => texts.still_listed(),
        (_, Reason::ClientsLost) => texts.clients_lost(),
        (_, Reason::ClientsMoving) => texts.clients_moving(),
        (_, Reason::ClientsUnknown) => texts.clients_unknown(),
        (Kind::Dns, Reason::Cached) => texts.answer_cached(),
        (_, Reason::Cached) => texts.list_cached(),
        (_, Reason::NotConfirmed) => texts.not_confirmed(),
        (_, Reason::NotAsked) => texts.not_asked_again(),
        (_, Reason::Left) => texts.has_left(),
        _ => &blocker.message,
    }
}
