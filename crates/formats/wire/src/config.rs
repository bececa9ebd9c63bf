//! Configurations, as all versions of the protocol name them.

use crate::Refusal;
use crate::form::decode;
use muster_model::{ConfigDraft, ConfigKey};

/// Most configurations in one request to listen, as in Nacos. Java sends 3,000.
pub(crate) const LISTENED_MAX: usize = 10_000;

/// The length of an MD5 as text.
const MD5_CHARS: usize = 32;

/// A configuration that a client listens to. The server keeps parts of it as long as the client listens.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListenedConfig {
    pub key: ConfigKey,
    /// The namespace as the client writes it, without white space around it. It knows the default namespace only by this text.
    pub tenant: String,
    /// MD5 of the client's copy. Empty if it has none.
    pub md5: String,
}

impl ListenedConfig {
    /// Creates the value from what a client has sent.
    ///
    /// # Errors
    /// [`Refusal::TooLong`]: `md5` is longer than an MD5.
    pub(crate) fn new(key: ConfigKey, tenant: &str, md5: &str) -> Result<Self, Refusal> {
        if md5.len() > MD5_CHARS {
            return Err(Refusal::TooLong {
                name: "md5",
                chars_max: MD5_CHARS,
            });
        }
        Ok(Self {
            key,
            tenant: tenant.trim().to_owned(),
            md5: md5.to_owned(),
        })
    }
}

/// Parses the names of a configuration. A blank namespace is the default one.
///
/// # Errors
/// [`Refusal`]: a name is blank or breaks a rule.
pub fn config_key(namespace: &str, group: &str, id: &str) -> Result<ConfigKey, Refusal> {
    Ok(ConfigKey::parse(namespace, group, id)?)
}

/// Reads what a publication sends besides the key. `sent` returns a parameter by its name in Nacos.
///
/// As in Nacos, an empty detail clears the stored one. Of the details that are left out, the main content keeps its application and tags,
/// and loses the others. A gray version keeps them all.
pub fn config_draft(content: String, is_gray: bool, sent: impl Fn(&str) -> Option<String>) -> ConfigDraft {
    let filled = |name: &str| sent(name).filter(|text| !text.trim().is_empty());
    // Programs send a detail under its names of several versions. An empty one must not hide a value.
    let detail = |names: &[&str]| {
        let is_sent = names.iter().any(|name| sent(name).is_some());
        is_sent.then(|| names.iter().find_map(|name| filled(name)).unwrap_or_default())
    };
    let or_reset = |detail: Option<String>| {
        if is_gray {
            detail
        } else {
            Some(detail.unwrap_or_default())
        }
    };
    ConfigDraft {
        content,
        // A content always has a format, so there is nothing to clear.
        format: or_reset(filled("type")),
        app: detail(&["appName"]),
        description: or_reset(detail(&["desc"])),
        tags: detail(&["config_tags", "configTags"]),
        usage: or_reset(detail(&["use"])),
        effect: or_reset(detail(&["effect"])),
        schema: or_reset(detail(&["schema"])),
        data_key: Some(sent("encryptedDataKey").unwrap_or_default().trim().to_owned()),
        author: filled("src_user").or_else(|| filled("srcUser")),
    }
}

