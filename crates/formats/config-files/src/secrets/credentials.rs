//! Finds the credentials of HTTP inside a value, whatever the name of its key.

use super::names::{is_in_name, is_secret};
use std::ops::Range;

/// The ends of the gateway's filters that take a name and a value, as in `AddRequestHeader=X-Api-Key, abc`.
const FILTERS: [&str; 5] = [
    "RequestHeader=",
    "ResponseHeader=",
    "RequestParameter=",
    " Header=",
    " Query=",
];
/// How a JWT and the API keys of well-known providers begin.
const TOKEN_STARTS: [&str; 5] = ["eyJ", "sk-", "sk_live_", "ghp_", "glpat-"];
const TOKEN_BYTES_MIN: usize = 24;
/// In the address of a chat's bot, the rest of the path is the credential: Feishu and Lark, and Slack.
const BOT_PATHS: [&str; 3] = ["/bot/v2/hook/", "/bot/hook/", "//hooks.slack.com/services/"];
/// Prose has these behind "Bearer".
const PROSE: [&str; 6] = ["token", "tokens", "auth", "authentication", "prefix", "scheme"];

pub(super) fn credentials(line: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    for filter in FILTERS {
        let mut starts = line.match_indices(filter).map(|(at, _)| at + filter.len());
        found.extend(starts.find_map(|start| secret_argument(line, start)));
    }
    let is_in_word = |it: char| it.is_ascii_graphic() && !"\"',:=<>[]{}".contains(it);
    let mut offset = 0;
    for piece in line.split_inclusive(|it| !is_in_word(it)) {
        let word = piece.trim_end_matches(|it| !is_in_word(it));
        if !word.is_empty() && is_credential(&line[..offset], word) {
            found.push(offset..offset + word.len());
        }
        if let Some(token) = bot_token(word) {
            found.push(offset + word.len() - token.len()..offset + word.len());
        }
        offset += piece.len();
    }
    found
}

/// Returns the end of the address of a bot, unless it is a placeholder.
fn bot_token(word: &str) -> Option<&str> {
    let (_, token) = BOT_PATHS.iter().find_map(|path| word.split_once(path))?;
    (!token.starts_with('$')).then_some(token)
}

/// Returns the rest of the line behind `NAME,`, if that is the name of a secret.
fn secret_argument(line: &str, start: usize) -> Option<Range<usize>> {
    let arguments = line[start..].trim_start();
    let rest = arguments.trim_start_matches(is_in_name);
    let name = &arguments[..arguments.len() - rest.len()];
    let value = rest.trim_start().strip_prefix(',')?.trim_start();
    let is_hidden = is_secret(name) || name.eq_ignore_ascii_case("cookie");
    let is_placeholder = || {
        let value = value
            .split(" #")
            .next()
            .unwrap_or_default()
            .trim_end()
            .trim_end_matches(['"', '\'']);
        let variable = value.trim_start_matches("Bearer ").strip_prefix("${");
        variable.is_some_and(|it| it.trim_start_matches(is_in_name) == "}")
    };
    (is_hidden && !is_placeholder()).then(|| line.len() - value.len()..line.len())
}

fn is_credential(before: &str, word: &str) -> bool {
    let follows = |end: &str| {
        let text = before.trim_end().as_bytes();
        text[text.len().saturating_sub(end.len())..].eq_ignore_ascii_case(end.as_bytes())
    };
    let is_announced = follows("bearer") || follows("authorization, basic");
    if is_announced {
        let is_placeholder = word.starts_with(['$', '#']);
        let is_prose = PROSE.iter().any(|it| it.eq_ignore_ascii_case(word));
        return !is_placeholder && !is_prose;
    }

    // Without such an announcement, the word itself must look like a credential. Ordinary words also follow "basic".
    let looks_random = word[1..].contains(|it: char| it.is_ascii_uppercase() || it.is_ascii_digit());
    let is_login = follows("basic") && word.len() >= 8;
    looks_random && (is_login || has_form_of_token(word))
}

fn has_form_of_token(word: &str) -> bool {
    word.len() >= TOKEN_BYTES_MIN && TOKEN_STARTS.iter().any(|start| word.starts_with(start))
}
