//! Checks the parts of a configuration before it is stored.

use crate::Error;
use muster_model::{ConfigDraft, ConfigKey, ErrorKind};

/// As in Nacos.
const DESCRIPTION_CHARS_MAX: usize = 128;
/// The length of Nacos's column.
const APP_CHARS_MAX: usize = 128;
/// As in Nacos.
const TAGS_MAX: usize = 5;
/// As in Nacos.
const TAG_CHARS_MAX: usize = 64;
/// For `usage` and `effect`. Nacos allows 32, but programs that were written for muster send more.
const REMARK_CHARS_MAX: usize = 1_024;
/// As in Nacos.
const SCHEMA_CHARS_MAX: usize = 32_768;
/// The length of Nacos's column.
const DATA_KEY_CHARS_MAX: usize = 1_024;

/// Checks the key of a configuration that is written. Earlier releases have stored other keys, which can be read and removed.
///
/// # Errors
/// [`Error::Invalid`].
/// # Errors
/// A new configuration cannot have this name.
pub fn check_key(key: &ConfigKey) -> Result<(), Error> {
    // Clients and exports use both as the names of files.
    match [key.group.as_str(), key.id.as_str()]
        .iter()
        .any(|name| matches!(*name, "." | ".."))
    {
        true => Err(Error::Invalid(
            ErrorKind::DotsAsName.with("group and dataId of a configuration must not be . or .."),
        )),
        false => Ok(()),
    }
}

/// Checks a draft.
///
/// # Errors
/// [`Error::Invalid`] names the part and its limit.
pub(crate) fn check(draft: &ConfigDraft, content_bytes_max: usize) -> Result<(), Error> {
    if draft.content.trim().is_empty() {
        return Err(Error::Invalid(ErrorKind::Empty.with("the content is blank")));
    }
    let bytes = draft.content.len();
    if bytes > content_bytes_max {
        let text = format!("the content has {bytes} bytes, more than {content_bytes_max}");
        return Err(Error::Invalid(ErrorKind::TooLarge.with(text)));
    }
    check_length("the description", draft.description.as_deref(), DESCRIPTION_CHARS_MAX)?;
    check_length("the name of the application", draft.app.as_deref(), APP_CHARS_MAX)?;
    check_length("the use", draft.usage.as_deref(), REMARK_CHARS_MAX)?;
    check_length("the effect", draft.effect.as_deref(), REMARK_CHARS_MAX)?;
    check_length("the schema", draft.schema.as_deref(), SCHEMA_CHARS_MAX)?;
    let data_key = draft.data_key.as_deref();
    check_length("the encrypted data key", data_key, DATA_KEY_CHARS_MAX)?;
    // It is sent as an HTTP header.
    if data_key.is_some_and(|key| !key.chars().all(|c| c.is_ascii_graphic())) {
        return Err(Error::Invalid(
            ErrorKind::InvalidDataKey.with("the encrypted data key is not printable ASCII"),
        ));
    }
    let tags = draft.tags.as_deref().unwrap_or_default();
    if tags.split_terminator(',').count() > TAGS_MAX {
        return Err(Error::Invalid(
            ErrorKind::TooManyValues.with(format!("there are more than {TAGS_MAX} tags")),
        ));
    }
    tags.split(',')
        .try_for_each(|tag| check_length("a tag", Some(tag), TAG_CHARS_MAX))
}

fn check_length(part: &str, text: Option<&str>, chars_max: usize) -> Result<(), Error> {
    match text.is_some_and(|text| text.chars().count() > chars_max) {
        true => Err(Error::Invalid(
            ErrorKind::TooLong.with(format!("{part} has more than {chars_max} characters")),
        )),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_has_a_limit_that_the_error_names() {
        let draft = ConfigDraft {
            content: "x".repeat(10),
            app: Some("a".repeat(128)),
            description: Some("ü".repeat(128)),
            tags: Some(vec!["t".repeat(64); 5].join(",")),
            ..ConfigDraft::default()
        };
        assert_eq!(check(&draft, 10), Ok(()));
        let refused = |change: fn(&mut ConfigDraft), part: &str| {
            let mut draft = draft.clone();
            change(&mut draft);
            let error = check(&draft, 10).unwrap_err().to_string();
            assert!(error.contains(part), "{error}");
        };
        refused(|draft| draft.content = " \n".to_owned(), "blank");
        refused(|draft| draft.content.push('x'), "11 bytes, more than 10");
        refused(|draft| draft.app = Some("a".repeat(129)), "application");
        refused(|draft| draft.description = Some("a".repeat(129)), "description");
        refused(|draft| draft.usage = Some("a".repeat(1_025)), "use");
        refused(|draft| draft.effect = Some("a".repeat(1_025)), "effect");
        refused(|draft| draft.schema = Some("a".repeat(32_769)), "schema");
        refused(|draft| draft.data_key = Some("a\nb".to_owned()), "data key");
        refused(|draft| draft.tags = Some("t".repeat(65)), "64 characters");
        refused(|draft| draft.tags = Some("a,b,c,d,e,f".to_owned()), "more than 5 tags");
    }
}
