//! Tracks which values must still be read, and which writes can still produce them.
//!
//! If an unexplained read must see a field that no remaining write sets to this value, the field must not be
//! overwritten. This rule keeps the search short: otherwise a wrong order of two writes shows only tens of calls later.

use super::object::{Act, Object, Write};
use crate::Value;
use std::collections::HashMap;

/// One property of an instance that a read can see.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Sight {
    Absent,
    Weight(u32),
    Tag(u64),
}

/// Counts the remaining reads and writes for each property. Ignores properties that no read returned.
#[derive(Debug)]
pub(super) struct Sights {
    numbers: HashMap<(usize, Sight), usize>,
    /// Unexplained reads that return the property.
    wanted: Vec<u32>,
    /// Unexplained writes, with known and unknown outcomes, that produce the property.
    makers: Vec<u32>,
}

fn of(value: Option<Value>) -> impl Iterator<Item = Sight> {
    let both = value.map(|value| [Sight::Weight(value.weight), Sight::Tag(value.tag)]);
    let absent = value.is_none().then_some(Sight::Absent);
    both.into_iter().flatten().chain(absent)
}

fn made_by(write: Write) -> impl Iterator<Item = Sight> {
    let (weight, tag) = match write {
        Write::Set(value) => (Some(value.weight), Some(value.tag)),
        Write::Edit(edit) => (edit.weight, edit.tag),
        Write::Clear => (None, None),
    };
    let absent = (write == Write::Clear).then_some(Sight::Absent);
    weight
        .map(Sight::Weight)
        .into_iter()
        .chain(tag.map(Sight::Tag))
        .chain(absent)
}

impl Sights {
    pub(super) fn of(object: &Object) -> Self {
        let mut sights = Self {
            numbers: HashMap::new(),
            wanted: Vec::new(),
            makers: Vec::new(),
        };
        for sure in &object.sure {
            let Act::Read(seen) = &sure.act else { continue };
            for (key, value) in seen.iter().enumerate() {
                for sight in of(*value) {
                    let new = sights.numbers.len();
                    sights.numbers.entry((key, sight)).or_insert(new);
                }
            }
        }
        sights.wanted = vec![0; sights.numbers.len()];
        sights.makers = vec![0; sights.numbers.len()];
        for sure in &object.sure {
            sights.put_back(&sure.act);
        }
        for maybe in &object.maybe {
            sights.unmade(maybe.key, maybe.write);
        }
        sights
    }

    fn number(&self, key: usize, sight: Sight) -> Option<usize> {
        self.numbers.get(&(key, sight)).copied()
    }

    /// Whether any read returned the property, explained or not.
    pub(super) fn is_seen(&self, key: usize, sight: Sight) -> bool {
        self.numbers.contains_key(&(key, sight))
    }

    /// Marks a call as explained.
    pub(super) fn take_out(&mut self, act: &Act) {
        match act {
            Act::Read(seen) => self.count_read(seen, |wanted| *wanted -= 1),
            Act::Write { key, write } => self.made(*key, *write),
        }
    }

    /// Marks a call as unexplained again.
    pub(super) fn put_back(&mut self, act: &Act) {
        match act {
            Act::Read(seen) => self.count_read(seen, |wanted| *wanted += 1),
            Act::Write { key, write } => self.unmade(*key, *write),
        }
    }

    fn count_read(&mut self, seen: &[Option<Value>], mut count: impl FnMut(&mut u32)) {
        for (key, value) in seen.iter().enumerate() {
            for sight in of(*value) {
                if let Some(number) = self.number(key, sight) {
                    count(&mut self.wanted[number]);
                }
            }
        }
    }

    pub(super) fn made(&mut self, key: usize, write: Write) {
        for sight in made_by(write) {
            if let Some(number) = self.number(key, sight) {
                self.makers[number] -= 1;
            }
        }
    }

    pub(super) fn unmade(&mut self, key: usize, write: Write) {
        for sight in made_by(write) {
            if let Some(number) = self.number(key, sight) {
                self.makers[number] += 1;
            }
        }
    }

    /// Returns a property that is lost by the change, but that a remaining read needs and no remaining write can produce.
    pub(super) fn lost(&self, key: usize, from: Option<Value>, to: Option<Value>) -> Option<Sight> {
        let stays = |sight: &Sight| of(to).any(|other| other == *sight);
        of(from).filter(|sight| !stays(sight)).find(|sight| {
            let number = self.number(key, *sight);
            number.is_some_and(|number| self.wanted[number] > 0 && self.makers[number] == 0)
        })
    }
}

impl Sight {
    pub(super) fn is_of(self, value: Option<Value>) -> bool {
        of(value).any(|sight| sight == self)
    }
}
