//! What all pages have in common: head, navigation, options.

use super::Texts;
use super::comparison::Comparison;
use super::format::link;
use super::icons::{self, icon};
use super::label::ClusterLabel;
pub(crate) use super::section::Section;
use super::switcher::{Finder, count};
use crate::assets::{SCRIPT, STYLE};
use maud::{DOCTYPE, Html, html};
use muster_model::NamespaceId;
use std::collections::BTreeMap;

const FAVICON: &str = "data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'%3E%3Cg fill='%232d50c8'%3E\
    %3Cpath d='M1 1h6v6H1zm8 0h6v6H9zM1 9h6v6H1z'/%3E%3Ccircle cx='12' cy='12' r='3'/%3E%3C/g%3E%3C/svg%3E";

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) enum Theme {
    #[default]
    System,
    Light,
    Dark,
}

impl Theme {
    pub(crate) const ALL: [Theme; 3] = [Theme::System, Theme::Light, Theme::Dark];

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Theme::System => "system",
            Theme::Light => "light",
            Theme::Dark => "dark",
        }
    }

    /// Parses what [`Theme::as_str`] returns.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|theme| theme.as_str() == text)
    }

    fn label(self, texts: Texts) -> &'static str {
        match self {
            Theme::System => texts.theme_system(),
            Theme::Light => texts.theme_light(),
            Theme::Dark => texts.theme_dark(),
        }
    }
}

/// How a person wants to see the pages. A cookie keeps it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Options {
    pub texts: Texts,
    pub theme: Theme,
    pub single_keys: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            texts: Texts::default(),
            theme: Theme::default(),
            single_keys: true,
        }
    }
}

/// The state of the cluster, which every page shows.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct ClusterStrip {
    pub members: usize,
    /// Members that answer and are ready.
    pub serving: usize,
    pub leader: Option<u64>,
    /// The worst comparison with a member that answers. `None` if this node is alone, or if one of them is not ready.
    pub comparison: Option<Comparison>,
}

/// Who looks at a page.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Visitor {
    /// Access control is off, so nobody needs to sign in.
    Anybody,
    SignedOut,
    User(String),
    /// A person who has signed in at an identity provider, and has no password here.
    External(String),
}

impl Visitor {
    /// `None` unless the visitor has signed in.
    pub(crate) fn name(&self) -> Option<&str> {
        match self {
            Visitor::User(name) | Visitor::External(name) => Some(name),
            Visitor::Anybody | Visitor::SignedOut => None,
        }
    }
}

/// What surrounds the content of a page.
#[derive(Clone, Debug)]
pub(crate) struct Frame {
    pub options: Options,
    pub visitor: Visitor,
    pub label: ClusterLabel,
    /// The entries of the navigation that this visitor may use.
    pub sections: Vec<Section>,
    pub current: Option<Section>,
    /// The namespace of the page, which the links to other pages keep. Empty for `public`.
    pub namespace: String,
    /// The proposals that wait for a reviewer.
    pub waiting_proposals: usize,
    pub cluster: Option<ClusterStrip>,
    /// `None` before the visitor has signed in.
    pub finder: Option<Finder>,
    /// The page with its query, to come back to.
    pub here: String,
}

impl Frame {
    pub(crate) fn texts(&self) -> Texts {
        self.options.texts
    }

    /// Shows beside each namespace how many rows the list of this page has there.
    pub(crate) fn counted(mut self, counts: &BTreeMap<NamespaceId, usize>) -> Self {
        if let Some(finder) = &mut self.finder {
            count(&mut finder.namespaces, counts);
        }
        self
    }

    /// A link to a page about the same namespace.
    pub(crate) fn link(&self, page: &str) -> String {
        link(page, &[("ns", &self.namespace)])
    }

    /// Puts the content of a page into its frame.
    pub(crate) fn around(&self, title: &str, content: &Html) -> Html {
        self.whole(title, content, false)
    }

    /// The same for a page that the script keeps up to date.
    pub(crate) fn live(&self, title: &str, content: &Html) -> Html {
        self.whole(title, content, true)
    }

