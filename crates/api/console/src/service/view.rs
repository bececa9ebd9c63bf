//! The page of a service: its instances, subscribers, changes and settings.

use super::instance_row::{InstanceRow, PAIRS_SHOWN, folded_columns, instance_fields, instance_link, kind_of, pairs};
use super::subscribers::{self, SubscriberRow};
use super::target::{BatchAction, Target};
use super::{basis, metadata};
use crate::changes::view::ChangeList;
use crate::html::format::{action_on, age, link, search_field};
use crate::html::frame::Frame;
use crate::html::icons::{icon, tone};
use crate::html::notice::FormError;
use crate::html::number::grouped;
use crate::html::question::{question, typed_name};
use crate::html::{Texts, bars};
use crate::request::key::{key_fields, link_about, namespace_parameter, service_link};
use crate::request::service_list::{Cause, ServiceRow};
use maud::{Html, html};
use muster_model::{GroupName, ServiceKey, ServiceState, SiteRule};
use muster_operations::latest_edits::LatestEdit;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) enum Tab {
    #[default]
    Instances,
    Subscribers,
    Changes,
    Settings,
}

impl Tab {
    const ALL: [Tab; 4] = [Tab::Instances, Tab::Subscribers, Tab::Changes, Tab::Settings];

    fn as_str(self) -> &'static str {
        match self {
            Tab::Instances => "",
            Tab::Subscribers => "subscribers",
            Tab::Changes => "changes",
            Tab::Settings => "settings",
        }
    }

    /// The tab in the address of a page.
    pub(crate) fn parse(text: &str) -> Self {
        let found = Self::ALL.into_iter().find(|tab| tab.as_str() == text);
        found.unwrap_or_default()
    }
}

/// The settings of a service as texts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct SettingsView {
    pub protect_threshold: String,
    pub metadata: Vec<(String, String)>,
    /// The rule for other sites and its minimum, which `metadata` lacks then. `None` in a cluster without sites.
    pub sites: Option<[String; 2]>,
    /// The name of each cluster, and how its persistent instances are checked.
    pub clusters: Vec<(String, String)>,
}

impl SettingsView {
    /// What a change of the settings depends on. The form carries it, so that nobody overwrites what they have not seen.
    pub(crate) fn basis(&self) -> String {
        bars::short_id('b', &(&self.protect_threshold, &self.metadata, &self.sites))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct ServicePage {
    pub service: ServiceRow,
    pub exists: bool,
    /// `None` unless DNS answers for the service.
    pub dns_name: Option<String>,
    pub tab: Tab,
    /// Whether the visitor may change the service.
    pub may_write: bool,
    /// A service has instances of only one kind.
    pub takes_persistent: bool,
    /// What the instances are searched for.
    pub search: String,
    /// From 1.
    pub page: usize,
    /// The instances or subscribers on all pages.
    pub total: usize,
    pub instances: Vec<InstanceRow>,
    pub subscribers: Vec<SubscriberRow>,
    /// On their own tab, and if there are no instances: then they tell which ones have left.
    pub changes: Option<ChangeList>,
    pub silent: Vec<u64>,
    pub settings: SettingsView,
    pub now_ms: u64,
    /// Why a change of the settings was refused.
    pub refused: Option<FormError>,
    /// The threshold and the metadata that the visitor has typed, if that was refused.
    pub typed: Option<(String, Option<String>)>,
    /// What the visitor has just edited, if it can take that back.
    pub edited: Option<LatestEdit>,
}

impl ServicePage {
    /// The rows on a page.
    pub(crate) const SIZE: usize = 100;

    fn link(&self, tab: Tab, search: &str, page: usize) -> String {
        let page = if page > 1 { page.to_string() } else { String::new() };
        let parameters = [("tab", tab.as_str()), ("q", search), ("page", &page)];
        link_about("service", &self.service.key, &parameters)
    }

    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        let content = self.content(texts);
        match self.tab {
            // Nobody wants a form to change while they fill it in.
            Tab::Settings => frame.around(self.service.key.name().as_str(), &content),
            _ => frame.live(self.service.key.name().as_str(), &content),
        }
    }

    fn content(&self, texts: Texts) -> Html {
        html! {
            (self.head(texts))
            (self.tabs(texts))
            @for member in &self.silent { p.note.warn { (texts.member_silent(*member)) } }
            @if let Some(edited) = &self.edited {
                form.note method="post" action="undo" {
                    (key_fields(&self.service.key))
                    input type="hidden" name="at" value=(edited.at_ms);
                    (texts.you_changed(&Target::of_edit(&self.service.key, edited).title())) " " button.small { (texts.undo()) }
                }
            }
            section #list {
                @match self.tab {
                    Tab::Instances => (self.instances(texts)),
                    Tab::Subscribers => (self.subscribers(texts)),
                    Tab::Changes => { @if let Some(changes) = &self.changes { (changes.render(texts)) } },
                    Tab::Settings => (self.settings(texts)),
                }
            }
        }
    }

