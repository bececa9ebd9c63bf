//! Compares the keys of a source with those of a namespace, and applies the ticked rows. `key_page` shows the result, and `transfer`
//! previews and writes the new contents.
//!
//! A node keeps no upload. The browser sends an export again with each step.

use super::key_rows::{Choice, Row};
use super::pairs::{Pairing, Suggestion, listed, moved};
use super::parts::{frame, link_in};
use super::proposing::may_change;
use super::selection::selected_keys;
use crate::html::Texts;
use crate::request::key::namespace;
use crate::request::visit::Visit;
use muster_config::Entry;
use muster_config_files::{
    FileComparison, Item, KeyAction, KeyComparison, KeyRow, KeyState, Neighbours, TypedValues, is_written_by_dubbo,
};
use muster_http::failure::Failure;
use muster_model::{ConfigDraft, ConfigKey, NamespaceId};
use muster_runtime::long_work;
use muster_wire::Refusal;
use std::collections::{BTreeMap, BTreeSet};

/// Each row has two fields, and a form has at most 1,000.
const ROWS_MAX: usize = 480;
/// No further file is compared after this time, or when the page holds this much. Sizes of files are no bound, because aliases expand.
const COMPARING_MS_MAX: u64 = 5_000;
const HELD_BYTES_MAX: usize = 8 << 20;

pub(super) fn link_to_export_keys(into: &NamespaceId) -> String {
    link_in("config-keys", into, &[("source", "export")])
}

/// Where the keys come from.
pub(super) enum Origin {
    File(ConfigKey),
    Namespace,
    Export,
}

enum Original {
    Stored(Box<Entry>),
    Uploaded(Box<ConfigDraft>),
}

/// By the keys that they would have in the namespace of the target.
type Originals = BTreeMap<ConfigKey, Original>;

pub(super) struct KeyPage {
    pub(super) origin: Origin,
    pub(super) pairing: Pairing,
    pub(super) found: Findings,
    /// The new contents, each with the revision from which it was made, or 0.
    pub(super) writes: Vec<(Item, u64)>,
    /// Why a ticked row cannot be applied.
    refusal: Option<String>,
}

/// All sentences are in the visitor's language.
#[derive(Default)]
pub(super) struct Findings {
    /// The most urgent first.
    pub(super) rows: Vec<Row>,
    pub(super) further_rows: usize,
    pub(super) further_files: usize,
    pub(super) equal_keys: usize,
    pub(super) compared_files: usize,
    /// The targets that do not exist yet.
    pub(super) new_files: BTreeSet<ConfigKey>,
    /// What was not compared, and why.
    pub(super) notes: Vec<String>,
    pub(super) suggestions: Vec<Suggestion>,
    /// Those of an uploaded SQL dump, if it has several.
    pub(super) namespaces: BTreeSet<NamespaceId>,
}

impl KeyPage {
    pub(super) fn read(call: &Visit, into: NamespaceId, file: &[u8]) -> Result<Self, Failure> {
        let own = namespace(&call.form)?;
        let origin = match call.form.optional("source") {
            Some("export") => Origin::Export,
            Some("namespace") => Origin::Namespace,
            _ => Origin::File(selected_keys(call, &own)?.pop().ok_or(Refusal::Required("key"))?),
        };
        let from = (!matches!(origin, Origin::Export)).then_some(own);
        let mut page = Self {
            origin,
            pairing: Pairing {
                from,
                into,
                profiles: None,
            },
            found: Findings::default(),
            writes: Vec::new(),
            refusal: None,
        };
        let texts = frame(call).texts();
        long_work(|| {
            let originals = page.originals(call, texts, file)?;
            page.compare_all(call, texts, &originals)
        })?;
        Ok(page)
    }

    /// Returns why there is nothing to preview.
    pub(super) fn obstacle(&self, texts: Texts) -> Option<&str> {
        self.refusal
            .as_deref()
            .or(self.writes.is_empty().then(|| texts.tick_a_key()))
    }

    fn originals(&mut self, call: &Visit, texts: Texts, file: &[u8]) -> Result<Originals, Failure> {
        let into = &self.pairing.into;
        let stored = match &self.origin {
            Origin::Export if call.form.verbatim("file").is_none() => return Ok(Originals::new()),
            Origin::Export => return Ok(self.uploaded(call, texts, file)),
            Origin::Namespace => listed(call, self.pairing.home(), into)?,
            Origin::File(key) => {
                let entry = call.configs.query(&call.context, key)?;
                self.found
                    .notes
                    .extend(entry.is_none().then(|| texts.config_is_gone().to_owned()));
                entry.into_iter().map(|entry| (moved(key, into), entry)).collect()
            }
        };
        Ok(stored
            .into_iter()
            .map(|(key, entry)| (key, Original::Stored(Box::new(entry))))
            .collect())
    }

