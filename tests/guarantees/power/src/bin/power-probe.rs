//! Executes the file operations in its arguments and then kills itself. The tests of the shim use it.
//!
//! Prints `STEP: error` for an operation that fails, and continues.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt;
use std::process::Command;

fn main() {
    for step in std::env::args().skip(1) {
        if let Err(error) = play(&step) {
            let _ = writeln!(io::stdout(), "{step}: {error}");
        }
    }
    let me = std::process::id().to_string();
    // A minimal system has `kill` only in its shell.
    let _ = Command::new("sh").args(["-c", "kill -9 $0", &me]).status();
}

fn play(step: &str) -> io::Result<()> {
    let words: Vec<_> = step.split(' ').collect();
    match words[..] {
        ["create", path] => File::create_new(path).map(drop),
        ["write", path, at, bytes] => write_at(path, number(at)?, bytes.as_bytes()),
        // writes the letter `times` times
        ["fill", path, at, letter, times] => {
            write_at(path, number(at)?, letter.repeat(number(times)? as usize).as_bytes())
        }
        ["append", path, bytes] => OpenOptions::new().append(true).open(path)?.write_all(bytes.as_bytes()),
        ["empty", path] => File::create(path).map(drop),
        ["length", path, length] => OpenOptions::new().write(true).open(path)?.set_len(number(length)?),
        ["sync", path] => File::open(path)?.sync_data(),
        ["mkdir", path] => fs::create_dir(path),
        ["rename", from, to] => fs::rename(from, to),
        ["copy", from, to] => fs::copy(from, to).map(drop),
        ["remove", path] => fs::remove_file(path),
        ["remove-all", path] => fs::remove_dir_all(path),
        ["read", path] => io::stdout()
            .write_all(&fs::read(path)?)
            .and_then(|()| io::stdout().flush()),
        _ => Err(io::Error::other("no such step")),
    }
}

fn number(text: &str) -> io::Result<u64> {
    text.parse().map_err(io::Error::other)
}

fn write_at(path: &str, at: u64, bytes: &[u8]) -> io::Result<()> {
    OpenOptions::new().write(true).open(path)?.write_all_at(bytes, at)
}
