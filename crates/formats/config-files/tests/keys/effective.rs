//! Keys that need no rule change no value that an application of the target has had, and bring no value that the target has replaced.
//!
//! The texts are random, with few names, so that these meet across documents, spellings, lists, aliases and placeholders.

use crate::round_trips::Random;
use crate::spring::printed_by;
use muster_config_files::KeyFormat::{self, Properties, Yaml};
use muster_config_files::{KeyAction, KeyComparison, KeyRules, KeyState, Secrets, Side};

const PROFILES: &[&str] = &[
    "",
    "prod",
    "prod",
    "test",
    "test",
    "eu",
    "!prod",
    "prod & eu",
    "test | eu",
    "test,prod",
];
/// A placeholder names only keys of an earlier row, so there are no cycles.
const NAMES: &[&[&str]] = &[
    &["zone"],
    &["db.max-size", "db.maxSize", "db.max_size"],
    &["db.max-size", "db.maxSize"],
    &["db.url"],
    &["hosts"],
    &["mq.url"],
    &["flag"],
];
const PLACEHOLDERS: &[&str] = &[
    "${zone}",
    "${zone:x}",
    "${db.max-size:x}",
    "${db.maxSize:x}",
    "${none:${zone:x}}",
    "${db.${none:max-size}:x}",
    "${db.${part}:x}",
];

/// Writes one side. Each value is unique, such as `test7x`.
struct Writer<'a> {
    random: &'a mut Random,
    format: KeyFormat,
    side: &'a str,
    values: usize,
    text: String,
}

impl Writer<'_> {
    fn value(&mut self) -> String {
        self.values += 1;
        format!("{}{}x", self.side, self.values)
    }

    fn document(&mut self, profile: &str) {
        let is_yaml = self.format == Yaml;
        if !self.text.is_empty() {
            self.text += if is_yaml { "---\n" } else { "#---\n" };
        }
        let quote = if is_yaml { "'" } else { "" };
        self.text += &match profile {
            "" => format!(
                "name: shop\npart: max-size\n{}",
                self.random.pick(&[
                    "",
                    "",
                    "",
                    "spring.profiles.include: eu\n",
                    "spring.profiles.group.prod: test\n"
                ])
            ),
            _ => format!("spring.config.activate.on-profile: {quote}{profile}{quote}\n"),
        };
        let (mut previous, mut has_anchor) = ("", false);
        for (row, spellings) in NAMES.iter().enumerate() {
            let name = self.random.pick(spellings);
            if self.random.below(3) > 0 || name == previous {
                continue;
            }
            previous = name;
            let lines = match self.random.below(4) {
                1 if name == "hosts" && has_anchor => format!("{name}: [{}, *a]\n", self.value()),
                1.. if name == "hosts" => self.list(name),
                0 if row > 2 => format!("{name}: {}\n", self.random.pick(PLACEHOLDERS)),
                1 | 2 if has_anchor => format!("{name}: *a\n"),
                1 if is_yaml => format!("{name}: &a {}\n", self.value()),
                _ => format!("{name}: {}\n", self.value()),
            };
            has_anchor |= lines.contains('&');
            self.text += &lines;
        }
        if is_yaml && self.random.below(2) == 0 {
            let heir = self
                .random
                .pick(&["", "spare: *m\n", "spare:\n  <<: *m\n  own: 1\n", "spare: {url: x}\n"]);
            let lines = format!("main: &m\n  url: {}\n{heir}", self.value());
            self.text += &lines;
        }
    }

    fn list(&mut self, name: &str) -> String {
        let items: Vec<_> = (0..=self.random.below(3)).map(|_| self.value()).collect();
        match self.format {
            Yaml => format!("{name}:\n- {}\n", items.join("\n- ")),
            Properties => items
                .iter()
                .enumerate()
                .map(|(at, item)| format!("{name}[{at}]={item}\n"))
                .collect(),
        }
    }
}

struct Release {
    format: KeyFormat,
    source: String,
    before: String,
    after: String,
    /// The source's values of keys for which the target has its own.
    replaced: Vec<String>,
}

/// Returns `None` if muster refuses, or adds nothing.
fn release(random: &mut Random) -> Option<Release> {
    let format = [Yaml, Yaml, Properties][random.below(3)];
    let mut profiles = vec![""];
    profiles.extend((0..random.below(4)).map(|_| random.pick(PROFILES)));
    let [source, before] = ["test", "prod"].map(|side| {
        let [one, other] = [(); 2].map(|()| random.below(profiles.len()));
        profiles.swap(one, other);
        let mut writer = Writer {
            random,
            format,
            side,
            values: 0,
            text: String::new(),
        };
        profiles.iter().for_each(|profile| writer.document(profile));
        writer.text
    });
    let comparison = KeyComparison::new(format, &source, Some(&before)).expect(&source);
    let after = comparison
        .apply(|row| KeyRules::default().action("a", row).unwrap_or(KeyAction::Keep))
        .ok()??;
    let differing = comparison.rows().iter().filter(|row| row.state == KeyState::Differs);
    let values = differing.filter_map(|row| row.value(Side::Source, Secrets::Shown));
    let replaced = values
        .filter(|it| it.starts_with("test") && it.ends_with('x'))
        .map(str::to_owned)
        .collect();
    Some(Release {
        format,
        source,
        before,
        after,
        replaced,
    })
}

/// Refusing everything would keep the invariant too, so a third must be accepted.
fn releases(count: usize) -> Vec<Release> {
    let mut random = Random(4);
    let done: Vec<_> = (0..count).filter_map(|_| release(&mut random)).collect();
    assert!(done.len() * 3 > count, "{}", done.len());
    done
}

#[test]
fn a_value_that_the_target_has_replaced_arrives_under_no_other_name() {
    for Release {
        source,
        after,
        replaced,
        ..
    } in releases(200)
    {
        assert!(
            !replaced.iter().any(|value| after.contains(value)),
            "{source}\n=====\n{after}"
        );
    }
}

#[test]
#[ignore = "tools: needs Java and Maven"]
fn spring_keeps_all_values_of_the_target_in_both_ways_of_loading() {
    let releases = releases(400);
    let texts = releases
        .iter()
        .flat_map(|it| [(it.format, &*it.before), (it.format, &*it.after)]);
    for (release, read) in releases.iter().zip(printed_by("yaml/Effective.java", texts).chunks(2)) {
        assert!(read[0].contains("bootstrap bean name=[shop]") && read[0].contains("import prod bean name=[shop]"));
        let lost = &read[0] - &read[1];
        assert!(
            lost.is_empty(),
            "{lost:?}\n{}\n=====\n{}",
            release.before,
            release.after
        );
    }
}

#[test]
#[ignore = "tools: needs Java and Maven"]
fn only_with_bootstrap_does_the_document_of_test_override_that_of_production() {
    let text = "spring.config.activate.on-profile: prod\na: p\n---\nspring.config.activate.on-profile: test\na: t\n";
    let read = &printed_by("yaml/Effective.java", [(Yaml, text)].into_iter())[0];
    assert!(
        read.contains("bootstrap bean a=[t]") && read.contains("import prod bean a=[p]"),
        "{read:?}"
    );
}
