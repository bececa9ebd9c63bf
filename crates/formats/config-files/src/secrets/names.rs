//! Which names stand for a secret, and which for a setting beside one.

const PARTS: [&str; 5] = ["password", "passwd", "passphrase", "secret", "credential"];
const ENDS: [&str; 10] = [
    "token",
    "tokens",
    "key",
    "keys",
    "pw",
    "pwd",
    "pass",
    "salt",
    "authorization",
    "dsn",
];
/// The usual abbreviations of a cloud's access key and secret key. They count only as whole words, unlike in `task` or `peak`.
const ABBREVIATIONS: &str = "ak sk";
/// Words that can follow the name of a secret, as in `apiKeyV3` or `key-base64`. Their digits do not count.
const QUALIFIERS: &str =
    "v content value data text string str base b hex pem raw plain old new backup primary secondary dev test prod";
/// These are secrets with any words behind them, unless the last one makes a setting, as in `private-key-path`.
const KINDS_OF_KEYS: [&str; 8] = [
    "apikey",
    "privatekey",
    "accesskey",
    "appkey",
    "signkey",
    "signingkey",
    "aeskey",
    "encryptkey",
];
/// The last words of names whose value is an amount.
const AMOUNTS: &str = "active age attempts count days duration expiration expire expires expiry hours idle interval length max \
    millis min minutes ms period port retries seconds size time timeout ttl validity wait";
/// The last words of names whose value describes a token or a key.
const LABELS: &str =
    "algorithm alias audience domain format header host issuer location mode name path prefix style type uri url";

pub(super) fn is_in_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '-' | '.')
}

pub(super) fn is_secret(name: &str) -> bool {
    let mut shortened = std::iter::successors(Some(name), |it| without_qualifier(it)).take(3);
    shortened.any(has_secret_word) || is_kind_of_key(name)
}

fn without_qualifier(name: &str) -> Option<&str> {
    let name = name.trim_end_matches(|it: char| it.is_ascii_digit());
    let word = QUALIFIERS.split(' ').find(|word| ends_with_word(name, word));
    let rest = name[..name.len() - word.map_or(0, str::len)].trim_end_matches(['-', '_']);
    // Spring Cloud Gateway numbers the arguments of a route as `_genkey_0`.
    let is_lookup = rest.ends_with("_genkey") || is_lookup_key(rest);
    (rest.len() < name.len() && !is_lookup).then_some(rest)
}

/// Such a key finds something, and opens nothing.
fn is_lookup_key(name: &str) -> bool {
    let kind = name.strip_suffix("key").or(name.strip_suffix("Key"));
    kind.is_some_and(|kind| {
        ends_with_one_of(
            kind.trim_end_matches(['-', '_']),
            "routing cache sharding partition lock",
        )
    })
}

fn is_kind_of_key(name: &str) -> bool {
    let last = name
        .rsplit('.')
        .next()
        .unwrap_or_default()
        .replace(['-', '_'], "")
        .to_ascii_lowercase();
    let settings = [LABELS, AMOUNTS, "id file enable enabled required param auth config"];
    KINDS_OF_KEYS.iter().any(|kind| last.contains(kind)) && !settings.iter().any(|words| ends_with_one_of(name, words))
}

fn has_secret_word(name: &str) -> bool {
    if ends_with_one_of(name, ABBREVIATIONS) {
        return true;
    }
    let name = name.to_ascii_lowercase();
    PARTS.iter().any(|part| name.contains(part)) || ENDS.iter().any(|end| name.ends_with(end))
}

/// Whether a block with this name has the settings of one token or key, as `sa-token` does. `passwords` lists secrets under any names.
pub(super) fn is_feature(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_singular = |part: &str| part.ends_with("token") || part.ends_with("key");
    secret_parts(&name).all(is_singular)
        && secret_parts(&name).next().is_some()
        && !PARTS.iter().any(|part| name.contains(part))
}

fn secret_parts(path: &str) -> impl Iterator<Item = &str> {
    let parts = path
        .split(['.', '[', ']'])
        .map(|part| part.trim_end_matches(|it: char| it.is_ascii_digit()));
    parts.filter(|part| is_secret(part))
}

/// Judges `tokens.ann: x` as the entry `ann: x` in the block `tokens`. `rest` is the line from the value on.
pub(super) fn is_below_secret(path: &str, rest: &str) -> bool {
    /// A line can have many keys, so reading all its rest for each would be quadratic.
    const SETTING_BYTES_MAX: usize = 500;
    let Some((sections, name)) = path.trim_end_matches(']').rsplit_once(['.', '[']) else {
        return false;
    };
    if secret_parts(sections).next().is_none() {
        return false;
    }
    let is_heading = rest.is_empty() || rest.starts_with('#');
    is_heading || rest.len() > SETTING_BYTES_MAX || !is_setting(name, rest, is_feature(sections))
}

