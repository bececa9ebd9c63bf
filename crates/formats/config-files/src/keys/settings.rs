//! What a content sets, without its layout and its comments.

use super::error::Side;
use super::listing::{Key, KeyFormat, Listing};
use serde_json::Value;
use std::collections::{HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// A hash of the value for a hash of each key.
///
/// The items of a list can move and be edited. So beside the whole list, each value in it is a key, whatever its place.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Settings(HashMap<u64, u64>);

impl Settings {
    /// Reads YAML and properties as Spring does, JSON by its structure, and any other content by its lines.
    pub fn of(format: &str, content: &str) -> Self {
        let mut settings = Self::default();
        if let Some(listing) = KeyFormat::named(format).and_then(|it| Listing::read(it, content, Side::Source).ok()) {
            listing.keys.iter().for_each(|key| settings.add_key(key));
        } else if let Ok(value @ (Value::Array(_) | Value::Object(_))) = serde_json::from_str(content) {
            settings.add_json(0, &value);
        } else {
            settings.add_lines(content);
        }
        settings
    }

    fn add(&mut self, key: impl Hash, value: impl Hash) {
        self.0.insert(hash(key), hash(value));
    }

    /// Counts how often a list has this value.
    fn add_item(&mut self, list: impl Hash, value: impl Hash) {
        *self.0.entry(hash(("item", list, value))).or_default() += 1;
    }

    fn add_key(&mut self, key: &Key) {
        self.add(&key.path, &key.values);
        for (suffix, value) in &key.values {
            match suffix.split_once(']') {
                Some((_, field)) => self.add_item((&key.path, field), value),
                // Spring also takes a list that is written with commas.
                None if value.contains(',') => value.split(',').for_each(|it| self.add_item(&key.path, it.trim())),
                None => {}
            }
        }
    }

    fn add_json(&mut self, path: u64, value: &Value) {
        match value {
            Value::Object(fields) => fields
                .iter()
                .for_each(|(name, it)| self.add_json(hash((path, name)), it)),
            Value::Array(_) => {
                self.add(path, value);
                self.add_json_items(path, value);
            }
            _ => self.add(path, value),
        }
    }

    fn add_json_items(&mut self, path: u64, value: &Value) {
        match value {
            Value::Object(fields) => fields
                .iter()
                .for_each(|(name, it)| self.add_json_items(hash((path, name)), it)),
            Value::Array(items) => items.iter().for_each(|it| self.add_json_items(path, it)),
            _ => self.add_item(path, value),
        }
    }

    /// A line is named by what stands before its separator. Further lines with the same name are the items of a list.
    fn add_lines(&mut self, content: &str) {
        let mut names = HashSet::new();
        for line in content.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let (name, value) = line.split_once(['=', ':', '>']).unwrap_or(("", line));
            match names.insert(name.trim()) {
                true => self.add(name.trim(), value.trim()),
                false => self.add_item(name.trim(), value.trim()),
            }
        }
    }

    /// Returns the keys that have different values in both, or that only one has.
    pub fn differences<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = u64> + 'a {
        let only_there = other.0.keys().filter(|key| !self.0.contains_key(key));
        let own = self.0.keys().filter(|key| !self.agrees(other, **key));
        own.chain(only_there).copied()
    }

    /// Whether both have the same value for one of the [`Settings::differences`], or both lack it.
    pub fn agrees(&self, other: &Self, key: u64) -> bool {
        self.0.get(&key) == other.0.get(&key)
    }
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_in_a_list_is_found_after_its_item_was_edited_and_moved() {
        for (format, bad, good, edited) in [
            (
                "yaml",
                "r: [{u: bad, t: 5}]",
                "r: [{u: ok, t: 5}]",
                "r: [{u: new}, {u: bad, t: 9}]",
            ),
            ("properties", "hosts=a,bad", "hosts=a,ok", "hosts=new,a,bad"),
            (
                "json",
                r#"[{"u":0,"t":5}]"#,
                r#"[{"u":1,"t":5}]"#,
                r#"[{"u":2},{"u":0,"t":9}]"#,
            ),
            ("text", "a\nbad", "a\nok", "a\nnew\nbad"),
        ] {
            let [bad, good, edited] = [bad, good, edited].map(|it| Settings::of(format, it));
            let is_kept = |key| edited.agrees(&bad, key) && edited.0.contains_key(&key);
            assert!(bad.differences(&good).any(is_kept), "{format}");
        }
    }

    #[test]
    fn the_removal_of_an_item_does_not_look_like_the_undo_of_an_added_one() {
        for format in ["yaml", "json"] {
            let lists = [r#"{"r": [1, 2]}"#, r#"{"r": [1, 2, 3]}"#, r#"{"r": [2, 3]}"#];
            let [before, added, removed] = lists.map(|it| Settings::of(format, it));
            assert!(
                !before.differences(&added).any(|key| removed.agrees(&before, key)),
                "{format}"
            );
        }
    }

    #[test]
    fn only_keys_and_values_make_a_difference() {
        for (format, one, other, count) in [
            ("yaml", "a:\n  x: 1\nb:\n  x: 2", "# c\r\nb.x: 2\r\na.x: 1\r\n", 0),
            ("yaml", "a:\n  x: 1\nb:\n  x: 2", "b:\n  x: 1\nc: 3", 3),
            ("properties", "a=1\nb=2", "b = 2\na=3", 1),
            ("json", "{\n\"a\": 1\n}", "{\n\"a\": 1,\n\"b\": 2\n}", 1),
            ("xml", "<a>1</a>\n<b>2</b>", "<c>0</c>\n<a>1</a>\n<b>3</b>", 2),
            ("text", "on", "off", 1),
            ("text", "on\n", "on\r\n\r\n", 0),
        ] {
            let (first, second) = (Settings::of(format, one), Settings::of(format, other));
            assert_eq!(first.differences(&second).count(), count, "{other}");
        }
    }
}
