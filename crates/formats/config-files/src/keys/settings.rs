//! What a content sets, without its layout and its comments.

use super::error::Side;
use super::listing::{Key, KeyFormat, Listing};
use serde_json::Value;
use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};

/// A hash of the value for a hash of each key. Each item of a list is a key too, so that two changes of one list can be told apart.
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

    fn add_key(&mut self, key: &Key) {
        self.add(&key.path, &key.values);
        let mut items = BTreeMap::<&str, Vec<_>>::new();
        for (suffix, value) in &key.values {
            match suffix.split_once(']') {
                Some((index, rest)) => items.entry(index).or_default().push((rest, value)),
                // Spring also takes a list that is written with commas.
                None if value.contains(',') => value.split(',').for_each(|it| self.add((&key.path, it.trim()), ())),
                None => {}
            }
        }
        items.values().for_each(|item| self.add((&key.path, item), ()));
    }

    fn add_json(&mut self, path: u64, value: &Value) {
        match value {
            Value::Object(fields) => fields
                .iter()
                .for_each(|(name, it)| self.add_json(hash((path, name)), it)),
            _ => self.add(path, value),
        }
        let items = value.as_array().into_iter().flatten();
        items.for_each(|item| self.add((path, item), ()));
    }

    /// A line is named by what stands before its separator. Further lines with the same name are the items of a list.
    fn add_lines(&mut self, content: &str) {
        let mut counts = HashMap::<&str, usize>::new();
        for line in content.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let (name, value) = line.split_once(['=', ':', '>']).unwrap_or(("", line));
            let count = counts.entry(name.trim()).or_default();
            self.add((name.trim(), *count), value.trim());
            if *count > 0 {
                self.add(line, ());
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
    fn a_list_with_a_further_item_resembles_the_list_without_the_item_of_another_edit() {
        for (format, start, item, end) in [
            ("yaml", "routes:\n- id: a\n  uri: u\n", "- id: §\n  uri: u\n", ""),
            ("properties", "hosts=a,b", ",§", ""),
            (
                "json",
                r#"[{"resource":"a","count":1}"#,
                r#",{"resource":"§","count":1}"#,
                "]",
            ),
            ("text", "a\n", "§\n", ""),
        ] {
            let with = |name| Settings::of(format, &[start, &item.replace('§', name), end].concat());
            let (own, base) = (with("x"), Settings::of(format, &[start, end].concat()));
            assert!(
                own.differences(&base).count() < own.differences(&with("y")).count(),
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
