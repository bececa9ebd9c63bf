//! The files that describe the configurations of a zip or a folder.

use crate::bundle::{Bundle, Error, Item, Limits};
use crate::syntax::format_of;
use muster_model::ConfigDraft;
use std::cell::Cell;
use std::collections::BTreeMap;
use yaml_rust2::parser::{Event, Parser, Tag};
use yaml_rust2::scanner::TScalarStyle;

/// A YAML file with a list `metadata`. In a folder it can also have a list `namespaces`.
pub const NEW_FILE: &str = ".metadata.yml";
/// Lines of `GROUP.name~ext.app=APP`.
pub(crate) const OLD_FILE: &str = ".meta.yml";

/// The most characters that the parser may read for one event. Inside brackets it keeps all tokens, with 100 bytes for each.
const READ_AHEAD_MAX: usize = 32 << 10;
/// The parser keeps all anchors, and no export has any.
const NO_ANCHOR: usize = 0;
/// Other fields are ignored.
const FIELDS: [&str; 10] = [
    "dataId",
    "group",
    "namespace",
    "type",
    "appName",
    "desc",
    "configTags",
    "encryptedDataKey",
    "id",
    "name",
];

/// In a zip, an empty text in these fields clears the stored value, as in Nacos. An absent field keeps it.
const CLEARABLE: [&str; 2] = ["appName", "desc"];

/// The fields of one element of a list.
pub(crate) type Fields = BTreeMap<&'static str, String>;

#[derive(Default)]
pub(crate) struct Metadata {
    /// By the path of the configuration.
    pub(crate) listed: BTreeMap<String, Fields>,
    /// If there are any, each path starts with a namespace.
    pub(crate) namespaces: Vec<Fields>,
    /// From the old format, by [`old_name`].
    apps: BTreeMap<String, String>,
}

impl Metadata {
    /// Reads [`NEW_FILE`] of a folder, where an empty field counts as absent.
    pub(crate) fn parse_of_folder(text: &str, limits: Limits) -> Result<Self, Error> {
        let mut metadata = Self::parse_new(text, limits)?;
        for fields in metadata.listed.values_mut().chain(&mut metadata.namespaces) {
            fields.retain(|_, value| !value.is_empty());
        }
        Ok(metadata)
    }

    pub(crate) fn parse_new(text: &str, limits: Limits) -> Result<Self, Error> {
        let (mut metadata, mut count) = (Self::default(), 0);
        for_each_element(text.trim_start_matches('\u{feff}'), |list, fields| {
            count += 1;
            match (list, fields.get("group"), fields.get("dataId")) {
                ("metadata", Some(group), Some(id)) => {
                    let namespace = fields.get("namespace").map(|it| format!("{it}/"));
                    let path = format!("{}{group}/{id}", namespace.unwrap_or_default());
                    metadata.listed.insert(path, fields);
                }
                ("metadata", ..) => return Err(Error::Metadata("each entry needs group and dataId".to_owned())),
                ("namespaces", ..) => metadata.namespaces.push(fields),
                _ => {}
            }
            limits.check(count, 0)
        })?;
        Ok(metadata)
    }

    pub(crate) fn parse_old(text: &str, limits: Limits) -> Result<Self, Error> {
        let mut metadata = Self::default();
        let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
        let lines = (1..).zip(text.split(['\r', '\n']));
        for (number, line) in lines.filter(|(_, line)| !line.trim().is_empty()) {
            let invalid = || Error::Metadata(format!("line {number} of {OLD_FILE} has no ="));
            let (name, app) = line.split_once('=').ok_or_else(invalid)?;
            metadata.apps.insert(name.to_owned(), app.to_owned());
            limits.check(metadata.apps.len(), 0)?;
        }
        Ok(metadata)
    }

    /// Removes what is known about the configuration at `path`, and combines it with the content.
    pub(crate) fn take_draft(&mut self, path: &str, group: &str, id: &str, content: String) -> ConfigDraft {
        let mut fields = self.listed.remove(path).unwrap_or_default();
        ConfigDraft {
            content,
            format: Some(fields.remove("type").unwrap_or_else(|| format_of(id).to_owned())),
            app: fields.remove("appName").or(self.apps.remove(&old_name(group, id))),
            description: fields.remove("desc"),
            tags: fields.remove("configTags"),
            data_key: fields.remove("encryptedDataKey"),
            ..ConfigDraft::default()
        }
    }
}

