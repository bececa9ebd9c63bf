//! Spring Boot's own loaders read what the edits have written.

use crate::cases::{EDITS, brought};
use crate::round_trips::{PROPERTY_VALUES, YAML_VALUES, differences, round_trips};
use muster_config_files::KeyFormat::{self, Properties, Yaml};
use std::collections::BTreeSet;
use std::process::Command;

/// Returns the lines `profile:name=value` of each text.
fn read_by_spring<'a>(texts: impl Iterator<Item = (KeyFormat, &'a str)>) -> Vec<BTreeSet<String>> {
    printed_by("yaml/Keys.java", texts)
}

/// Returns the lines that a program of `tests/compat` prints for each text.
pub(crate) fn printed_by<'a>(
    program: &str,
    texts: impl Iterator<Item = (KeyFormat, &'a str)>,
) -> Vec<BTreeSet<String>> {
    let compat = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/compat");
    assert!(
        Command::new(format!("{compat}/install.sh"))
            .arg("yaml")
            .status()
            .unwrap()
            .success()
    );
    let texts: Vec<_> = texts.map(|(format, text)| format!("{format:?} {text}")).collect();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, texts.join("\0")).unwrap();
    let output = Command::new("java")
        .args([
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-cp",
            ".cache/yaml/lib/*",
            program,
        ])
        .arg(file.path())
        .current_dir(compat)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let printed = String::from_utf8(output.stdout).unwrap();
    let read: Vec<_> = printed
        .split_terminator('\0')
        .map(|it| it.lines().map(str::to_owned).collect())
        .collect();
    assert_eq!(read.len(), texts.len());
    read
}

#[test]
#[ignore = "tools: needs Java and Maven"]
fn spring_reads_the_original_properties_after_keys_were_removed_and_added_back() {
    let trips = round_trips(2_000);
    let texts = trips
        .iter()
        .flat_map(|it| [&it.original, &it.reduced, &it.restored].map(|text| (it.format, text.as_str())));
    for (trip, read) in trips.iter().zip(read_by_spring(texts).chunks(3)) {
        assert!(
            read[1].is_subset(&read[0]) && read[1] != read[0],
            "{:?}\n{:?}",
            trip.original,
            trip.reduced
        );
        assert_eq!(read[2], read[0], "{:?}\n{:?}", trip.original, trip.restored);
    }
}

#[test]
#[ignore = "tools: needs Java and Maven"]
fn spring_reads_the_values_of_the_target_and_the_new_ones_of_the_source() {
    let additions = EDITS.iter().filter(|(.., rules, _)| rules.is_empty());
    let edits: Vec<_> = additions
        .map(|&(format, source, target, ..)| (format, source, target, brought(format, source, target, "").unwrap()))
        .collect();
    let texts = edits
        .iter()
        .flat_map(|(format, source, target, result)| [*source, target, result].map(|text| (*format, text)));
    for read in read_by_spring(texts).chunks(3) {
        let (source, target, result) = (&read[0], &read[1], &read[2]);
        let added = result - target;
        assert!(!added.is_empty() && added.is_subset(source), "{read:?}");
        // Only an empty key can give way, to its section.
        assert!((target - result).iter().all(|lost| lost.ends_with('=')), "{read:?}");
    }
}

#[test]
#[ignore = "tools: needs Java and Maven"]
fn two_texts_are_equal_exactly_if_spring_reads_the_same() {
    let yaml = YAML_VALUES.iter().map(|value| (Yaml, format!("a:{value}\n")));
    let properties = PROPERTY_VALUES.iter().map(|value| (Properties, format!("a{value}\n")));
    let gaps = [
        "",
        "#---",
        "!--- ",
        " #---",
        "#----",
        "# a\n#---",
        "! a\n#---",
        "# a\n\n#---",
        "#---\n# a",
        "#---\n! a",
        "#---\n\n# a",
    ];
    let documents = gaps.map(|gap| (Properties, format!("a=1\n{gap}\nspring.profiles=x\n")));
    let texts: Vec<_> = yaml.chain(properties).chain(documents).collect();
    let read = read_by_spring(texts.iter().map(|(format, text)| (*format, text.as_str())));
    for ((format, one), of_one) in texts.iter().zip(&read) {
        for ((_, other), of_other) in texts.iter().zip(&read).filter(|((it, _), _)| it == format) {
            assert_eq!(
                differences(*format, one, other).is_empty(),
                of_one == of_other,
                "{one:?} {other:?}: {of_one:?} {of_other:?}"
            );
        }
    }
}
