//! Keeps a secret out of all output when somebody gives it instead of the path of its file.
//!
//! Errors, the log and metrics name a file that cannot be read. So the program refuses such a value before it opens the file, and names
//! only the flag or the setting. A password can be any text, so a value counts as a path only if it clearly is one.

use clap::{Arg, ArgMatches, Command};
use serde_json::Value;
use std::path::{Path, PathBuf};

pub(crate) const NO_FILE: &str =
    "names no file. It takes the path of a file, not the secret itself, so its value is not shown";
const HIDDEN: &str = "(names no file, and is not shown)";
const EXTENSIONS: [&str; 9] = ["key", "pem", "crt", "der", "txt", "secret", "json", "yaml", "yml"];

/// Whether the setting or flag with this name takes the path of a secret. The file of a certificate can hold its key too.
pub(crate) fn takes_secret_file(name: &str) -> bool {
    match name.rsplit(['.', '_', '-']).next() {
        Some("key" | "certificate" | "kubeconfig" | "token") => true,
        Some("file") => name != "file" && !name.ends_with("audit_file"),
        _ => false,
    }
}

/// Whether `value` names no file, and is not clearly a path either.
pub(crate) fn may_be_secret(value: &Path) -> bool {
    // Base64 can begin with a slash, so the root does not count.
    let folder = value.parent().filter(|folder| folder.parent().is_some());
    if value == Path::new("-") || value.exists() || folder.is_some_and(Path::is_dir) {
        return false;
    }
    let has_extension = EXTENSIONS.iter().any(|known| value.extension() == Some(known.as_ref()));
    let is_path = has_plain_characters(value) && (folder.is_some() || has_extension);
    !is_path
}

fn has_plain_characters(path: &Path) -> bool {
    let is_plain = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || "/._-~".contains(it);
    path.to_string_lossy().chars().all(is_plain)
}

/// Replaces the values in a tree of settings that may be secrets, and returns their keys. `key` is that of `tree` itself.
pub(crate) fn hide(key: &str, tree: &mut Value) -> Vec<String> {
    match tree {
        Value::Object(fields) => {
            let key_of = |name: &str| format!("{key}.{name}").trim_start_matches('.').to_owned();
            fields
                .iter_mut()
                .flat_map(|(name, value)| hide(&key_of(name), value))
                .collect()
        }
        Value::Array(values) => values.iter_mut().flat_map(|value| hide(key, value)).collect(),
        Value::String(text) if takes_secret_file(key) && may_be_secret(Path::new(text)) => {
            HIDDEN.clone_into(text);
            vec![key.to_owned()]
        }
        _ => Vec::new(),
    }
}

fn is_secret_flag(flag: &Arg) -> bool {
    let takes_file = flag.get_value_names().is_some_and(|names| names == ["FILE"]);
    takes_file && flag.get_long().is_some_and(takes_secret_file)
}

/// Lets the flags for secret files take a value that begins with `-`, as PEM does. The parser would quote it as an unknown flag.
pub fn accepting_pem(command: Command) -> Command {
    let command = command.mut_args(|flag| match is_secret_flag(&flag) {
        true => flag.allow_hyphen_values(true),
        false => flag,
    });
    command.mut_subcommands(accepting_pem)
}

/// Checks the flags of `command` and of its chosen subcommands. The flags of `muster server` are checked as settings.
///
/// # Errors
/// A flag may have got a secret instead of a path.
pub fn check_flags(command: &Command, given: &ArgMatches) -> anyhow::Result<()> {
    for flag in command.get_arguments().filter(|flag| is_secret_flag(flag)) {
        if let Ok(Some(value)) = given.try_get_one::<PathBuf>(flag.get_id().as_str()) {
            anyhow::ensure!(
                !may_be_secret(value),
                "--{} {NO_FILE}",
                flag.get_long().unwrap_or_default()
            );
        }
    }
    let chosen = given
        .subcommand()
        .and_then(|(name, given)| Some((command.find_subcommand(name)?, given)));
    chosen.map_or(Ok(()), |(command, given)| check_flags(command, given))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_shown_only_if_it_is_clearly_a_path() {
        let folder = tempfile::tempdir().unwrap();
        let mistyped = folder.path().join("Cluster.kye").display().to_string();
        for path in [
            &mistyped,
            "cluster.key",
            "/unmounted/admin-password",
            "secrets/ldap",
            "-",
        ] {
            assert!(!may_be_secret(Path::new(path)), "{path}");
        }
        for secret in [
            &"0f".repeat(32),
            "hunter2",
            "correct.horse",
            "/9j4AAQ=",
            "Zm9v/YmFy/cXV4",
            "ann:pass/word",
            "https://chat.example/hooks/abc",
            "-----BEGIN PRIVATE KEY-----\nMC4C/AQAw\n",
        ] {
            assert!(may_be_secret(Path::new(secret)), "{secret}");
        }
    }
}
