//! Combines two changes of the same content, line by line.

use similar::{MergeRegion, MergeResolution, TextMerge};

/// Most lines of each content. The search for differences has no time limit of its own.
const LINES_MAX: usize = 20_000;

/// Why two changes cannot be combined.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MergeError {
    /// With the first line of `ours` at which the changes touch, from 1.
    Conflict(usize),
    TooLong,
}

/// Returns `base` with the changes of `ours` and of `theirs`. Lines keep their line breaks.
///
/// # Errors
/// [`MergeError`].
pub fn merge(base: &str, ours: &str, theirs: &str) -> Result<String, MergeError> {
    merge_with(base, ours, theirs, OnConflict::Fail)
}

/// As [`merge`], with the lines of `theirs` where the changes touch.
///
/// # Errors
/// [`MergeError::TooLong`].
pub fn merge_preferring_theirs(base: &str, ours: &str, theirs: &str) -> Result<String, MergeError> {
    merge_with(base, ours, theirs, OnConflict::TakeTheirs)
}

/// As [`merge_preferring_theirs`], but where both have only added lines of the same depth, the lines of `theirs` follow those of `ours`.
///
/// # Errors
/// [`MergeError::TooLong`].
pub fn merge_keeping_additions(base: &str, ours: &str, theirs: &str) -> Result<String, MergeError> {
    merge_with(base, ours, theirs, OnConflict::KeepAdditions)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum OnConflict {
    Fail,
    TakeTheirs,
    KeepAdditions,
}

fn merge_with(base: &str, ours: &str, theirs: &str, on_conflict: OnConflict) -> Result<String, MergeError> {
    let contents = [base, ours, theirs];
    let count = |content: &&str| content.matches('\n').count() + content.replace("\r\n", "").matches('\r').count();
    if contents.iter().map(count).any(|lines| lines > LINES_MAX) {
        return Err(MergeError::TooLong);
    }
    // Editors add a line break at the end. That must not count as a change of the last line.
    let line_break = if ours.contains("\r\n") { "\r\n" } else { "\n" };
    let is_open = contents.map(|content| !content.is_empty() && !content.ends_with(['\n', '\r']));
    let [base, ours, theirs] = [0, 1, 2].map(|it| [contents[it], if is_open[it] { line_break } else { "" }].concat());
    let found = TextMerge::from_lines(base.as_str(), ours.as_str(), theirs.as_str());
    let mut merged = String::new();
    for region in found.regions() {
        let lines = lines_of(&found, region, on_conflict);
        merged.extend(lines.ok_or(MergeError::Conflict(region.ours_range().start + 1))?);
    }
    let stays_open = merge_value(is_open[0], is_open[1], is_open[2]) == Some(true);
    let open = merged.strip_suffix(line_break).filter(|_| stays_open);
    Ok(open.unwrap_or(&merged).to_owned())
}

fn lines_of<'m>(
    found: &'m TextMerge<'_, '_, '_, str>,
    region: &MergeRegion,
    on_conflict: OnConflict,
) -> Option<Vec<&'m str>> {
    let takes_theirs = on_conflict != OnConflict::Fail;
    let base = region.base_range().filter_map(|index| found.base_line(index));
    let ours = region.ours_range().filter_map(|index| found.ours_line(index));
    let theirs = region.theirs_range().filter_map(|index| found.theirs_line(index));
    let length = region.base_range().len();
    match region.resolution() {
        MergeResolution::Unchanged | MergeResolution::Ours | MergeResolution::Both => Some(ours.collect()),
        MergeResolution::Theirs => Some(theirs.collect()),
        // At another depth, the lines of `theirs` could become part of the last section of `ours`.
        _ if on_conflict == OnConflict::KeepAdditions
            && length == 0
            && depth(ours.clone()) == depth(theirs.clone()) =>
        {
            Some(ours.chain(theirs).collect())
        }
        // The library sees a conflict in changes of neighbouring lines. In a configuration, these are separate settings.
        _ if region.ours_range().len() == length && region.theirs_range().len() == length => {
            let lines = base.zip(ours).zip(theirs);
            lines
                .map(|((base, ours), theirs)| merge_value(base, ours, theirs).or(takes_theirs.then_some(theirs)))
                .collect()
        }
        _ => takes_theirs.then(|| theirs.collect()),
    }
}

/// Returns the indentation of the first line that is neither empty nor a comment.
fn depth<'l>(mut lines: impl Iterator<Item = &'l str>) -> Option<usize> {
    let first = lines.find(|line| !line.trim().is_empty() && !line.trim_start().starts_with('#'))?;
    Some(first.len() - first.trim_start().len())
}

/// Returns the value that has changed. `None` if both have changed, and differ.
pub fn merge_value<T: PartialEq>(base: T, ours: T, theirs: T) -> Option<T> {
    match (ours == base, theirs == base || theirs == ours) {
        (true, _) => Some(theirs),
        (_, true) => Some(ours),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_of_different_lines_are_combined() {
        for (base, ours, theirs, merged) in [
            ("a\nb\nc\n", "A\nb\nc\n", "a\nb\nc\nd\n", "A\nb\nc\nd\n"),
            ("a\nb\n", "A\nb\n", "a\nB\n", "A\nB\n"),
            ("a\nb", "A\nb", "a\nB", "A\nB"),
            ("a\nb", "a\nB", "A\nb\n", "A\nB\n"),
            ("a\r\nb\r\nc", "b\r\nc", "a\r\nb\r\nc\r\nd", "b\r\nc\r\nd"),
        ] {
            assert_eq!(merge(base, ours, theirs).as_deref(), Ok(merged));
            assert_eq!(merge(base, theirs, ours).as_deref(), Ok(merged));
        }
    }

    #[test]
    fn changes_that_touch_are_a_conflict() {
        for theirs in ["a\nX\n", "a\n", "a\nb\n  c\n"] {
            assert_eq!(merge("a\nb\n", "a\nB\n", theirs), Err(MergeError::Conflict(2)));
        }
    }

    #[test]
    fn the_number_of_lines_has_a_limit() {
        for line in ["a\n", "a\r", "a\r\n"] {
            let long = line.repeat(LINES_MAX);
            assert_eq!(merge(&long, &long, &long).as_ref(), Ok(&long));
            assert_eq!(merge("a", "b", &(long + line)), Err(MergeError::TooLong));
        }
    }
}
