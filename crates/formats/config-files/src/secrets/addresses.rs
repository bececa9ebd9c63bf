//! Finds the passwords in the addresses of databases and other servers.
//!
//! People do not escape passwords, so one can contain `/`, `@`, `#` or a space. It ends at the last `@`.

use std::ops::Range;

/// What ends a value inside a line. Each has two bytes.
const VALUE_ENDS: [&str; 6] = ["\",", "\" ", "</", " #", "\t#", "\"}"];
/// With these, a single word before the `@` is a password or a token.
const SCHEMES_WITHOUT_USER: [&str; 5] = ["redis", "valkey", "nats", "http", "sentinel"];

/// Returns the places of the passwords in a line.
pub(super) fn passwords(line: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    if !line.contains('@') {
        return found;
    }
    let (mut start, mut scheme) = (0, None);
    for at in 0..=line.len() {
        let Some(rest) = line.get(at..).filter(|_| at >= start) else {
            continue;
        };
        // JSON can escape slashes.
        let slashes = ["://", ":\\/\\/"].into_iter().find(|it| rest.starts_with(it));
        if slashes.is_none() && !rest.is_empty() && !VALUE_ENDS.iter().any(|it| rest.starts_with(it)) {
            continue;
        }
        let part = &line[start..at];
        let mut add = |offset: usize, place: Option<Range<usize>>| {
            found.extend(place.map(|it| start + offset + it.start..start + offset + it.end));
        };
        let mut offset = 0;
        for word in part.split([' ', '\t']) {
            match scheme.take() {
                Some(scheme) => add(0, in_url(scheme, part)),
                None => add(offset, in_word(word)),
            }
            offset += word.len() + 1;
        }
        scheme = slashes.and(
            part.trim_end_matches('\\')
                .rsplit(|it: char| !it.is_ascii_alphanumeric())
                .next(),
        );
        start = at + slashes.map_or(2, str::len);
    }
    found
}

/// Reads what follows `scheme://`.
fn in_url(scheme: &str, url: &str) -> Option<Range<usize>> {
    let (scheme, login) = (scheme.to_ascii_lowercase(), url.rsplit_once('@')?.0);
    let Some(user) = login.find([':', '/', ' ', '\t']) else {
        let is_secret = SCHEMES_WITHOUT_USER.iter().any(|it| scheme.starts_with(it));
        return is_secret.then_some(0..login.len());
    };
    let (separator, password) = login[user..].split_at(1);
    let after_port = password.trim_start_matches(|it: char| it.is_ascii_digit());
    let is_port = after_port.len() < password.len()
        && (scheme.starts_with("http") && after_port.starts_with(['/', ' ']) || ends_in_parameter(after_port));
    match separator {
        ":" if !is_port => Some(user + 1..login.len()),
        "/" if scheme == "oracle" => Some(user + 1..login.len()),
        // The last `@` is not the one before the host.
        _ if login[..user].contains('@') => in_url(&scheme, &login[..user]),
        _ => None,
    }
}

/// Whether the text is like `/db?user=ann`, with no `@` before the parameters.
fn ends_in_parameter(text: &str) -> bool {
    let name = text
        .rsplit(['?', '&', ';'])
        .next()
        .and_then(|last| last.split_once('='));
    text.starts_with(['/', ';'])
        && !text.contains('@')
        && name.is_some_and(|(name, _)| name.len() > 3 && name.bytes().all(|it| it.is_ascii_alphabetic()))
}

/// Reads `user:password@host`, as Go's drivers have it, and Oracle's `user/password@host`.
fn in_word(word: &str) -> Option<Range<usize>> {
    let (login, host) = word.rsplit_once('@')?;
    if host.starts_with("sha256:") || login.contains("mailto:") {
        return None;
    }
    // The colons of `jdbc:oracle:thin:` separate no password.
    let separators: &[char] = match login.to_ascii_lowercase().contains("jdbc:") || login.contains("jdbc\\:") {
        true => &['/'],
        false => &[':', '/'],
    };
    let follows_user = |at: &usize| !login[..*at].ends_with(['"', '\'', '<']);
    let start = login.match_indices(separators).map(|(at, _)| at).find(follows_user)?;
    Some(start + 1..login.len())
}
