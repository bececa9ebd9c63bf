//! Finds the stars of a masked content that somebody has copied, before they replace the secret.

use crate::secrets::{MASK, mask};
use std::collections::{HashMap, HashSet};

/// Stands in for the stars. If [`mask`] hides it, the stars are in the place of a secret.
const PROBE: &str = "MaskProbe0";

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("line {line} has the mask {MASK} in place of a secret")]
pub struct PastedMask {
    pub line: usize,
}

/// Whether the text has exactly the stars of a mask. Longer rows of stars are decoration.
fn has_mask(text: &str) -> bool {
    text.contains(MASK) && text.split(|it| it != '*').any(|stars| stars == MASK)
}

/// Checks a content that is to replace `old`, which is empty for a new configuration. Stars that `old` has already may stay.
///
/// # Errors
/// Names the first line with new stars in the place of a secret.
pub fn check_masks(old: &str, new: &str) -> Result<(), PastedMask> {
    if !has_mask(new) {
        return Ok(());
    }
    let (secrets_before, secrets_after) = (secrets_by_name(old), secrets_by_name(new));
    let masks_of_lost_lines = masks_of_lost_lines(old, new);
    let mut stored = lines_with_masks(old);
    let probed = mask(&new.replace(MASK, PROBE));
    for (line, (text, probed)) in (1..).zip(new.lines().map(str::trim).zip(probed.lines())) {
        if !has_mask(text) {
            continue;
        }
        // Each stored line excuses one new line: `password: ******` can be real in one section, and a mask in another.
        if let Some(unused @ 1..) = stored.get_mut(text) {
            *unused -= 1;
            continue;
        }
        let is_lost = |name: String| secrets_after.get(&name) < secrets_before.get(&name);
        // The counts miss a loss if the same edit adds another secret of that name.
        let replaces_secret = masks_of_lost_lines.contains(text) || names_of_masks(text).any(is_lost);
        if replaces_secret || stands_for_secret(text, probed) {
            return Err(PastedMask { line });
        }
    }
    Ok(())
}

/// Counts how often the content has each line with a mask, whatever its indentation.
fn lines_with_masks(content: &str) -> HashMap<&str, usize> {
    let mut counts = HashMap::new();
    for line in content.lines().filter(|line| has_mask(line)) {
        *counts.entry(line.trim()).or_default() += 1;
    }
    counts
}

/// Returns the lines of `old` that `new` lacks, as a masked view has shown them.
fn masks_of_lost_lines(old: &str, new: &str) -> HashSet<String> {
    let kept: HashSet<_> = new.lines().map(str::trim).collect();
    let masked_old = mask(old);
    let pairs = old.lines().zip(masked_old.lines());
    let lost = pairs.filter(|(line, _)| !kept.contains(line.trim()));
    lost.map(|(_, masked)| masked.trim().to_owned()).collect()
}

/// Returns the last word before each mask of a line. It stays the same if the line is indented, quoted or converted to another format.
fn names_of_masks(line: &str) -> impl Iterator<Item = String> {
    let before_masks = line.split(MASK).take(line.matches(MASK).count());
    before_masks.map(|text| {
        let mut words = text.rsplit(|it: char| !it.is_alphanumeric());
        words.find(|word| !word.is_empty()).unwrap_or_default().to_lowercase()
    })
}

/// Counts the secrets that masking hides. Values that are stars already do not count.
fn secrets_by_name(content: &str) -> HashMap<String, usize> {
    let mut counts: HashMap<_, usize> = HashMap::new();
    for name in mask(content).lines().flat_map(names_of_masks) {
        *counts.entry(name).or_default() += 1;
    }
    for name in content.lines().filter(|line| has_mask(line)).flat_map(names_of_masks) {
        counts.entry(name).and_modify(|count| *count = count.saturating_sub(1));
    }
    counts.retain(|_, count| *count > 0);
    counts
}

/// Whether an application would read the stars as a secret. `probed` is the line with [`PROBE`] in their place, after masking.
fn stands_for_secret(line: &str, probed: &str) -> bool {
    if line.starts_with('#') {
        return false;
    }
    let hides_probe = probed.matches(PROBE).count() < line.matches(MASK).count();
    // The mask of a private key also hides the words by which it is recognized.
    hides_probe || line.contains("-----BEGIN")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(line: usize) -> Result<(), PastedMask> {
        Err(PastedMask { line })
    }

    #[test]
    fn a_masked_content_is_found_also_under_another_name() {
        for old in [
            "password: hunter2\r\n",
            "a.secret=hunter2",
            "{\"pwd\":\"hunter2\",\"port\":1}",
            "<password>hunter2</password>",
            "url: redis://:hunter2@cache:6379/0",
            "url: jdbc:mysql://db/a?password=hunter2&ssl=true",
            "-----BEGIN RSA PRIVATE KEY-----\nhunter2\n-----END RSA PRIVATE KEY-----",
        ] {
            let pasted = format!("added: 1\n{}", mask(old));
            assert_eq!(check_masks(old, &pasted), found(2), "{old}");
            assert_eq!(check_masks("", &pasted), found(2), "{old}");
        }
        let old = "a:\n  password: '******'\nb:\n  password: 'hunter2'";
        assert_eq!(check_masks(old, &mask(old)), found(4));
    }

    #[test]
    fn stars_under_the_name_of_a_secret_are_found_whatever_is_stored() {
        for (old, new, expected) in [
            ("db:\n  password: a", "db.password=\"******\"", found(1)),
            ("password: a", "mask-token: '******'\npassword: ******", found(1)),
            ("password: a", "password: a\nlog:\n  password: '******'", found(3)),
            ("password: a", "password: b\nlog:\n  password: '******'", found(3)),
            ("db.password=a", "db.password=******\nredis.password=b", found(1)),
            ("password: a", "mask-token: '******'", found(1)),
            ("port: 1", "port: 1\npassword: '******'", found(2)),
        ] {
            assert_eq!(check_masks(old, new), expected, "{new}");
        }
    }

    #[test]
    fn stars_that_hide_no_secret_are_accepted() {
        for (old, new) in [
            ("", "# ****** database ******\nreplacement: '******'"),
            ("", "# password: ******"),
            ("password=a", "password=*******"),
            ("password=******", "password=******\nport=1"),
        ] {
            assert_eq!(check_masks(old, new), Ok(()), "{new}");
        }
    }
}
