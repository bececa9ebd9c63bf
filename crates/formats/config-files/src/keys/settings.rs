//! What a content sets, without its layout and its comments.

use super::error::Side;
use super::listing::{Key, KeyFormat, Listing};
use serde_json::Value;
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

/// A hash of the value for a hash of each key.
///
/// The items of a list can move. So each of their values is a key twice: with its place, and without it.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Settings(HashMap<u64, u64>);

impl Settings {
    /// Reads YAML and properties as Spring does, JSON by its structure, and any other content by its lines.
    pub fn of(format: &str, content: &str) -> Self {
        let mut settings = Self::default();
        if let Some(listing) = KeyFormat::named(format).and_then(|it| Listing::read(it, content, Side::Source).ok()) {
            listing.keys.iter().for_each(|key| settings.add_key(key));
        } else if let Ok(value @ (Value::Array(_) | Value::Object(_))) = serde_json::from_str(content) {
            settings.add_json([0; 2], &value);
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
        for (suffix, value) in &key.values {
            self.add((&key.path, suffix), value);
            match suffix.split_once(']') {
                Some((_, field)) => self.add_item((&key.path, field), value),
                // Spring also takes a list that is written with commas.
                None if value.contains(',') => value.split(',').for_each(|it| self.add_item(&key.path, it.trim())),
                None => {}
            }
        }
    }

    /// `paths` stand for the way to `value`, with the places in lists and without them.
    fn add_json(&mut self, paths @ [placed, unplaced]: [u64; 2], value: &Value) {
        match value {
            Value::Object(fields) => {
                for (name, field) in fields {
                    self.add_json(paths.map(|path| hash((path, name))), field);
                }
            }
            Value::Array(items) => {
                for (place, item) in items.iter().enumerate() {
                    self.add_json([hash((placed, place)), unplaced], item);
                }
            }
            _ if placed == unplaced => self.add(placed, value),
            _ => {
                self.add(placed, value);
                self.add_item(unplaced, value);
            }
        }
    }

    /// A line is named by what stands before its separator. Further lines with the same name are the items of a list.
    fn add_lines(&mut self, content: &str) {
        let mut counts = HashMap::<&str, usize>::new();
        for line in content.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let (name, value) = line.split_once(['=', ':', '>']).unwrap_or(("", line));
            let count = counts.entry(name.trim()).or_default();
            self.add((name.trim(), *count), value.trim());
            if *count > 0 {
                self.add_item(name.trim(), value.trim());
            }
            *count += 1;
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
