//! Reads passwords without showing them.

use anyhow::{Context, ensure};
use rpassword::ConfigBuilder;
use std::fs::File;
use std::io::{self, IsTerminal, Read};

const RANDOM: &str = "/dev/urandom";
const TERMINAL: &str = "/dev/tty";

/// Returns a random password. Servers know its form, and check it much faster than one that a person has chosen.
pub(crate) fn generate() -> anyhow::Result<String> {
    Ok(format!("muster_{}", random_digits::<16>()?))
}

/// Returns random bytes as hexadecimal digits.
pub(crate) fn random_digits<const BYTES: usize>() -> anyhow::Result<String> {
    let mut bytes = [0; BYTES];
    let read = File::open(RANDOM).and_then(|mut source| source.read_exact(&mut bytes));
    read.context(RANDOM)?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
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
    // A command that `su -c` has started has no controlling terminal.
    let terminal = if File::open(TERMINAL).is_ok() {
        TERMINAL
    } else {
        "/dev/stdin"
    };
    let config = ConfigBuilder::new()
        .input_file_path(terminal)
        .output_writer(io::stderr());
    let password = rpassword::prompt_password_with_config(format!("{question}: "), config.build());
    let password = password.context("cannot read the password")?;
    ensure!(!password.is_empty(), "the password is empty");
    Ok(password)
}