    fn uploaded(&mut self, call: &Visit, texts: Texts, file: &[u8]) -> Originals {
        let notes = &mut self.found.notes;
        let field = |name: &str| call.form.optional(name).unwrap_or_default();
        let mut bundle = match super::upload::read_upload(file, field("dialect"), field("encoding")) {
            Ok(bundle) => bundle,
            Err(error) => {
                notes.push(texts.reason_of(&error));
                return Originals::new();
            }
        };
        let unread = bundle.skipped.iter().filter(|it| it.is_configuration());
        notes.extend(unread.map(|it| texts.about_file(&it.name, &texts.reason_of(&it.reason))));

        let key_of = |item: &Item| item.key(&NamespaceId::public());
        let namespaces: BTreeSet<_> = bundle.items.iter().map(|item| key_of(item).namespace).collect();
        if namespaces.len() > 1 {
            let chosen = call.form.optional("dumped");
            bundle
                .items
                .retain(|item| Some(key_of(item).namespace.as_str()) == chosen);
            notes.extend(bundle.items.is_empty().then(|| texts.choose_dumped().to_owned()));
            self.found.namespaces = namespaces;
        }
        let original = |item: Item| {
            (
                moved(&key_of(&item), &self.pairing.into),
                Original::Uploaded(Box::new(item.draft)),
            )
        };
        bundle.items.into_iter().map(original).collect()
    }

    fn compare_all(&mut self, call: &Visit, texts: Texts, originals: &Originals) -> Result<(), Failure> {
        let present = listed(call, &self.pairing.into, &self.pairing.into)?
            .into_keys()
            .collect();
        if originals.is_empty() {
            return Ok(());
        }
        let sources = originals.keys().cloned().collect();
        let mut pairs = self.pairing.pair(call, &sources).unwrap_or_else(|error| {
            self.found.notes.push(texts.profile_error(&error));
            BTreeMap::new()
        });
        self.found.suggestions = self.pairing.suggestions(texts, &pairs, &present);
        if let Some(part) = call.form.optional("only") {
            pairs.retain(|source, target| {
                [source, &*target]
                    .iter()
                    .any(|it| it.id.as_str().contains(part.trim_matches('*')))
            });
            self.found
                .notes
                .extend(pairs.is_empty().then(|| texts.no_file_has(part)));
        }

        let profiles = self.pairing.profiles.clone();
        let neighbours = Neighbours::new(&present, profiles.as_ref());
        let ends_ms = call.server.clock.wall_ms() + COMPARING_MS_MAX;
        for (done, (source, target)) in pairs.iter().enumerate() {
            if call.server.clock.wall_ms() > ends_ms || self.held_bytes() > HELD_BYTES_MAX {
                self.found.further_files = pairs.len() - done;
                break;
            }
            let draft = match &originals[source] {
                Original::Stored(entry) => entry.draft(),
                Original::Uploaded(draft) => ConfigDraft::clone(draft),
            };
            if let Some(reason) = self.compare(call, texts, [source, target], draft, &neighbours)? {
                self.found.notes.push(texts.about_file(target.id.as_str(), &reason));
            }
        }
        Ok(())
    }

    fn held_bytes(&self) -> usize {
        let contents = self.writes.iter().map(|(item, _)| item.draft.content.len());
        self.found.rows.iter().map(Row::bytes).chain(contents).sum()
    }

