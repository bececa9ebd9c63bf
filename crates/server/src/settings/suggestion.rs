//! Suggests the setting that an unknown key stands for. The key can be mistyped, or in the wrong section.

use strsim::normalized_damerau_levenshtein as similarity;

/// From this similarity on, one word counts as a mistyped form of the other.
const SIMILAR: f64 = 0.7;

/// Returns why `key` is refused, with the `known` keys that it may stand for.
pub(super) fn for_unknown(key: &str, known: &[String]) -> String {
    let meant = candidates(key, known);
    let (section, _) = split(key);
    match meant[..] {
        [] => "unknown setting".to_owned(),
        // In TOML, a line at the end of the file belongs to the last section.
        [first, ..] if !section.is_empty() && !first.contains('.') => format!(
            "unknown setting, did you mean {}? In a file, that must stand above the first [section]",
            meant.join(" or ")
        ),
        _ => format!("unknown setting, did you mean {}?", meant.join(" or ")),
    }
}

fn split(key: &str) -> (&str, &str) {
    key.rsplit_once('.').unwrap_or(("", key))
}

fn candidates<'a>(key: &str, known: &'a [String]) -> Vec<&'a str> {
    let known = known.iter().map(String::as_str);
    let mut found = with_similar_name(key, known.clone());
    // Such as `peer.listen` for `peer_listen`, and `MUSTER_HTTP_PREFIX` for `http.prefix`.
    let same_words = known.filter(|it| it.replace('.', "_") == key.replace('.', "_"));
    for same in same_words {
        found.retain(|it| !it.contains('.') && *it != same && key.contains('.'));
        found.push(same);
    }
    found
}

fn with_similar_name<'a>(key: &str, known: impl Iterator<Item = &'a str> + Clone) -> Vec<&'a str> {
    let (section, name) = split(key);
    let by_name = |candidate: &str| similarity(name, split(candidate).1);
    let rating = |candidate: &str| by_name(candidate) + similarity(key, candidate);
    let similar = known.clone().filter(|it| by_name(it) >= SIMILAR);
    let Some(best) = similar.max_by(|one, other| rating(one).total_cmp(&rating(other))) else {
        return Vec::new();
    };
    let (best_section, best_name) = split(best);
    if similarity(section, best_section) >= SIMILAR {
        return vec![best];
    }
    // The section is wrong, so its letters say nothing about the right one.
    let namesakes: Vec<_> = known.filter(|it| split(it).1 == best_name).collect();
    if namesakes.contains(&best_name) {
        return vec![best_name];
    }
    namesakes
}

#[cfg(test)]
mod tests {
    use crate::settings::Layers;

    #[test]
    fn a_key_in_the_wrong_section_is_never_taken_for_that_of_an_arbitrary_one() {
        for (key, suggested) in [
            (
                "peer.listen",
                "listen or peer_listen? In a file, that must stand above the first [section]",
            ),
            (
                "log.lisen",
                "listen? In a file, that must stand above the first [section]",
            ),
            (
                "tls.members",
                "members? In a file, that must stand above the first [section]",
            ),
            (
                "peer.key_file",
                "backup.key_file or storage.key_file or webhook.key_file?",
            ),
            ("cluster_key", "peer.cluster_key?"),
            ("http_prefix", "http.prefix?"),
            ("grcp.listen", "grpc.listen?"),
        ] {
            let refusal = Layers::default().flag("--set", key, "1").load().unwrap_err();
            assert_eq!(
                refusal.to_string(),
                format!("{key} (flag --set): unknown setting, did you mean {suggested}")
            );
        }
    }
}
