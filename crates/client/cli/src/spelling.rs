//! Finds what a mistyped name was meant to be.

/// Returns the candidate whose text is nearest to `typed`, if at most a third of the characters differ. Letter case does not count.
pub(crate) fn nearest<'t, T>(typed: &str, candidates: impl IntoIterator<Item = (&'t str, T)>) -> Option<T> {
    let typed = typed.to_lowercase();
    let distance_max = (typed.chars().count() / 3).max(1);
    let with_distance = |(text, candidate): (&str, T)| (strsim::osa_distance(&typed, &text.to_lowercase()), candidate);
    let near = candidates
        .into_iter()
        .map(with_distance)
        .filter(|(distance, _)| *distance <= distance_max);
    near.min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}