    fn head(&self, texts: Texts) -> Html {
        let service = &self.service;
        let (key, namespace) = (&service.key, namespace_parameter(service.key.namespace().as_str()));
        // For these states, the cause already explains the state and names the instances.
        let says_all = matches!(service.state, ServiceState::Degraded | ServiceState::Draining);
        html! {
            p.path {
                a href="services" { (texts.services()) } " / "
                a href=(link("services", &[namespace])) { (key.namespace()) }
                @if *key.group() != GroupName::default_group() {
                    " / " a href=(link("services", &[namespace, ("q", &format!("group:{}", key.group()))])) { (key.group()) }
                }
            }
            div.head {
                h1.long { (key.name()) }
                a.btn href=(link_about("connect", key, &[])) { (texts.connect()) }
                a.btn href=(link_about("map", key, &[])) { (texts.map()) }
                @if self.may_write && self.takes_persistent {
                    a.btn.main href=(link_about("new-instance", key, &[])) data-dialog { (texts.register_instance()) "…" }
                }
            }
            p.sum {
                span.badge.(tone(service.state)) { (icon(service.state.as_str(), 14)) (texts.state_of(service.state)) }
                span {
                    @if !self.exists && service.state == ServiceState::Empty { (texts.not_there()) (texts.full_stop()) }
                    @else if !says_all { (texts.state_means(service.state)) " " }
                    (self.cause(texts))
                }
                @if let Some(name) = &self.dns_name { span { (texts.dns_name()) " " code.long { (name) } } }
            }
        }
    }

    /// The cause as a sentence.
    fn cause(&self, texts: Texts) -> Html {
        let service = &self.service;
        let is_elsewhere = matches!(service.cause, Cause::InGroup(_) | Cause::InNamespace(_));
        html! {
            @if is_elsewhere { (texts.it()) }
            @if service.cause != Cause::Nothing { (service.cause(texts)) (texts.full_stop()) }
        }
    }

    fn tabs(&self, texts: Texts) -> Html {
        let tab = |tab: Tab, label: &str, count: Option<usize>| {
            html! {
                a href=(self.link(tab, "", 1)) aria-current=[(self.tab == tab).then_some("page")] {
                    (label) @if let Some(count) = count { " " span.dim { (grouped(count)) } }
                }
            }
        };
        html! {
            nav.tabs aria-label=(self.service.key.name()) {
                (tab(Tab::Instances, texts.instances(), Some(self.service.instances.total)))
                (tab(Tab::Subscribers, texts.subscribers(), Some(self.service.subscribers)))
                (tab(Tab::Changes, texts.changes(), None))
                (tab(Tab::Settings, texts.settings(), None))
            }
        }
    }

