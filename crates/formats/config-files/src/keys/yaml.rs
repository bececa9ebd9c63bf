//! The outline of a YAML text, with aliases and merges expanded as Spring does.

use super::error::{KeyError, KeyProblem};
use super::lines::Lines;
use super::names::joined;
use super::outline::{Content, Entry, EntryId, Lock, Outline};
use crate::syntax::yaml_tree::{NodeId, Pair, Tree, Value};
use std::collections::HashSet;
use std::ops::Range;

pub(super) fn outline(tree: &Tree, lines: &Lines) -> Result<Outline, KeyError> {
    let mut walk = Walk {
        tree,
        lines,
        outline: Outline::default(),
        passed: 0,
    };
    for &root in &tree.documents {
        walk.document(root)?;
    }
    Ok(walk.outline)
}

struct Walk<'a> {
    tree: &'a Tree,
    lines: &'a Lines,
    outline: Outline,
    /// The end of the last value. A line with `#` inside a value is no comment.
    passed: usize,
}

/// A pair of a mapping, or of one that it merges.
struct Member {
    pair: Pair,
    is_merged: bool,
}

/// A scalar or an empty collection inside a value.
struct Leaf {
    path: String,
    text: String,
    origin: usize,
}

impl<'a> Walk<'a> {
    fn document(&mut self, root: NodeId) -> Result<(), KeyError> {
        let node = &self.tree.nodes[root];
        let start = node.span.start;
        if !matches!(node.value, Value::Mapping(_)) {
            return Err(self.lines.error(start, KeyProblem::NoKeys));
        }
        let entry = Entry {
            key: start..start,
            end: node.span.end,
            lock: self.lock_of(root),
            content: Content::Section {
                column: self.lines.column(start),
            },
            ..Entry::default()
        };
        let document = self.outline.push(entry, self.lines)?;
        self.section(document, root, 0)
    }

    fn is_alias(&self, id: NodeId) -> bool {
        matches!(self.tree.nodes[id].value, Value::Alias(_))
    }

    fn lock_of(&self, id: NodeId) -> Option<Lock> {
        let node = self.tree.resolve(id);
        match &node.value {
            _ if node.has_anchor => Some(Lock::Anchor),
            Value::Mapping(pairs) if pairs.iter().any(|pair| pair.after_colon.is_none()) => Some(Lock::Inline),
            _ => None,
        }
    }

    fn section(&mut self, parent: EntryId, mapping: NodeId, depth: usize) -> Result<(), KeyError> {
        let inherits_all = self.is_alias(mapping) || self.outline.entries[parent].is_inherited;
        for Member { pair, is_merged } in self.members(mapping, depth)? {
            let mut entry = self.entry(parent, pair, inherits_all || is_merged);
            let value = self.tree.resolve(pair.value);
            match &value.value {
                Value::Mapping(pairs) if !pairs.is_empty() => {
                    let first_key = self.tree.nodes[pairs[0].key].span.start;
                    entry.content = Content::Section {
                        column: self.lines.column(first_key),
                    };
                    let section = self.outline.push(entry, self.lines)?;
                    self.section(section, pair.value, depth + 1)?;
                }
                _ => {
                    let mut values = Vec::new();
                    self.flatten(pair.value, String::new(), depth, &mut values)?;
                    entry.origins = values.iter().map(|it| it.origin).collect();
                    entry.content = Content::Values(values.into_iter().map(|it| (it.path, it.text)).collect());
                    self.passed = self.passed.max(entry.end);
                    self.outline.push(entry, self.lines)?;
                }
            }
        }
        Ok(())
    }

    /// Returns an entry without its content.
    fn entry(&self, parent: EntryId, pair: Pair, is_inherited: bool) -> Entry {
        let section = &self.outline.entries[parent];
        let key = self.tree.nodes[pair.key].span.clone();
        let value = self.value_span(pair);
        let own_lock = if is_inherited {
            Some(Lock::Anchor)
        } else {
            self.lock_of(pair.value)
        };
        Entry {
            parent: Some(parent),
            name: joined(&section.name, self.name_of(pair)),
            comment: match pair.after_colon {
                Some(_) => self.lines.comment_above(key.start, self.passed, &['#']),
                None => 0..0,
            },
            end: self.tree.nodes[pair.value].span.end,
            has_own_lines: pair.after_colon.is_some() && !self.is_alias(pair.value),
            is_inherited,
            missing_separator: if value.is_empty() { " " } else { "" },
            lock: section.lock.or(own_lock),
            key,
            value,
            ..Entry::default()
        }
    }

    /// A value that begins below its key includes its indentation, so that all its lines stay aligned.
    fn value_span(&self, pair: Pair) -> Range<usize> {
        let span = self.tree.resolve(pair.value).span.clone();
        let line_start = self.lines.start(span.start);
        match pair.after_colon {
            Some(colon) if line_start > colon => line_start..span.end,
            _ => span,
        }
    }

    fn name_of(&self, pair: Pair) -> &'a str {
        let key = self.tree.resolve(pair.key);
        match &key.value {
            Value::Scalar(name) if !name.is_empty() => name,
            _ => self.lines.get(&key.span),
        }
    }

    /// Returns the pairs of a mapping. Its own keys beat merged ones, and an earlier merge beats a later one.
    fn members(&mut self, mapping: NodeId, depth: usize) -> Result<Vec<Member>, KeyError> {
        let node = self.tree.resolve(mapping);
        self.outline
            .reserve(node.span.len(), depth, node.span.start, self.lines)?;
        let Value::Mapping(pairs) = &node.value else {
            return Ok(Vec::new());
        };
        let is_merge = |pair: &Pair| self.lines.get(&self.tree.nodes[pair.key].span) == "<<";
        let (merges, own): (Vec<Pair>, Vec<Pair>) = pairs.iter().copied().partition(is_merge);
        let mut names: HashSet<_> = own.iter().map(|pair| self.name_of(*pair)).collect();
        let mut members: Vec<_> = own.into_iter().map(|pair| Member { pair, is_merged: false }).collect();
        for merge in merges {
            let mappings = match &self.tree.resolve(merge.value).value {
                Value::List(mappings) => mappings.clone(),
                _ => vec![merge.value],
            };
            for mapping in mappings {
                let offered = self.members(mapping, depth + 1)?.into_iter();
                let new = offered.filter(|it| names.insert(self.name_of(it.pair)));
                members.extend(new.map(|it| Member { is_merged: true, ..it }));
            }
        }
        Ok(members)
    }

    /// Collects the scalars inside a value, each with its path.
    fn flatten(&mut self, id: NodeId, path: String, depth: usize, values: &mut Vec<Leaf>) -> Result<(), KeyError> {
        let node = self.tree.resolve(id);
        self.outline
            .reserve(path.len() + node.span.len(), depth, node.span.start, self.lines)?;
        let leaf = |path, text: &str| Leaf {
            path,
            text: text.to_owned(),
            origin: node.span.start,
        };
        match &node.value {
            Value::Scalar(text) => values.push(leaf(path, text)),
            Value::List(items) if !items.is_empty() => {
                for (index, item) in items.iter().enumerate() {
                    self.flatten(*item, format!("{path}[{index}]"), depth + 1, values)?;
                }
            }
            Value::Mapping(pairs) if !pairs.is_empty() => {
                for Member { pair, .. } in self.members(id, depth)? {
                    let path = joined(&path, self.name_of(pair));
                    self.flatten(pair.value, path, depth + 1, values)?;
                }
            }
            _ => values.push(leaf(path, "")),
        }
        Ok(())
    }
}
