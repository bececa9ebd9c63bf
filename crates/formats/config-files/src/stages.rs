//! The usual names of environments, in profiles and in hosts.

/// In the order in which a release passes them.
const TEST_STAGES: &str =
    "local dev develop development daily sandbox test testing qa fat sit uat stg stage staging pre preprod";
/// Each entry has the names of one stage of test.
const SYNONYMS: [&str; 4] = [
    "dev develop development",
    "test testing",
    "stg stage staging",
    "pre preprod",
];
const PRODUCTION_STAGES: &str = "release live online pro prd production prod";

/// Whether a word such as `dev` or `test2` names an environment before production.
pub(crate) fn is_test_stage(word: &str) -> bool {
    stage(word).is_some_and(|place| place < TEST_STAGES.split(' ').count())
}

/// Returns a number that grows towards production, or `None` if the word names no environment.
pub(crate) fn stage(word: &str) -> Option<usize> {
    let word = word.trim_end_matches(|it: char| it.is_ascii_digit());
    let mut stages = TEST_STAGES.split(' ').chain(PRODUCTION_STAGES.split(' '));
    stages.position(|it| it.eq_ignore_ascii_case(word))
}

/// Whether two words name one environment, as `test`, `test2` and `testing` do.
pub(crate) fn is_same_stage(one: &str, other: &str) -> bool {
    let (Some(one), Some(other)) = (stage(one), stage(other)) else {
        return one.eq_ignore_ascii_case(other);
    };
    let has = |names: &str, wanted| names.split(' ').any(|name| stage(name) == Some(wanted));
    one == other || SYNONYMS.iter().any(|names| has(names, one) && has(names, other))
}
