//! The lines in which two contents differ.

use crate::secrets::mask;
use similar::{ChangeTag, TextDiff};
use std::fmt;
use std::time::Duration;

const CONTEXT_LINES: usize = 3;
/// After this time the result is still correct, but longer than necessary.
const SEARCH_TIME: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Secrets {
    Masked,
    Shown,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Diff {
    /// Changed lines with their context. Empty if the contents are equal.
    pub hunks: Vec<Vec<Line>>,
    /// Whether a secret is hidden in one of the lines.
    pub has_masks: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Line {
    pub change: Change,
    /// The number of the line in the old content, from 1.
    pub old: Option<usize>,
    pub new: Option<usize>,
    /// Without the line break.
    pub text: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change {
    Same,
    Removed,
    Added,
}

/// Compares two contents. Secrets are masked after the comparison, so a changed secret shows as a changed line.
pub fn diff(old: &str, new: &str, secrets: Secrets) -> Diff {
    let shown = [old, new].map(|content| match secrets {
        Secrets::Masked => mask(content),
        Secrets::Shown => content.to_owned(),
    });
    let [old, new, old_shown, new_shown] =
        [old, new, &shown[0], &shown[1]].map(|content| content.split_inclusive('\n').collect::<Vec<_>>());
    let compared = TextDiff::configure().timeout(SEARCH_TIME).diff_slices(&old, &new);
    let (mut hunks, mut has_masks) = (Vec::new(), false);
    for operations in compared.grouped_ops(CONTEXT_LINES) {
        let mut lines = Vec::new();
        for change in operations.iter().flat_map(|it| compared.iter_changes(it)) {
            let (old, new) = (change.old_index(), change.new_index());
            // An unchanged line can be part of a secret in only one of the contents.
            let mut texts = old
                .map(|it| old_shown[it])
                .into_iter()
                .chain(new.map(|it| new_shown[it]));
            let masked = texts.find(|text| *text != change.value());
            has_masks |= masked.is_some();
            lines.push(Line {
                change: match change.tag() {
                    ChangeTag::Equal => Change::Same,
                    ChangeTag::Delete => Change::Removed,
                    ChangeTag::Insert => Change::Added,
                },
                old: old.map(|index| index + 1),
                new: new.map(|index| index + 1),
                text: masked
                    .unwrap_or(change.value())
                    .trim_end_matches(['\r', '\n'])
                    .to_owned(),
            });
        }
        hunks.push(lines);
    }
    Diff { hunks, has_masks }
}

/// The unified format of `diff -u`, without the names of files.
impl fmt::Display for Diff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for lines in &self.hunks {
            let range = |number: fn(&Line) -> Option<usize>| {
                let first = lines.iter().find_map(number).unwrap_or_default();
                format!("{first},{}", lines.iter().filter_map(number).count())
            };
            writeln!(f, "@@ -{} +{} @@", range(|line| line.old), range(|line| line.new))?;
            for line in lines {
                let sign = match line.change {
                    Change::Same => ' ',
                    Change::Removed => '-',
                    Change::Added => '+',
                };
                writeln!(f, "{sign}{}", line.text)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_have_three_lines_of_context() {
        let found = diff("1\n2\n3\n4\n5\n", "1\n2\n3\n4\nfive\nsix\n", Secrets::Masked);
        assert_eq!(found.to_string(), "@@ -2,4 +2,5 @@\n 2\n 3\n 4\n-5\n+five\n+six\n");
        assert!(!found.has_masks);
        assert!(diff("a", "a", Secrets::Masked).hunks.is_empty());
    }

    #[test]
    fn a_changed_secret_shows_as_changed_but_is_not_shown() {
        let (old, new) = ("token: a\npassword: b\n", "token: a\npassword: c\n");
        let masked = diff(old, new, Secrets::Masked);
        let expected = "@@ -1,2 +1,2 @@\n token: ******\n-password: ******\n+password: ******\n";
        assert_eq!((&*masked.to_string(), masked.has_masks), (expected, true));
        assert!(diff(old, new, Secrets::Shown).to_string().ends_with("+password: c\n"));
    }
}
