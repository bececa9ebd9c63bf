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
pub fn has_mask(text: &str) -> bool {
    text.contains(MASK) && text.split(|it| it != '*').any(|stars| stars == MASK)
}

/// Checks a content that is to replace `old`, which is empty for a new configuration. Stars that `old` has already may stay.
///
/// # Errors
/// The first line with a mask.
pub fn check_masks(old: &str, new: &str) -> Result<(), PastedMask> {
    if !has_mask(new) {
        return Ok(());
    }
    let masked_old = mask(old);
    let shown: HashSet<_> = masked_old
        .lines()
        .map(str::trim)
        .filter(|line| has_mask(line))
        .collect();
    // Counted, because `password: ******` can be real in one section, and a mask in another.
    let mut stored = HashMap::<_, usize>::new();
    for line in old.lines().filter(|line| has_mask(line)) {
        *stored.entry(line.trim()).or_default() += 1;
    }
    let probed = mask(&new.replace(MASK, PROBE));
    for (line, (text, probed)) in (1..).zip(new.lines().map(str::trim).zip(probed.lines())) {
        if !has_mask(text) {
            continue;
        }
        if let Some(left @ 1..) = stored.get_mut(text) {
            *left -= 1;
            continue;
        }
        let is_secret = probed.matches(PROBE).count() < text.matches(MASK).count();
        // The mask of a private key also hides the words by which it is recognized.
        let is_private_key = text.contains("-----BEGIN");
        let is_comment = text.starts_with('#');
        let hides_old_text = shown.contains(text) && !stored.contains_key(text);
        if hides_old_text || !is_comment && (is_secret || is_private_key) {
            return Err(PastedMask { line });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_masked_content_is_refused_also_under_another_name() {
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
            assert_eq!(check_masks(old, &pasted), Err(PastedMask { line: 2 }), "{old}");
            assert_eq!(check_masks("", &pasted), Err(PastedMask { line: 2 }), "{old}");
        }
        let old = "a:\n  password: '******'\nb:\n  password: 'hunter2'";
        assert_eq!(check_masks(old, &mask(old)), Err(PastedMask { line: 4 }));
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