    fn instances(&self, texts: Texts) -> Html {
        if self.service.instances.total == 0 {
            let changes = self.changes.as_ref().filter(|changes| !changes.rows.is_empty());
            return html! {
                div.card { div.none { h2 { (texts.no_instances()) } @if self.may_write { p.dim { (texts.no_instances_is()) } } } }
                @if let Some(changes) = changes { h2.part { (texts.changes()) } (changes.render(texts)) }
            };
        }
        let has_choice = self.may_write && self.instances.iter().any(|row| !row.is_copy);
        html! {
            @if self.service.instances.total > 10 || !self.search.is_empty() {
                form #find .find.inner role="search" action="service" {
                    (key_fields(&self.service.key))
                    (search_field(&self.search, texts.search_instances_hint(), texts.search_instances()))
                    button { (texts.search()) }
                }
            }
            div.card {
                table.fit {
                    thead { tr {
                        th.state scope="col" {
                            @if has_choice { input #all .pick type="checkbox" aria-label=(texts.choose_all()); }
                            (texts.state())
                        }
                        th.address scope="col" { (texts.address()) }
                        th.wide scope="col" { (texts.cluster()) }
                        th.num.mid scope="col" { (texts.weight()) }
                        th.wide scope="col" { (texts.kind()) }
                        th.wide scope="col" title=(texts.changed_is()) { (texts.changed()) }
                        th.wide.meta scope="col" { (texts.metadata()) }
                        @if self.may_write { th.acts-column scope="col" { span.hidden { (texts.actions()) } } }
                    } }
                    tbody #rows { @for row in &self.instances { (self.instance(texts, row)) } }
                }
                (self.foot(texts, self.instances.len()))
            }
            @if has_choice {
                form #chosen .many.card action="instances" {
                    (key_fields(&self.service.key))
                    (texts.chosen())
                    @for act in BatchAction::ALL { button.small name="act" value=(act.as_str()) { (act.ask(texts)) } }
                }
            }
        }
    }

    fn instance(&self, texts: Texts, row: &InstanceRow) -> Html {
        let (tone, shape, word) = row.state(texts);
        let id = bars::short_id('i', &(&row.address, row.kind));
        let why = link_about("why", &self.service.key, &[("address", &row.address)]);
        html! {
            tr id=(id) .is-off[!row.enabled || row.withheld.is_some()] {
                td.state.(tone) {
                    @if self.may_write && !row.is_copy {
                        input.pick type="checkbox" form="chosen" name="address" value=(row.address)
                            aria-label=(texts.choose(&row.address));
                    }
                    (icon(shape, 14)) i { (word) }
                }
                th.address scope="row" { a.name id={ "w" (id) } href=(why) { (row.address) }
                    @if let Some(reason) = &row.withheld { small { (reason) } }
                    @if let Some((who, at_ms)) = &row.edited {
                        small { (texts.edited_by(who)) " · " (age(texts, *at_ms, self.now_ms)) }
                    }
                    (folded_columns(texts, row))
                }
                td.wide.term { (row.cluster) }
                td.num.mid { (row.weight) }
                td.wide.term.kind {
                    (kind_of(texts, row.kind)) @if let Some(by) = row.registered_by { " " small { (by) } }
                    @if let Some(basis) = &row.lives_by { " " small { (basis::short(basis, texts)) } }
                }
                td.wide.term.dim {
                    @match row.changed_ms { Some(at_ms) => (age(texts, at_ms, self.now_ms)), None => (texts.no_details()) }
                }
                td.wide.meta { (pairs(&row.metadata, PAIRS_SHOWN)) }
                @if self.may_write { td.acts-column { @if !row.is_copy { (self.acts(texts, row, &id)) } } }
            }
        }
    }

    fn acts(&self, texts: Texts, row: &InstanceRow, id: &str) -> Html {
        let ask = |act| instance_link(&self.service.key, row, act);
        html! {
            div.acts role="group" aria-label=(texts.instance_actions(&row.address)) {
                @if row.enabled {
                    a.btn.small id={ "d" (id) } href=(ask("disable")) data-dialog
                        aria-label=(action_on(texts.disable_ask(), &row.address)) { (texts.disable_ask()) }
                } @else {
                    form method="post" action="instance" {
                        (instance_fields(&self.service.key, &row.address, row.kind))
                        button.small id={ "d" (id) } name="act" value="enable"
                            aria-label=(action_on(texts.enable(), &row.address)) { (texts.enable()) }
                    }
                }
                a.btn.small id={ "e" (id) } href=(ask("edit")) data-dialog
                    aria-label=(action_on(texts.edit_ask(), &row.address)) { (texts.edit_ask()) }
            }
        }
    }

    fn subscribers(&self, texts: Texts) -> Html {
        if self.subscribers.is_empty() {
            return html! { div.card { div.none { h2 { (texts.no_subscribers()) } } } };
        }
        html! {
            div.card {
                (subscribers::table(texts, &self.subscribers, self.now_ms))
                (self.foot(texts, self.subscribers.len()))
            }
        }
    }

    fn foot(&self, texts: Texts, shown: usize) -> Html {
        let first = (self.page - 1) * Self::SIZE;
        let turn = |page| self.link(self.tab, &self.search, page);
        html! {
            @if self.total > Self::SIZE || shown == 0 || !self.search.is_empty() {
                div.foot {
                    span {
                        @if shown == 0 { (texts.nothing_found()) } @else { (texts.page_of(first + 1, first + shown, self.total)) }
                    }
                    span.turn {
                        @if self.page > 1 { a.btn.small href=(turn(self.page - 1)) { (texts.previous()) } }
                        @if first + shown < self.total { a.btn.small href=(turn(self.page + 1)) { (texts.next()) } }
                    }
                }
            }
        }
    }

    fn settings(&self, texts: Texts) -> Html {
        let settings = &self.settings;
        let check_link = |cluster| link_about("check", &self.service.key, &[("cluster", cluster)]);
        let (threshold, typed) = match &self.typed {
            Some((threshold, metadata)) => (threshold, metadata.as_deref()),
            None => (&settings.protect_threshold, None),
        };
        html! {
            form.card.form method="post" action="service" {
                (key_fields(&self.service.key))
                input type="hidden" name="basis" value=(settings.basis());
                fieldset disabled[!self.may_write] {
                    @if let Some(refused) = &self.refused { (refused.note(texts)) }
                    @if !self.may_write { p.dim { (texts.read_only()) } }
                    label { b { (texts.protect_threshold()) }
                        input type="number" name="threshold" min="0" max="1" step="any" required value=(threshold);
                        small { (texts.threshold_is()) }
                    }
                    @if let Some(values) = &settings.sites { (site_fields(texts, values)) }
                    (metadata::field(texts, typed.unwrap_or(&metadata::as_text(&settings.metadata))))
                    @if !settings.clusters.is_empty() {
                        div { b { (texts.health_check()) }
                            ul.plain { @for (cluster, check) in &settings.clusters {
                                li {
                                    code { (cluster) } " " (check)
                                    @if self.may_write { " " a href=(check_link(cluster)) data-dialog
                                        aria-label=(action_on(texts.edit_ask(), cluster)) { (texts.edit_ask()) } }
                                }
                            } }
                        }
                    }
                    @if self.may_write {
                        div.acts {
                            @if self.service.instances.at_sites == 0 {
                                a.btn.ill href=(link_about("delete-service", &self.service.key, &[])) data-dialog { (texts.delete_service()) "…" }
                            }
                            button.main { (texts.save()) }
                        }
                    }
                }
            }
        }
    }
}

