//! Random keys are removed from a text and added back. The text must then have its original properties, unless muster has refused.
//!
//! `KEY_SAMPLES` names a folder with zip exports or SQL dumps, whose contents replace the generated texts.

use muster_config_files::KeyFormat::{self, Properties, Yaml};
use muster_config_files::{KeyAction, KeyComparison, KeyError, KeyState, Limits, format_of, read};
use std::collections::BTreeSet;

pub(crate) struct Random(pub(crate) u64);

impl Random {
    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33) as usize % end
    }

    pub(crate) fn pick<'a>(&mut self, texts: &[&'a str]) -> &'a str {
        texts[self.below(texts.len())]
    }
}

#[rustfmt::skip]
pub(crate) const YAML_VALUES: &[&str] = &[
    " 1", " '1'", " 010", " 8", " yes", " true", "", " ~", " []", " a b # note", " a\n  b", " \"a\\nb\"", " \"a\\nb\\n\"", " 'it''s'", " 中文",
    " ${A:b}", " http://a:80/#b", " [a, b]", "\n- a\n- b", "\n  - a\n  # note\n  - id: 1\n    to: [x,\n      y]", " |\n  a\n  b", " |-\n  a\n  b",
    " >-\n  a\n  b", " >\n  a\n\n  b", " >-\n\n  a\n   # b\n  c", " \"\\na\\n # b\\nc\"", " |2-\n   a", " ' a'", " !!str 010", " 1.50", " 1.5",
];
pub(crate) const PROPERTY_VALUES: &[&str] = &[
    "=1",
    " = 1",
    ":1",
    " 1",
    "=1 ",
    "",
    "=",
    "==1",
    "=a\\\n  b",
    "=ab",
    "=\\u0061b",
    "=a\\\n  #b",
    "=a#b",
    "=c:\\\\",
    "=a\\nb",
    "=\\ 1",
];

fn yaml_section(random: &mut Random, column: usize, step: usize, text: &mut String) {
    let indent = " ".repeat(column);
    for number in 0..=random.below(5) {
        let comment = random.pick(&["", "", "", "\n", "# note\n", "# one\n# two\n"]);
        let key = random.pick(&["k§", "max-size§", "a.b§", "'q §'", "\"[/p.§]\"", "40§", "password§"]);
        let has_entries = column < 3 * step && random.below(3) == 0;
        let value = if has_entries { "" } else { random.pick(YAML_VALUES) };
        for line in format!("{comment}{}:{value}", key.replace('§', &number.to_string())).lines() {
            text.extend([&indent, line, "\n"]);
        }
        if has_entries {
            yaml_section(random, column + step, step, text);
        }
    }
}

fn properties(random: &mut Random, text: &mut String) {
    for number in 0..=random.below(12) {
        let comment = random.pick(&["", "", "\n", "# note\\\n", "! note\n", "# title\n#---\n# more\n"]);
        let key = random.pick(&["k§", "  a.maxSize§", "a\\:b§", "l§[0]=x\nl§[1]", "twice", "m[a.§]"]);
        text.extend([
            comment,
            &key.replace('§', &number.to_string()),
            random.pick(PROPERTY_VALUES),
            "\n",
        ]);
    }
}

fn generated(random: &mut Random) -> (KeyFormat, String) {
    let format = [Yaml, Yaml, Properties][random.below(3)];
    let step = 2 + random.below(3);
    let mut text = "name: shop\n".to_owned();
    for document in 0..=random.below(3) {
        if document > 0 {
            let separator = if format == Yaml { "---" } else { "#---" };
            text += &format!("{separator}\nspring.config.activate.on-profile: p{document}\n");
        }
        match format {
            Yaml => yaml_section(random, 0, step, &mut text),
            Properties => properties(random, &mut text),
        }
    }
    if random.below(4) == 0 {
        text.pop();
    }
    (format, text.replace('\n', random.pick(&["\n", "\r\n"])))
}

fn originals(random: &mut Random) -> Vec<(KeyFormat, String)> {
    let Some(folder) = std::env::var_os("KEY_SAMPLES") else {
        return (0..500).map(|_| generated(random)).collect();
    };
    let paths: BTreeSet<_> = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    let exports = paths
        .iter()
        .filter(|path| path.extension().is_some_and(|it| it == "zip" || it == "sql"));
    let items = exports.flat_map(|path| read(&std::fs::read(path).unwrap(), Limits::LOCAL).unwrap().items);
    items
        .filter_map(|item| Some((KeyFormat::named(format_of(item.id.as_str()))?, item.draft.content)))
        .collect()
}

pub(crate) struct RoundTrip {
    pub(crate) format: KeyFormat,
    pub(crate) original: String,
    pub(crate) reduced: String,
    pub(crate) restored: String,
}

