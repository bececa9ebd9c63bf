//! Finds out from three contents whether a file has a change that somebody has made in the cluster. Pure.

/// The most pairs of lines that one comparison visits.
const PAIRS_MAX: usize = 25_000_000;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum KeptChange {
    /// The file has the whole change, so that publishing it loses nothing.
    Contained,
    /// The file has the changed lines as they were before.
    Missing,
    /// The file has something else there, or the contents cannot be compared.
    Rewritten,
}

impl KeptChange {
    /// The change leads from `base` to `stored`. The file contains it if a shortest way from `base` to `file` leads through `stored`.
    pub(crate) fn of(base: &str, stored: &str, file: &str) -> Self {
        let [base, stored, file] = [base, stored, file].map(|text| Vec::from_iter(text.lines()));
        let (Some(change), Some(from_base), Some(from_stored)) = (
            distance(&base, &stored),
            distance(&base, &file),
            distance(&stored, &file),
        ) else {
            return Self::Rewritten;
        };
        // A file that edits a line has removed it too, without knowing that the cluster has.
        let may_restore_line = stored.len() < base.len() && file.len() > stored.len();
        if from_stored == change + from_base {
            Self::Missing
        } else if from_base == change + from_stored && !may_restore_line {
            Self::Contained
        } else {
            Self::Rewritten
        }
    }
}

/// Returns the least number of lines to remove and to add.
fn distance(old: &[&str], new: &[&str]) -> Option<usize> {
    let start = old.iter().zip(new).take_while(|(a, b)| a == b).count();
    let (old, new) = (&old[start..], &new[start..]);
    let end = old
        .iter()
        .rev()
        .zip(new.iter().rev())
        .take_while(|(a, b)| a == b)
        .count();
    let (old, new) = (&old[..old.len() - end], &new[..new.len() - end]);
    if old.len().saturating_mul(new.len()) > PAIRS_MAX {
        return None;
    }
    // One row of the table for the longest common subsequence.
    let mut common = vec![0_usize; new.len() + 1];
    for line in old {
        let mut diagonal = 0;
        for (place, other) in new.iter().enumerate() {
            let above = common[place + 1];
            common[place + 1] = if line == other {
                diagonal + 1
            } else {
                above.max(common[place])
            };
            diagonal = above;
        }
    }
    Some(old.len() + new.len() - 2 * common[new.len()])
}

#[cfg(test)]
mod tests {
    use super::KeptChange::{self, Contained, Missing, Rewritten};

    #[test]
    fn a_file_contains_a_change_only_with_all_its_lines_in_their_places() {
        for (contents, expected) in [
            (["a b c", "A b c", "A B c"], Contained),
            (["a b", "a b c", "A b c"], Contained),
            (["a b c", "A b c", "a B c"], Missing),
            (["x on y on", "x off y on", "x on y off"], Missing),
            (["a", "a", "b"], Missing),
            (["a b c", "A b C", "A B c"], Rewritten),
            (["a b", "a", "a B"], Rewritten),
            (["a b", "A", "A B"], Rewritten),
            (["a b c", "a c", "A c"], Contained),
            (["a", "b", "c"], Rewritten),
        ] {
            let [base, stored, file] = contents.map(|words| words.replace(' ', "\n"));
            assert_eq!(KeptChange::of(&base, &stored, &file), expected, "{contents:?}");
        }
    }
}