    fn whole(&self, title: &str, content: &Html, is_live: bool) -> Html {
        let texts = self.texts();
        html! {
            (document(self.options, &self.label.title(title), &html! {
                a.skip href="#main" { (texts.skip()) }
                header.top data-colour=(self.label.colour) {
                    a.brand href=(self.link("services")) { (icon("mark", 16)) span { "muster" } }
                    (self.label.badge())
                    nav #pages aria-label=(texts.pages()) {
                        @for section in &self.sections {
                            a href=(self.link(section.page())) data-go=(section.key()) aria-current=[(self.current == Some(*section)).then_some("page")] {
                                (section.label(texts))
                            }
                        }
                        @if self.waiting_proposals > 0 {
                            a #waiting href=(self.link("proposals")) { b.warn { (texts.waiting_proposals(self.waiting_proposals)) } }
                        }
                    }
                    div.strip {
                        @if let Some(cluster) = &self.cluster { (strip(texts, cluster, self.sections.contains(&Section::Nodes))) }
                        button #live .quiet.well type="button" hidden { (texts.live()) }
                        button.quiet type="button" popovertarget="options" title=(texts.options()) {
                            @match &self.visitor {
                                Visitor::User(name) | Visitor::External(name) => span.visitor { (name) },
                                _ => { (icon("options", 14)) span.hidden { (texts.options()) } }
                            }
                        }
                        @if self.visitor == Visitor::SignedOut && !self.here.starts_with("sign-in") {
                            a #enter .btn.quiet href=(link("sign-in", &[("to", &self.here)])) { (texts.sign_in()) }
                        }
                    }
                    @if let Some(finder) = &self.finder { (finder.render(texts)) }
                }
                (self.options_box())
                main #main data-live[is_live] { (content) }
                p #moved .toast role="status" hidden { (texts.order_changed()) " – " a #show href=(self.here) { (texts.show()) } }
                p #lost .toast role="status" hidden {}
                dialog #dialog aria-labelledby="ask-title" {}
            }))
        }
    }

    fn keys(&self) -> Html {
        let texts = self.texts();
        let key = |keys: &[&str], effect: &str| html! { dt { @for key in keys { kbd { (key) } } } dd { (effect) } };
        html! {
            dl.keys {
                (key(&["/"], texts.search()))
                (key(&["j", "k"], texts.next_row()))
                (key(&["x"], texts.select_row()))
                (key(&["."], texts.stop_updates()))
                (key(&["?"], texts.these_keys()))
                @for section in &self.sections { (key(&["g", section.key()], &texts.go_to(section.label(texts)))) }
            }
        }
    }

    fn options_box(&self) -> Html {
        let (texts, options) = (self.texts(), self.options);
        html! {
            div #options .card popover {
                form method="post" action="options" data-reload {
                    input type="hidden" name="to" value=(self.here);
                    label { (texts.theme()) select name="theme" {
                        @for theme in Theme::ALL {
                            option value=(theme.as_str()) selected[theme == options.theme] { (theme.label(texts)) }
                        }
                    } }
                    label { (texts.language()) select name="language" {
                        @for other in [Texts::English, Texts::Chinese] {
                            option value=(other.code()) lang=(other.code()) selected[other == texts] { (other.language_name()) }
                        }
                    } }
                    label { (texts.single_keys())
                        input type="checkbox" name="keys" value="on" checked[options.single_keys];
                    }
                    (self.keys())
                    div.acts { button.main { (texts.save()) } }
                }
                @if self.visitor == Visitor::Anybody {
                    p.leave { a.btn.quiet href=(link("sign-in", &[("to", &self.here)])) { (texts.sign_in()) } }
                }
                @if self.visitor.name().is_some() {
                    form.leave method="post" action="sign-out" data-reload {
                        @if matches!(self.visitor, Visitor::User(_)) {
                            a.btn.quiet href="password" data-dialog { (texts.change_password()) "…" } " "
                        }
                        button.quiet { (texts.sign_out()) }
                    }
                }
            }
        }
    }
}

/// `has_page` says that the visitor may see the page of the nodes, which has the reasons.
fn strip(texts: Texts, cluster: &ClusterStrip, has_page: bool) -> Html {
    let differs = matches!(cluster.comparison, Some(Comparison::Differs { .. }));
    let is_well = cluster.serving == cluster.members && cluster.leader.is_some() && !differs;
    html! {
        span #cluster .state-of-cluster .ill[!is_well] {
            span .well[is_well] { (icon(if is_well { "healthy" } else { "degraded" }, 12)) }
            @if has_page && !is_well {
                a.ill href="nodes" { (texts.nodes_answer(cluster.serving, cluster.members)) }
            } @else { span { (texts.nodes_answer(cluster.serving, cluster.members)) } }
            @match cluster.leader {
                Some(leader) => span.dim.mid { "· " (texts.leader_is(leader)) },
                None => span { "· " (texts.no_leader()) },
            }
            @if differs && has_page { a.ill href="compare" { (texts.data_differs()) } }
            @else if differs { span { "· " (texts.data_differs()) } }
            @else if cluster.comparison == Some(Comparison::Equal) { span.dim.mid { "· " (texts.data_equal()) } }
        }
    }
}

/// A whole HTML document. The texts that the script needs are in attributes of the body.
pub(crate) fn document(options: Options, title: &str, body: &Html) -> Html {
    let texts = options.texts;
    let theme = (options.theme != Theme::System).then(|| options.theme.as_str());
    html! {
        (DOCTYPE)
        html lang=(texts.code()) data-theme=[theme] {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                title { (title) " · muster" }
                link rel="icon" href=(FAVICON);
                link rel="stylesheet" href=(STYLE.link());
                script defer src=(SCRIPT.link()) {}
            }
            body data-keys=[options.single_keys.then_some("on")] data-live=(texts.live()) data-paused=(texts.paused())
                data-not-live=(texts.not_live()) data-lost=(texts.lost()) data-no-answer=(texts.no_answer())
                data-unknown=(texts.outcome_unknown()) data-done=(texts.done()) data-signed-out=(texts.signed_out())
            {
                (icons::all())
                (body)
            }
        }
    }
}