fn site_fields(texts: Texts, [rule, minimum]: &[String; 2]) -> Html {
    let choices = [
        ("", texts.site_rule_default()),
        (SiteRule::Failover.as_str(), texts.site_rule_failover()),
        (SiteRule::All.as_str(), texts.site_rule_all()),
        (SiteRule::Local.as_str(), texts.site_rule_local()),
    ];
    html! {
        label { b { (texts.site_rule()) } select name=(SiteRule::KEY) {
            @for (value, text) in choices { option value=(value) selected[value == rule] { (text) } }
        } }
        label { b { (texts.site_minimum()) }
            input type="number" name=(SiteRule::MINIMUM_KEY) min="1" value=(minimum);
            small { (texts.site_minimum_is()) }
        }
    }
}

/// Asks whether to delete a service.
pub(crate) fn delete_service(frame: &Frame, service: &ServiceKey, refused: Option<&FormError>) -> Html {
    let texts = frame.texts();
    let fields = html! {
        (key_fields(service))
        p { (texts.delete_service_is()) }
        (typed_name(texts, service.name().as_str(), true))
    };
    let confirm = html! { button.main.bad { (texts.delete_service()) } };
    let back = service_link(service);
    question(
        frame,
        "delete-service",
        &texts.delete_title(service.name().as_str()),
        refused,
        &fields,
        &back,
        &confirm,
    )
}
