//! Finds the writes with an unknown outcome that may have happened right before a read or a successful edit.
//!
//! All results are minimal: each write sets at least one field, or creates or removes the instance, such that the next call can
//! see it. An instance has two fields, so a prelude has at most one registration and two edits.

use super::object::{Object, Write};
use super::sights::{Sight, Sights};
use crate::{Edit, Value};

/// Indexes of writes with an unknown outcome, in the order in which they are applied.
pub(super) type Prelude = Vec<usize>;

/// The unused writes with an unknown outcome for one key, at one point of the search.
pub(super) struct Open<'a> {
    sights: &'a Sights,
    key: usize,
    sets: Vec<(usize, Value)>,
    edits: Vec<(usize, Edit)>,
    /// One is enough, because all deregistrations have the same effect.
    clear: Option<usize>,
}

impl<'a> Open<'a> {
    pub(super) fn new(object: &Object, sights: &'a Sights, key: usize, open: impl Iterator<Item = usize>) -> Self {
        let mut this = Self {
            sights,
            key,
            sets: Vec::new(),
            edits: Vec::new(),
            clear: None,
        };
        for number in open {
            let maybe = &object.maybe[number];
            match maybe.write {
                Write::Set(value) => this.sets.push((number, value)),
                Write::Edit(edit) => this.edits.push((number, edit)),
                Write::Clear => this.clear = this.clear.or(Some(number)),
            }
        }
        this
    }

    /// Finds the preludes that change `state` into what a read saw. The two values must differ.
    pub(super) fn leading_to(&self, state: Option<Value>, seen: Option<Value>) -> Vec<Prelude> {
        let Some(seen) = seen else {
            return self.clear.map(|clear| vec![clear]).into_iter().collect();
        };
        let mut preludes = Vec::new();
        // registrations of the same value are interchangeable
        if let Some((set, _)) = self.sets.iter().find(|(_, value)| *value == seen) {
            preludes.push(vec![*set]);
        }
        if let Some(state) = state {
            self.edited(state, seen, &[], &mut preludes);
        }
        for (set, value) in self.sets.iter().filter(|(_, value)| *value != seen) {
            self.edited(*value, seen, &[*set], &mut preludes);
        }
        preludes
    }

    /// Finds one or two edits that change `from` into `seen`.
    fn edited(&self, from: Value, seen: Value, before: &[usize], preludes: &mut Vec<Prelude>) {
        // a read sees all fields that the last edit sets
        let last = self.edits.iter().filter(|(_, edit)| edit.apply(seen) == seen);
        for (last, last_edit) in last {
            if last_edit.apply(from) == seen {
                preludes.push([before, &[*last]].concat());
                continue;
            }
            for (first, first_edit) in self.edits.iter().filter(|(first, _)| first != last) {
                if last_edit.apply(first_edit.apply(from)) == seen {
                    preludes.push([before, &[*first, *last]].concat());
                }
            }
        }
    }

    /// Finds the preludes to a successful edit. The instance must exist, and keeps the fields that the edit does not set.
    pub(super) fn before_edit(&self, state: Option<Value>, edit: Edit) -> Vec<Prelude> {
        let weight_read = |weight: u32| self.sights.is_seen(self.key, Sight::Weight(weight));
        let tag_read = |tag: u64| self.sights.is_seen(self.key, Sight::Tag(tag));
        // only fields that the edit keeps and that some read returned matter
        let weight_shows = |weight: u32| edit.weight.is_none() && weight_read(weight);
        let tag_shows = |tag: u64| edit.tag.is_none() && tag_read(tag);
        let shows = |value: Value| weight_shows(value.weight) || tag_shows(value.tag);
        let edit_shows = |it: &Edit| it.weight.is_some_and(weight_shows) || it.tag.is_some_and(tag_shows);
        let mut preludes = Vec::new();
        if state.is_some() {
            preludes.push(Vec::new());
            let edits = self.edits.iter().filter(|(_, it)| edit_shows(it));
            preludes.extend(edits.map(|(number, _)| vec![*number]));
        }
        let sets = self.sets.iter().filter(|(_, value)| shows(*value));
        preludes.extend(sets.map(|(set, _)| vec![*set]));
        if state.is_none() {
            // Any registration makes the instance exist. One of which no read returned a field has no other use. Without such a
            // one, all are tried, because a later read may need any of them.
            let unread = |value: Value| !weight_read(value.weight) && !tag_read(value.tag);
            let spare = self.sets.iter().find(|(_, value)| unread(*value));
            let sets = spare.map_or(self.sets.as_slice(), std::slice::from_ref);
            for (set, value) in sets {
                if !shows(*value) {
                    preludes.push(vec![*set]);
                }
                let edits = self.edits.iter().filter(|(_, it)| edit_shows(it));
                preludes.extend(edits.map(|(number, _)| vec![*set, *number]));
            }
        }
        preludes
    }
}
