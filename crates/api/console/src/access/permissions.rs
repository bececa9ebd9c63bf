//! The permissions of a role, as rows of choices.

use crate::html::Texts;
use crate::html::switcher::NamespaceRow;
use maud::{Html, html};
use muster_model::Permission;
use muster_wire::Form;

/// More permissions are shown as text. Each row lists all namespaces.
const ROWS_MAX: usize = 20;
const CLUSTER: &str = "cluster";

/// The parts of a permission. Without an action, it is none.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Row {
    /// `naming`, `config`, `*` for both, or `cluster`.
    kind: String,
    namespace: String,
    group: String,
    name: String,
    action: String,
}

impl Row {
    fn new([kind, namespace, group, name, action]: [&str; 5]) -> Self {
        let or_any = |text: &str| if text.trim().is_empty() { "*" } else { text.trim() }.to_owned();
        Self {
            kind: or_any(kind),
            namespace: or_any(namespace),
            group: or_any(group),
            name: or_any(name),
            action: action.to_owned(),
        }
    }

    /// Splits a line such as `dev:*:config/* r`. `None` if it is no permission.
    fn parse(line: &str) -> Option<Self> {
        let (resource, action) = line.rsplit_once(' ')?;
        let permission = Permission::parse(resource, action).ok()?;
        let [namespace, group, kind, name] = permission.parts().unwrap_or(["", "", CLUSTER, ""]);
        Some(Self::new([kind, namespace, group, name, action]))
    }

    fn line(&self) -> String {
        let Self {
            kind,
            namespace,
            group,
            name,
            action,
        } = self;
        match (&**kind, &**name) {
            (CLUSTER, _) => format!("{CLUSTER} {action}"),
            ("*", "*") => format!("{namespace}:{group}:* {action}"),
            _ => format!("{namespace}:{group}:{kind}/{name} {action}"),
        }
    }

