//! Reads passwords without showing them.

use anyhow::{Context, ensure};
use rpassword::ConfigBuilder;
use std::io::{self, IsTerminal};

/// Returns a random password. Servers know its form, and check it much faster than one that a person has chosen.
pub(crate) fn generate() -> String {
    format!("muster_{}", random_digits::<16>())
}

/// Returns random bytes as hexadecimal digits. The generator of `rand` is cryptographic, and seeded by the system.
pub(crate) fn random_digits<const BYTES: usize>() -> String {
    let bytes: [u8; BYTES] = rand::random();
    hex::encode(bytes)
}

/// Generates a new password, or asks for it.
pub(crate) fn new(is_generated: bool) -> anyhow::Result<String> {
    if is_generated { Ok(generate()) } else { read_new() }
}

/// Asks for a new password, on a terminal twice.
pub(crate) fn read_new() -> anyhow::Result<String> {
    let password = read("New password")?;
    if io::stdin().is_terminal() {
        ensure!(read("Repeat it")? == password, "the passwords differ");
    }
    Ok(password)
}

/// Asks for a password on the terminal. If standard input is a file or a pipe, reads its next line.
pub(crate) fn read(question: &str) -> anyhow::Result<String> {
    if !io::stdin().is_terminal() {
        return muster_text::read_secret_line().context("cannot read the password");
    }
    let mut stderr = io::stderr();
    let config = ConfigBuilder::new()
        .input_file_path(muster_runtime::system::terminal())
        .output_writer(&mut stderr);
    let password = rpassword::prompt_password_with_config(format!("{question}: "), config.build());
    let password = password.context("cannot read the password")?;
    ensure!(!password.is_empty(), "the password is empty");
    Ok(password)
}