    /// Adds the rows and the write of one file, or returns why it has none.
    fn compare(
        &mut self,
        call: &Visit,
        texts: Texts,
        [source, target]: [&ConfigKey; 2],
        original: ConfigDraft,
        neighbours: &Neighbours<'_>,
    ) -> Result<Option<String>, Failure> {
        let is_only_file = matches!(self.origin, Origin::File(_));
        let present = match call.configs.query(&call.context, target) {
            Ok(present) => present,
            Err(muster_config::Error::Denied(_)) if !is_only_file => {
                return Ok(Some(texts.unreadable_in(target.namespace.as_str())));
            }
            Err(error) => return Err(error.into()),
        };
        let profiles = self.pairing.profiles.as_ref();
        if present.is_none()
            && let Some(profile) = profiles.and_then(|it| it.unpaired_profile(target))
        {
            return Ok(Some(texts.profile_is_not_paired(profile)));
        }
        let labels = self.pairing.labels(texts);
        let is_identical = present
            .as_ref()
            .is_some_and(|it| it.content.as_str() == original.content);
        let draft = present.as_ref().map(Entry::draft);
        let mut comparison = match FileComparison::new(target, &original, draft.as_ref(), profiles) {
            FileComparison::ByKey(comparison) => comparison,
            _ if !is_only_file && (is_identical || is_written_by_dubbo(target.group.as_str(), target.id.as_str())) => {
                return Ok(None);
            }
            FileComparison::Whole { .. } if present.is_none() => {
                return Ok(Some(texts.whole_file_is_missing(&labels[1])));
            }
            FileComparison::Whole { .. } => return Ok(Some(texts.has_no_keys().to_owned())),
            FileComparison::Exempt(exemption) => return Ok(Some(texts.exemption(exemption).to_owned())),
            FileComparison::Unreadable(error) => return Ok(Some(texts.key_error(&error, &labels))),
        };
        self.respect_neighbours(call, texts, target, neighbours, &mut comparison)?;
        self.note_grays(call, texts, source, target)?;
        self.found.new_files.extend(present.is_none().then(|| target.clone()));

        // A new configuration gets the details of the source, and an existing one keeps its own.
        let (revision, details) = present.map_or((0, original), |entry| (entry.revision, ConfigDraft::default()));
        let mut refused = None;
        if comparison
            .rows()
            .iter()
            .any(|row| Choice::of(call, target, row).is_ticked)
        {
            match comparison.apply(|row| Choice::of(call, target, row).action(row)) {
                Ok(None) => {}
                Ok(Some(content)) => self
                    .writes
                    .push((Item::new(target.clone(), ConfigDraft { content, ..details }), revision)),
                Err(error) => refused = Some((texts.key_error(&error, &labels), error.problem)),
            }
        }
        if let Some((reason, _)) = &refused {
            self.refusal.get_or_insert(texts.about_file(target.id.as_str(), reason));
        }
        let refused_key = refused
            .as_ref()
            .and_then(|(reason, problem)| Some((problem.key()?, &**reason)));
        self.add_rows(call, texts, target, &comparison, refused_key);
        Ok(None)
    }

    fn respect_neighbours(
        &mut self,
        call: &Visit,
        texts: Texts,
        target: &ConfigKey,
        neighbours: &Neighbours<'_>,
        comparison: &mut KeyComparison,
    ) -> Result<(), Failure> {
        for (layer, neighbour) in neighbours.of(target) {
            let entry = match call.configs.query(&call.context, &neighbour) {
                Ok(Some(entry)) => Some(entry),
                Err(muster_config::Error::Denied(_)) => None,
                Ok(None) => continue,
                Err(error) => return Err(error.into()),
            };
            let id = neighbour.id.as_str();
            if !comparison.respect(layer, id, entry.as_ref().map(|it| it.content.as_str())) {
                let sentence = texts.neighbour_is_unreadable(id);
                self.found.notes.push(texts.about_file(target.id.as_str(), &sentence));
            }
        }
        Ok(())
    }

    fn note_grays(
        &mut self,
        call: &Visit,
        texts: Texts,
        source: &ConfigKey,
        target: &ConfigKey,
    ) -> Result<(), Failure> {
        let stored_source = self.pairing.from.as_ref().map(|from| moved(source, from));
        for key in stored_source.iter().chain([target]) {
            for gray in call
                .configs
                .grays(&call.context, key)?
                .into_iter()
                .filter_map(|entry| entry.gray)
            {
                let sentence = texts.gray_is_ignored(key.namespace.as_str(), &gray.name);
                self.found.notes.push(texts.about_file(key.id.as_str(), &sentence));
            }
        }
        Ok(())
    }

    /// `refused` has the name of the key whose tick cannot be applied, and the reason.
    fn add_rows(
        &mut self,
        call: &Visit,
        texts: Texts,
        target: &ConfigKey,
        comparison: &KeyComparison,
        refused: Option<(&str, &str)>,
    ) {
        let found = &mut self.found;
        let is_writer = may_change(call, target);
        found.compared_files += 1;
        let is_set = |row: &&KeyRow| matches!(Choice::of(call, target, row).action(row), KeyAction::Set(_));
        let typed = TypedValues::of(comparison.rows().iter().filter(is_set));
        for key in comparison.rows() {
            if key.state == KeyState::Equal {
                found.equal_keys += 1;
                continue;
            }
            let refusal = refused.filter(|(name, _)| *name == key.name).map(|(_, reason)| reason);
            let mut row = Row::new(call, texts, target, key, is_writer, refusal);
            // An alias gets the value that was typed at its anchor.
            row.copies_risky_value &= !typed.cover(key);
            found.rows.push(row);
        }
        found.rows.sort_by_key(|row| row.group);
        found.further_rows += found.rows.len().saturating_sub(ROWS_MAX);
        found.rows.truncate(ROWS_MAX);
    }
}