    /// The permission in words.
    fn summary(&self, texts: Texts, namespaces: &[NamespaceRow]) -> Html {
        let word = |words: [(&str, &'static str); 4], value: &str| {
            words
                .into_iter()
                .find_map(|(known, word)| (known == value).then_some(word))
        };
        let named = namespaces.iter().find(|namespace| namespace.id == self.namespace);
        html! {
            @if self.kind != CLUSTER {
                b.name { @match named {
                    Some(namespace) => (namespace.name),
                    None if self.namespace == "*" => (texts.all_namespaces()),
                    None => (self.namespace),
                } }
                // Names can be equal, and a permission that has a name in place of the id must look different.
                @if let Some(it) = named.filter(|it| it.name != it.id) { code.dim { (format!("{:.8}", it.id)) } " " }
            }
            (word(kinds(texts), &self.kind).unwrap_or_default())
            @if self.group != "*" || self.name != "*" { " " code { (self.group) "/" (self.name) } }
            span.dim { " · " (word(actions(texts), &self.action).unwrap_or_default()) }
        }
    }

    /// Only a browser without the script shows the spare row. The script copies it.
    fn render(&self, texts: Texts, namespaces: &[NamespaceRow], is_spare: bool) -> Html {
        let choose = |name: &str, label: &str, chosen: &str, choices: &[(&str, &str)]| {
            html! { label { small { (label) } select name=(name) {
                @for (value, text) in choices { option value=(value) selected[*value == chosen] { (text) } }
                @if !choices.iter().any(|(value, _)| *value == chosen) { option selected { (chosen) } }
            } } }
        };
        let pattern = |name: &str, label: &str, value: &str| {
            html! { label { small { (label) } input name=(name) value=(value) autocomplete="off" spellcheck="false"; } }
        };
        let known = namespaces.iter().map(|namespace| (&*namespace.id, &*namespace.name));
        let namespaces: Vec<_> = known.chain([("*", texts.all())]).collect();
        html! {
            div.grant .no-script[is_spare] {
                (choose("action", texts.allows(), &self.action, &actions(texts)))
                (choose("of", texts.kind(), &self.kind, &kinds(texts)))
                (choose("namespace", texts.namespace(), &self.namespace, &namespaces))
                (pattern("group", texts.group(), &self.group))
                (pattern("item", texts.name(), &self.name))
                button type="button" data-less { (texts.remove_permission()) }
            }
        }
    }
}

fn actions(texts: Texts) -> [(&'static str, &'static str); 4] {
    [
        ("", texts.no_access()),
        ("r", texts.may_read()),
        ("w", texts.may_write()),
        ("rw", texts.may_both()),
    ]
}

fn kinds(texts: Texts) -> [(&'static str, &'static str); 4] {
    [
        ("*", texts.both_kinds()),
        ("naming", texts.services()),
        ("config", texts.configs()),
        (CLUSTER, texts.the_cluster()),
    ]
}

/// The permissions in `lines` in words, with the names of the namespaces. Each line itself appears under the pointer.
pub(crate) fn summaries(texts: Texts, lines: &[String], namespaces: &[NamespaceRow]) -> Html {
    html! { @for line in lines {
        div title=(line) { @match Row::parse(line) { Some(row) => (row.summary(texts, namespaces)), None => (line) } }
    } }
}

/// The fields for the permissions in `lines`, and for one more. Only a new role gets a proposal that allows something.
pub(crate) fn fields(texts: Texts, lines: &str, namespaces: &[NamespaceRow], is_new: bool) -> Html {
    let (mut rows, mut others) = (Vec::new(), Vec::new());
    for line in lines.lines() {
        match Row::parse(line).filter(|_| rows.len() < ROWS_MAX) {
            Some(row) => rows.push(row),
            None => others.push(line),
        }
    }
    let usual = |action| Row::new(["*", "public", "*", "*", action]);
    rows.extend(lines.is_empty().then(|| usual(if is_new { "r" } else { "" })));
    html! {
        fieldset {
            legend { b { (texts.permissions()) } }
            @for row in &rows { (row.render(texts, namespaces, false)) }
            (usual("").render(texts, namespaces, true))
            button.small type="button" data-more { (texts.add_permission()) }
            p { small { (texts.stars_are()) span.no-script { " " (texts.how_to_remove()) } } }
        }
        details.more open[!others.is_empty()] {
            summary { (texts.more_as_text()) }
            textarea name="permissions" rows="3" spellcheck="false" aria-label=(texts.more_as_text()) { (others.join("\n")) }
            small { (texts.permissions_are()) }
        }
    }
}

/// Reads the fields: a resource and an action on each line.
pub(crate) fn typed(form: &Form<'_>) -> String {
    let mut fields = ["of", "namespace", "group", "item"].map(|name| form.all(name));
    let rows = form.all("action").map(|action| {
        let [kind, namespace, group, name] = fields.each_mut().map(|values| values.next().unwrap_or_default());
        Row::new([kind, namespace, group, name, action])
    });
    let chosen = rows.filter(|row| !row.action.is_empty()).map(|row| row.line());
    let written = form.verbatim("permissions").unwrap_or_default().lines().map(str::trim);
    let lines = chosen.chain(written.filter(|line| !line.is_empty()).map(str::to_owned));
    lines.collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_keeps_every_kind_of_permission() {
        for line in [
            "cluster r",
            "dev-*:*:* rw",
            "public:a:b:config/app-*.yaml w",
            "*:shop:naming/providers:com.acme/Orders:1.0: r",
            "dev:*:*/orders r",
        ] {
            assert_eq!(Row::parse(line).unwrap().line(), line);
        }
        assert_eq!(Row::parse(":*:* r").unwrap().namespace, "public");
        assert_eq!(Row::parse("dev r"), None);
    }

    #[test]
    fn rows_without_an_action_are_left_out_and_empty_names_mean_all() {
        let rows = "action=&of=*&namespace=a&group=g&item=x&action=rw&of=config&namespace=dev&group=&item=&permissions=cluster+r";
        assert_eq!(
            typed(&Form::parse(b"", rows.as_bytes())),
            "dev:*:config/* rw\ncluster r"
        );
    }
}