/// Returns `None` if the text has no key to remove.
fn round_trip(format: KeyFormat, original: &str, random: &mut Random) -> Result<Option<RoundTrip>, KeyError> {
    let with_itself = KeyComparison::new(format, original, Some(original))?;
    // Without these keys, a document would be another one, or none.
    let names = with_itself.rows().iter().map(|row| &*row.name);
    let names: Vec<_> = names
        .filter(|name| *name != "name" && !name.ends_with("on-profile"))
        .collect();
    if names.is_empty() {
        return Ok(None);
    }
    let chosen: BTreeSet<_> = (0..=random.below(3)).map(|_| random.pick(&names)).collect();
    let reduced = with_itself
        .apply(|row| {
            if chosen.contains(&*row.name) {
                KeyAction::Remove
            } else {
                KeyAction::Keep
            }
        })?
        .unwrap();
    assert_eq!(
        differences(format, original, &reduced),
        Vec::from_iter(chosen),
        "{original}"
    );
    let restored = with_all_keys(format, original, &reduced)?;
    Ok(Some(RoundTrip {
        format,
        original: original.to_owned(),
        reduced,
        restored,
    }))
}

fn with_all_keys(format: KeyFormat, source: &str, target: &str) -> Result<String, KeyError> {
    let result = KeyComparison::new(format, source, Some(target))?.apply(|row| match row.state {
        KeyState::Missing | KeyState::Differs => KeyAction::Copy,
        KeyState::Extra | KeyState::Spelling | KeyState::Equal => KeyAction::Keep,
    })?;
    Ok(result.unwrap_or(target.to_owned()))
}

pub(crate) fn differences(format: KeyFormat, source: &str, target: &str) -> Vec<String> {
    let comparison = KeyComparison::new(format, source, Some(target)).unwrap();
    let different = comparison.rows().iter().filter(|row| row.state != KeyState::Equal);
    let mut names: Vec<_> = different.map(|row| row.name.clone()).collect();
    names.sort();
    names
}

/// Returns those that were not refused, which must be more than 98 %.
pub(crate) fn round_trips(count: usize) -> Vec<RoundTrip> {
    let mut random = Random(1);
    let (mut done, mut refusals) = (Vec::new(), Vec::new());
    for (format, original) in originals(&mut random).iter().cycle().take(count) {
        match round_trip(*format, original, &mut random) {
            Ok(trip) => done.extend(trip),
            Err(error) => refusals.push(error.to_string()),
        }
    }
    eprintln!("{} done, {} refused: {refusals:#?}", done.len(), refusals.len());
    assert!(refusals.len() * 50 < done.len() + refusals.len());
    done
}

#[test]
fn removed_keys_come_back_and_every_other_line_stays() {
    for RoundTrip {
        format,
        original,
        reduced,
        restored,
    } in round_trips(150)
    {
        assert_eq!(differences(format, &original, &restored), [""; 0], "{original}");
        let mut lines = restored.lines();
        assert!(
            reduced
                .trim_end_matches(['\r', '\n'])
                .lines()
                .all(|kept| lines.any(|line| line == kept)),
            "{reduced:?}\n{restored:?}"
        );
    }
}

/// Two texts with a few random edits each, which give them anchors, braces and syntax errors.
pub(crate) fn damaged_pair(random: &mut Random) -> (KeyFormat, [String; 2]) {
    const PIECES: &[&str] = &[
        "\n",
        " ",
        "&x ",
        "*x",
        "\n<<: *x\n",
        "{a: 1}",
        "? ",
        ": ",
        "- ",
        "#",
        "\\",
        "[",
        ".",
        "中",
        "|+\n",
        "\n---\n",
        "''",
    ];
    let (format, text) = generated(random);
    let pair = [(); 2].map(|()| {
        let mut text: Vec<_> = text.chars().collect();
        for _ in 0..random.below(3) {
            let at = random.below(text.len());
            text.splice(at..text.len().min(at + random.below(4)), random.pick(PIECES).chars());
        }
        String::from_iter(text)
    });
    (format, pair)
}

#[test]
fn odd_texts_get_all_keys_of_the_source_or_are_refused() {
    let mut random = Random(2);
    let mut accepted = 0;
    for _ in 0..300 {
        let (format, [source, target]) = damaged_pair(&mut random);
        if let Ok(result) = with_all_keys(format, &source, &target) {
            accepted += 1;
            let after = KeyComparison::new(format, &source, Some(&result)).unwrap();
            let lacks = after
                .rows()
                .iter()
                .any(|row| matches!(row.state, KeyState::Missing | KeyState::Differs));
            assert!(!lacks, "{source:?}\n{target:?}");
        }
    }
    assert!(accepted >= 100, "{accepted}");
}

#[test]
fn a_new_file_can_leave_out_its_passwords() {
    let is_password = |name: &str| name.trim_end_matches(char::is_numeric).ends_with("password");
    for (format, original) in originals(&mut Random(3)).iter().take(100) {
        let Ok(comparison) = KeyComparison::new(*format, original, None) else {
            continue;
        };
        let created = comparison.apply(|row| {
            if is_password(&row.name) {
                KeyAction::Keep
            } else {
                KeyAction::Copy
            }
        });
        let left = differences(*format, original, &created.expect(original).unwrap_or_default());
        assert!(left.iter().all(|name| is_password(name)), "{original}");
        assert_eq!(
            left.len(),
            comparison.rows().iter().filter(|row| is_password(&row.name)).count()
        );
    }
}