/// Visits the elements of the lists at the top of a YAML text, each with the name of its list.
///
/// A tree would expand aliases, and would turn the id `007` into a number.
fn for_each_element(text: &str, mut visit: impl FnMut(&str, Fields) -> Result<(), Error>) -> Result<(), Error> {
    let read_ahead = Cell::new(0);
    let characters = text
        .chars()
        .take_while(|_| read_ahead.replace(read_ahead.get() + 1) < READ_AHEAD_MAX);
    let mut parser = Parser::new(characters);
    let (mut list, mut fields, mut key, mut depth, mut line) = (String::new(), Fields::new(), None, 0, 1);
    loop {
        let next = parser.next_token();
        if read_ahead.take() > READ_AHEAD_MAX {
            return Err(Error::Metadata(format!("the entry at line {line} is too long")));
        }
        let (event, at) = next.map_err(|error| Error::Metadata(error.to_string()))?;
        line = at.line();
        match (event, depth) {
            (Event::StreamEnd, _) => return Ok(()),
            (Event::MappingStart(NO_ANCHOR, tag), 0 | 2) | (Event::SequenceStart(NO_ANCHOR, tag), 1)
                if is_usual(tag.as_ref()) =>
            {
                depth += 1
            }
            (Event::MappingEnd, 3) => {
                visit(&list, std::mem::take(&mut fields))?;
                depth -= 1;
            }
            (Event::MappingEnd | Event::SequenceEnd, _) => depth -= 1,
            (Event::Scalar(name, _, NO_ANCHOR, None), 1) => list = name,
            (Event::Scalar(text, style, NO_ANCHOR, tag), 3) if is_usual(tag.as_ref()) => match key.take() {
                None => key = Some(FIELDS.into_iter().find(|name| *name == text)),
                Some(_) if style == TScalarStyle::Plain && ["", "null", "~"].contains(&&*text) => {}
                Some(Some(name)) if text.is_empty() && !CLEARABLE.contains(&name) => {}
                // A copy, because the parser reserves more room than a short text needs.
                Some(known) => fields.extend(known.map(|name| (name, text.as_str().to_owned()))),
            },
            (Event::StreamStart | Event::DocumentStart | Event::DocumentEnd, _) => {}
            _ => {
                return Err(Error::Metadata(format!(
                    "line {line} is not part of a list named metadata"
                )));
            }
        }
    }
}

/// A text can define a long prefix for tags, which the parser copies for each use.
fn is_usual(tag: Option<&Tag>) -> bool {
    tag.is_none_or(|tag| tag.handle.len() <= "tag:yaml.org,2002:".len())
}

fn old_name(group: &str, id: &str) -> String {
    match id.rsplit_once('.') {
        Some((name, extension)) => format!("{group}.{name}~{extension}.app"),
        None => format!("{group}.{id}.app"),
    }
}

/// Returns the line of [`OLD_FILE`]. It is empty if the item has no application.
pub(crate) fn old_line(item: &Item) -> String {
    let app = item.draft.app.as_deref().filter(|app| !app.is_empty());
    let name = old_name(item.group.as_str(), item.id.as_str());
    app.map_or_else(String::new, |app| {
        format!("{name}={}\r\n", app.replace(['\r', '\n'], " "))
    })
}

/// Returns the element of the list `metadata`. Nacos ignores the fields that it does not know.
pub(crate) fn new_element(item: &Item) -> String {
    let is_said = |(key, value): &(&str, Option<&str>)| CLEARABLE.contains(key) || *value != Some("");
    element(fields_of(item).into_iter().filter(is_said).collect())
}

/// Also writes namespaces.
pub(crate) fn write_for_folder(bundle: &Bundle) -> String {
    let namespaces = bundle.namespaces.iter().map(|namespace| {
        vec![
            ("id", Some(namespace.id.as_str())),
            ("name", Some(&*namespace.name)),
            ("desc", Some(&*namespace.description)),
        ]
    });
    let items = bundle.items.iter().map(|item| {
        let namespace = item.namespace.as_ref().filter(|_| !bundle.namespaces.is_empty());
        let mut fields = fields_of(item);
        fields.push(("namespace", namespace.map(|namespace| namespace.as_str())));
        fields
    });
    list("namespaces", namespaces) + &list("metadata", items)
}

type Element<'a> = Vec<(&'static str, Option<&'a str>)>;

fn fields_of(item: &Item) -> Element<'_> {
    let draft = &item.draft;
    vec![
        ("dataId", Some(item.id.as_str())),
        ("group", Some(item.group.as_str())),
        ("type", Some(draft.format.as_deref().unwrap_or("text"))),
        ("appName", draft.app.as_deref()),
        ("desc", draft.description.as_deref()),
        ("configTags", draft.tags.as_deref()),
        ("encryptedDataKey", draft.data_key.as_deref()),
    ]
}

fn element(fields: Element<'_>) -> String {
    let line = |(key, value): (&str, Option<&str>)| Some(format!("{key}: {}\n", scalar(value?)));
    let lines = fields.into_iter().filter_map(line);
    format!("- {}", lines.collect::<Vec<_>>().join("  "))
}

/// Writes a simple name without quotes, as Nacos does.
fn scalar(text: &str) -> String {
    let is_name = text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.chars().all(|it| it.is_ascii_alphanumeric() || "_.-".contains(it));
    let keywords = [
        "null", "true", "false", "yes", "no", "on", "off", "y", "n", "nan", "inf", "infinity",
    ];
    match is_name && !keywords.iter().any(|word| word.eq_ignore_ascii_case(text)) {
        true => text.to_owned(),
        // A string of JSON is also one of YAML.
        false => serde_json::json!(text).to_string(),
    }
}

fn list<'a>(name: &str, elements: impl Iterator<Item = Element<'a>>) -> String {
    let without_empty = |mut fields: Element<'a>| {
        fields.retain(|(_, value)| *value != Some(""));
        fields
    };
    match elements.map(without_empty).map(element).collect::<String>() {
        text if text.is_empty() => text,
        text => format!("{name}:\n{text}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_yaml_reads_as_text_lose_their_quotes() {
        assert_eq!(scalar("app-1.yaml"), "app-1.yaml");
        for text in ["007", "No", "null", "a: b", "a #b"] {
            assert_eq!(scalar(text), format!("{text:?}"));
        }
    }
}
