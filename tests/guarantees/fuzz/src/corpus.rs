//! The stored inputs of one target, packed in one file. `cargo xtask fuzz` includes this module, too.
//!
//! Each line is one input: its name, a space, and its bytes in hexadecimal. The lines are sorted by name.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

/// Inputs by their names.
pub type Corpus = BTreeMap<String, Vec<u8>>;

/// Reads a corpus. A file that does not exist is an empty corpus.
///
/// # Errors
/// Fails if the file cannot be read, if a line is no input, or if two inputs have the same name.
pub fn read(file: &Path) -> io::Result<Corpus> {
    let text = match fs::read_to_string(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        text => text.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", file.display())))?,
    };
    let mut corpus = Corpus::new();
    for (line, number) in text.lines().zip(1..) {
        let invalid = |what| io::Error::new(ErrorKind::InvalidData, format!("{}:{number}: {what}", file.display()));
        let (name, input) = parse(line).ok_or_else(|| invalid("expected a name and bytes in hexadecimal"))?;
        if corpus.insert(name.to_owned(), input).is_some() {
            return Err(invalid("another input has the same name"));
        }
    }
    Ok(corpus)
}

/// Replaces the file by `corpus`.
///
/// # Errors
/// Fails if a name has other characters than letters, digits, `-` and `_`, or if the file cannot be written.
pub fn write(file: &Path, corpus: &Corpus) -> io::Result<()> {
    let mut text = String::new();
    for (name, input) in corpus {
        if !is_name(name) {
            let message = format!("the name {name:?} may only contain letters, digits, - and _");
            return Err(io::Error::new(ErrorKind::InvalidInput, message));
        }
        let hex: String = input.iter().map(|byte| format!("{byte:02x}")).collect();
        text += &format!("{name} {hex}\n");
    }
    fs::write(file, text)
}

fn parse(line: &str) -> Option<(&str, Vec<u8>)> {
    let (name, hex) = line.split_once(' ').filter(|(name, _)| is_name(name))?;
    let digit = |digit: &u8| char::from(*digit).to_digit(16);
    let byte = |pair: &[u8]| Some((digit(pair.first()?)? * 16 + digit(pair.get(1)?)?) as u8);
    Some((name, hex.as_bytes().chunks(2).map(byte).collect::<Option<_>>()?))
}

/// A name is also the name of a file, when the corpus is unpacked for libFuzzer.
fn is_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_')
}