/// Whether a value that a mask hides in doubt can be no secret: a placeholder without a default, a switch, or an amount by its name.
pub(crate) fn is_harmless(path: &str, value: &str) -> bool {
    if let Some(variable) = value.strip_prefix("${").and_then(|it| it.strip_suffix('}')) {
        return variable.trim_end_matches(':').chars().all(is_in_name);
    }
    is_switch_or_amount(path, value)
}

/// As `allow-credentials: true` and `max-tokens: 100`, which are shown.
pub(super) fn is_switch_or_amount(path: &str, value: &str) -> bool {
    let name = path.rsplit('.').next().unwrap_or_default();
    match Shape::of(value) {
        Shape::Boolean => true,
        // These are also names of people.
        Shape::Amount if ["max", "min"].contains(&name) => false,
        Shape::Amount if ends_with_word(name, "tokens") => name.starts_with("max"),
        // A longer number can be a PIN.
        Shape::Amount if ends_with_one_of(name, "num number limit times errors") => value.len() <= 3,
        Shape::Amount => ends_with_one_of(name, AMOUNTS),
        Shape::Word | Shape::Compound => false,
    }
}

/// Whether prose names a secret, and has another word that could be its value.
pub(crate) fn may_tell_secret(comment: &str) -> bool {
    /// Password (twice), key (twice) and token.
    const CHINESE: [&str; 5] = [
        "\u{5bc6}\u{7801}",
        "\u{53e3}\u{4ee4}",
        "\u{5bc6}\u{94a5}",
        "\u{79d8}\u{94a5}",
        "\u{4ee4}\u{724c}",
    ];
    let comment = comment.to_ascii_lowercase();
    let words = || {
        comment
            .split(|it: char| !it.is_ascii_graphic())
            .filter(|word| word.len() >= 3)
    };
    if CHINESE.iter().any(|name| comment.contains(name)) {
        return words().next().is_some();
    }
    if PARTS.iter().chain(&["pwd"]).any(|name| comment.contains(name)) {
        return words().count() > 1;
    }
    // Many harmless sentences speak of a key or a token.
    words().any(is_secret) && words().any(|word| word.contains(|it: char| it.is_ascii_digit()))
}

/// Whether an entry in the block of a secret can be shown. Its name and its value must both look harmless.
pub(super) fn is_setting(name: &str, value: &str, in_feature: bool) -> bool {
    if is_secret(name) {
        return false;
    }
    let value = value.split(" #").next().unwrap_or_default();
    let value = value.trim().trim_end_matches(',').trim_matches(['"', '\'']).trim();
    // In a list of secrets, any name can be that of a user. So labels count only in a feature.
    let is_label = in_feature && ends_with_one_of(name, LABELS);
    match Shape::of(value) {
        Shape::Boolean => true,
        Shape::Amount if in_feature && value.len() <= 2 => true,
        // A longer number can be a PIN.
        Shape::Amount => is_label || ends_with_one_of(name, AMOUNTS),
        Shape::Word => is_label,
        Shape::Compound => false,
    }
}

enum Shape {
    Boolean,
    /// A number, perhaps with a unit of time.
    Amount,
    Word,
    /// Several words, a collection or a block of text. A secret can be inside.
    Compound,
}

impl Shape {
    fn of(value: &str) -> Self {
        let unit = value.trim_start_matches(|it: char| it.is_ascii_digit() || it == '-');
        match value {
            "true" | "false" => Self::Boolean,
            _ if ["", "ms", "s", "m", "h", "d"].contains(&unit) => Self::Amount,
            _ if value.contains([' ', '{', '[', '|', '>']) => Self::Compound,
            _ => Self::Word,
        }
    }
}

fn ends_with_one_of(name: &str, words: &str) -> bool {
    words.split(' ').any(|word| ends_with_word(name, word))
}

/// `maxAge` and `max-age` end with the word `age`, and `storage` does not.
fn ends_with_word(name: &str, word: &str) -> bool {
    let (before, last) = name
        .split_at_checked(name.len().saturating_sub(word.len()))
        .unwrap_or_default();
    let begins = !before.ends_with(char::is_alphabetic)
        || before.ends_with(char::is_lowercase) && last.starts_with(char::is_uppercase);
    begins && last.eq_ignore_ascii_case(word)
}

#[cfg(test)]
mod tests {
    use crate::secrets::mask;

    #[test]
    fn the_abbreviation_of_a_key_is_masked_only_as_a_whole_word() {
        for line in ["oss.sk=hidden", "obs:\n  ak: hidden", "ossSk: hidden", "OSS_SK=hidden"] {
            assert!(!mask(line).contains("hidden"), "{line}");
        }
        for line in ["task=shown", "DISK=shown", "load.peak: shown"] {
            assert!(mask(line).contains("shown"), "{line}");
        }
    }
}
