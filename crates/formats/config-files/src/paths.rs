//! The paths of configurations as files.
//!
//! Some groups and ids cannot be the names of files, such as `..`. They are percent-encoded. No namespace, group or id contains `%`.

use crate::metadata::{NEW_FILE, OLD_FILE};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, percent_encode_byte, utf8_percent_encode};

/// Returns the name of the entry in a zip. Nacos decodes nothing, so only what would lead out of a folder is encoded.
pub(crate) fn in_zip(path: &str) -> String {
    encoded(path, |name| ![".", ".."].contains(&name))
}

/// Returns the path of the file in a folder. It stays below the folder, unless it has an empty part.
pub(crate) fn in_folder(path: &str) -> String {
    encoded(path, |name| {
        let is_reserved = [".", "..", ".git", NEW_FILE, OLD_FILE].contains(&&*name.to_ascii_lowercase());
        !is_reserved && (!cfg!(windows) || is_plain_on_windows(name))
    })
}

/// Returns the path that version 0.2.0 wrote in place of one of [`in_folder`]. It did not encode the names of the metadata.
pub(crate) fn plain_in_folder(path: &str) -> Option<String> {
    let is_metadata = |name: &str| [NEW_FILE, OLD_FILE].contains(&&*name.to_ascii_lowercase());
    let names = path.split('/').map(|name| match decoded(name) {
        plain if plain == name || is_metadata(&plain) => Some(plain),
        _ => None,
    });
    Some(names.collect::<Option<Vec<_>>>()?.join("/"))
}

/// The inverse of [`in_zip`] and [`in_folder`].
pub(crate) fn decoded(path: &str) -> String {
    percent_decode_str(path).decode_utf8_lossy().into_owned()
}

fn encoded(path: &str, is_plain: impl Fn(&str) -> bool) -> String {
    let encode = |name: &str| match name.split_at_checked(1) {
        _ if is_plain(name) => name.to_owned(),
        // Also a letter at the start, so that the name is not that of a device.
        Some((first, rest)) => format!(
            "{}{}",
            percent_encode_byte(first.as_bytes()[0]),
            utf8_percent_encode(rest, NON_ALPHANUMERIC)
        ),
        None => utf8_percent_encode(name, NON_ALPHANUMERIC).to_string(),
    };
    path.split('/').map(encode).collect::<Vec<_>>().join("/")
}

/// On Windows, a colon names a drive or a hidden stream, the end of a name loses its dots, and some names are devices.
fn is_plain_on_windows(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or_default().to_ascii_uppercase();
    let is_device = matches!(
        stem.as_bytes(),
        b"CON" | b"PRN" | b"AUX" | b"NUL" | [b'C', b'O', b'M', b'0'..=b'9'] | [b'L', b'P', b'T', b'0'..=b'9']
    );
    !is_device && !name.contains([':', '\\', '?', '|']) && !name.ends_with(['.', ' '])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_windows_takes_for_drives_streams_or_devices_are_encoded_there() {
        for name in ["C:", "a:b.yml", "..\\a", "a.", "nul", "Com1.yml", "\u{fc}:"] {
            let file = encoded(name, is_plain_on_windows);
            assert!(!is_plain_on_windows(name) && is_plain_on_windows(&file), "{name}");
            assert_eq!(decoded(&file), name);
        }
        for name in ["a.yml", ".hidden", "common.yml", "console"] {
            assert!(is_plain_on_windows(name), "{name}");
        }
    }
}
