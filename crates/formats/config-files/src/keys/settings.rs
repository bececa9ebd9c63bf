//! What a content sets, without its layout and its comments.

use super::error::Side;
use super::listing::{KeyFormat, Listing};
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

/// A hash of the value for a hash of each key.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Settings(HashMap<u64, u64>);

impl Settings {
    /// Reads YAML and properties as Spring does, and any other content by its lines.
    pub fn of(format: &str, content: &str) -> Self {
        match KeyFormat::named(format).and_then(|format| Listing::read(format, content, Side::Source).ok()) {
            Some(listing) => Self(
                listing
                    .keys
                    .iter()
                    .map(|key| (hash(&key.path), hash(&key.values)))
                    .collect(),
            ),
            None => Self::of_lines(content),
        }
    }

    /// A line is named by what stands before its separator, and by the number of earlier lines with that name.
    fn of_lines(content: &str) -> Self {
        let mut counts = HashMap::<&str, usize>::new();
        let setting = |line| {
            let (name, value) = str::split_once(line, ['=', ':', '>']).unwrap_or(("", line));
            let count = counts.entry(name.trim()).or_default();
            *count += 1;
            (hash(&(name.trim(), count)), hash(&value.trim().trim_suffix(',')))
        };
        let lines = content.lines().filter(|line| !line.trim().is_empty());
        Self(lines.map(setting).collect())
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

fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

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
