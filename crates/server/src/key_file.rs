//! Reads a file with keys that `muster key new` has made, one in each line. The first encrypts, and all decrypt.

use anyhow::{Context, ensure};
use muster_net::tls::parse_cluster_key;
use muster_storage::{Key, Keys};
use std::path::Path;

/// As the first line: nothing new is encrypted.
const NONE: &str = "none";

/// Returns the lines with their numbers, without empty ones and comments.
fn lines(path: &Path) -> anyhow::Result<Vec<(usize, String)>> {
    let text = muster_text::decode_keys(&muster_text::read_bytes(path, muster_text::SMALL_BYTES_MAX)?);
    let lines = (1..).zip(text.lines().map(|line| line.trim().to_owned()));
    Ok(lines
        .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
        .collect())
}

fn parse(path: &Path, (number, line): &(usize, String)) -> anyhow::Result<Key> {
    let key = parse_cluster_key(line).map(Key::new);
    key.with_context(|| {
        format!(
            "{} contains no key of 64 hexadecimal digits in line {number}",
            path.display()
        )
    })
}

/// Reads the keys of a data folder.
pub(crate) fn read(path: &Path) -> anyhow::Result<Keys> {
    let lines = lines(path)?;
    ensure!(!lines.is_empty(), "{} contains no key", path.display());
    let current = (lines[0].1 != NONE).then(|| parse(path, &lines[0])).transpose()?;
    let others = lines[1..]
        .iter()
        .filter(|(_, line)| line != NONE)
        .map(|line| parse(path, line));
    Ok(Keys::new(current, others.collect::<Result<_, _>>()?))
}

/// Reads the keys of backups, which `none` does not turn off. Any text may follow the first key.
pub(crate) fn read_for_backups(path: &Path) -> anyhow::Result<Keys> {
    let lines = lines(path)?;
    let mut keys = lines
        .iter()
        .filter(|(_, line)| line != NONE)
        .map(|line| parse(path, line));
    let first = keys.next().with_context(|| {
        format!(
            "{} contains no key, and `none` does not count for backups",
            path.display()
        )
    })??;
    Ok(Keys::new(Some(first), keys.flatten().collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_encrypts_and_a_wrong_line_is_named_but_not_shown() {
        let (file, a, b) = (
            tempfile::NamedTempFile::new().unwrap(),
            "11".repeat(32),
            "22".repeat(32),
        );
        let read = |text: String| {
            std::fs::write(&file, text).unwrap();
            read(file.path()).map(|keys| (keys.fingerprint(), keys.all().count()))
        };
        let first = Key::new([0x11; 32]).fingerprint();
        assert_eq!(
            read(format!("\u{feff}# new\r\n {a}\r\n\r\n{b}")).unwrap(),
            (Some(first), 2)
        );
        assert_eq!(read(format!("none\n{a}\n")).unwrap(), (None, 1));
        assert_eq!(read_for_backups(file.path()).unwrap().fingerprint(), Some(first));
        assert!(read("# nothing\n".to_owned()).is_err());
        let error = read(format!("{a}\n{b}0")).unwrap_err().to_string();
        assert!(error.ends_with("line 2") && !error.contains(&b), "{error}");
    }
}