/// Returns the valid entries of a request to listen. No configuration can have the name of another one, so there is nothing to tell
/// about it, and it must not keep the client from the rest.
///
/// # Errors
/// The first error, if no entry is valid.
pub(crate) fn valid_entries(
    entries: impl Iterator<Item = Result<ListenedConfig, Refusal>>,
) -> Result<Vec<ListenedConfig>, Refusal> {
    let (mut valid, mut first_error) = (Vec::new(), None);
    for entry in entries {
        match entry {
            Ok(config) => valid.push(config),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    first_error.filter(|_| valid.is_empty()).map_or(Ok(valid), Err)
}

/// Ends a field in `Listening-Configs`.
const FIELD: char = '\u{2}';
/// Ends an entry in `Listening-Configs`.
const ENTRY: char = '\u{1}';

/// Parses the parameter `Listening-Configs` of a long poll. Each entry is data id, group, MD5 and, in newer clients, the
/// namespace.
///
/// # Errors
/// [`Refusal`]: no entry is valid, or there are too many.
pub fn listening_configs(text: &str) -> Result<Vec<ListenedConfig>, Refusal> {
    // Some clients escape the text twice, and Nacos unescapes it twice.
    let wrong = || Refusal::Text("invalid probeModify".to_owned());
    let text = decode(text.as_bytes()).ok_or_else(wrong)?;
    // As in Nacos, what follows the last complete entry does not count. Scripts end with a line break.
    let Some((complete, _)) = text.rsplit_once(ENTRY) else {
        return text.contains(FIELD).then(Vec::new).ok_or_else(wrong);
    };
    let entries = complete.split(ENTRY);
    if entries.clone().count() > LISTENED_MAX {
        return Err(Refusal::Text("invalid protocol, too much listener".to_owned()));
    }
    valid_entries(entries.map(|entry| {
        let fields: Vec<&str> = entry.split(FIELD).collect();
        let (id, group, md5, tenant) = match *fields {
            [id, group, md5] => (id, group, md5, ""),
            [id, group, md5, tenant] => (id, group, md5, tenant),
            _ => return Err(wrong()),
        };
        ListenedConfig::new(config_key(tenant, group, id)?, tenant, md5)
    }))
}

/// Encodes the answer to a long poll: the configurations that have changed. Empty if there is none.
pub fn changed_configs<'c>(changed: impl Iterator<Item = &'c ListenedConfig>) -> String {
    let mut text = String::new();
    for ListenedConfig { key, tenant, .. } in changed {
        text += &format!("{}%02{}", escaped(key.id.as_str()), escaped(key.group.as_str()));
        if !tenant.is_empty() {
            text += &format!("%02{}", escaped(tenant));
        }
        text += "%01";
    }
    text
}

/// Escapes a name as Java's `URLEncoder` does.
fn escaped(name: &str) -> String {
    let escape = |byte: u8| match byte.is_ascii_alphanumeric() || b"-_.".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    name.bytes().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_may_have_any_letters_and_an_invalid_entry_is_left_out() {
        let text = "a b\u{2}G\u{2}\u{1}\u{914d}.yml\u{2}\u{7ec4}\u{2}\u{1}short\u{1}c\u{2}G\u{2}\u{1}";
        let configs = listening_configs(text).unwrap();
        assert_eq!(changed_configs(configs.iter()), "%E9%85%8D.yml%02%E7%BB%84%01c%02G%01");
        let relaxed = listening_configs("c\u{2}G\u{2}\u{2}\u{7ec4}\u{1}").unwrap();
        assert_eq!(changed_configs(relaxed.iter()), "c%02G%02%E7%BB%84%01");
    }

    #[test]
    fn old_and_new_entries_are_parsed_and_answered_in_their_own_format() {
        let text = "a:b\u{2}G\u{2}1\u{1}c\u{2}G\u{2}\u{2}dev\u{1}d\u{2}G\u{2}3\u{2}public\u{1}";
        for text in [text.to_owned(), text.replace('\u{1}', "%01").replace('\u{2}', "%02")] {
            let configs = listening_configs(&text).unwrap();
            let read: Vec<_> = configs.iter().map(|one| (one.key.to_string(), &*one.md5)).collect();
            let expected = [("public/G/a:b", "1"), ("dev/G/c", ""), ("public/G/d", "3")];
            assert_eq!(read, expected.map(|(key, md5)| (key.to_owned(), md5)));
            assert_eq!(
                changed_configs(configs.iter()),
                "a%3Ab%02G%01c%02G%02dev%01d%02G%02public%01"
            );
        }
        assert_eq!(changed_configs([].iter()), "");
    }

    #[test]
    fn what_follows_the_last_complete_entry_is_ignored() {
        for (text, answer) in [
            ("a%02G%021%01%0A", "a%02G%01"),
            ("a%02G%021%01b%02G%021", "a%02G%01"),
            ("a%02G%021", ""),
        ] {
            assert_eq!(changed_configs(listening_configs(text).unwrap().iter()), answer);
        }
    }

    #[test]
    fn other_texts_are_refused() {
        let many = "a\u{2}G\u{2}\u{1}".repeat(LISTENED_MAX + 1);
        let long = format!("a\u{2}G\u{2}{}\u{1}", "0".repeat(MD5_CHARS + 1));
        for text in ["", "a", "a\u{2}G\u{1}", "/\u{2}G\u{2}1\u{1}", "\u{1}", &many, &long] {
            assert!(listening_configs(text).is_err(), "{:?}", &text[..text.len().min(20)]);
        }
    }
}
