//! Reads files and standard input, up to a limit.

use crate::encoding::{decode_unicode, refuse_other_formats, utf16_of};
use crate::{Cause, Encoding, Error, decode, unify_line_ends};
use std::fmt;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::{Path, PathBuf};

/// The limit for settings, keys and certificates. The list of all public authorities has about 220 KB.
pub const SMALL_BYTES_MAX: usize = 4 << 20;

/// The limit of [`open`] for UTF-16, which it decodes at once.
const UTF16_BYTES_MAX: usize = 1 << 30;

/// Where a text comes from. Paths convert into it, and `None` is standard input.
#[derive(Clone, Copy, Debug)]
pub enum Source<'a> {
    File(&'a Path),
    StandardInput,
}

impl<'a> Source<'a> {
    /// The source that an argument of a command names: `-` is standard input.
    pub fn argument(path: &'a Path) -> Self {
        (path != Path::new("-")).then_some(path).into()
    }

    /// Adds the name of the source to a cause.
    pub fn error(self, cause: Cause) -> Error {
        let name = self.to_string();
        Error { name, cause }
    }

    fn open(self) -> Result<Box<dyn Read + Send>, Cause> {
        Ok(match self {
            Self::File(path) => Box::new(File::open(path)?),
            Self::StandardInput => Box::new(io::stdin()),
        })
    }
}

impl<'a> From<&'a Path> for Source<'a> {
    fn from(path: &'a Path) -> Self {
        Self::File(path)
    }
}

impl<'a> From<&'a PathBuf> for Source<'a> {
    fn from(path: &'a PathBuf) -> Self {
        Self::File(path)
    }
}

impl<'a> From<Option<&'a Path>> for Source<'a> {
    fn from(path: Option<&'a Path>) -> Self {
        path.map_or(Self::StandardInput, Self::File)
    }
}

impl fmt::Display for Source<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::StandardInput => f.write_str("standard input"),
        }
    }
}

/// Reads all bytes, unchanged.
///
/// # Errors
/// The source cannot be read, or has more than `bytes_max` bytes.
pub fn read_bytes<'a>(source: impl Into<Source<'a>>, bytes_max: usize) -> Result<Vec<u8>, Error> {
    let source = source.into();
    let is_too_large = |path: &Path| {
        path.metadata()
            .is_ok_and(|file| file.is_file() && file.len() > bytes_max as u64)
    };
    let read = match source {
        Source::File(path) if is_too_large(path) => Err(Cause::TooLarge { bytes_max }),
        _ => source.open().and_then(|input| read_all(input, bytes_max)),
    };
    read.map_err(|cause| source.error(cause))
}

/// As [`std::fs::read`], for a file of at most [`SMALL_BYTES_MAX`] bytes. The error does not name the file.
///
/// # Errors
/// Those of [`read_bytes`].
pub fn read_small(path: &Path) -> io::Result<Vec<u8>> {
    read_bytes(path, SMALL_BYTES_MAX).map_err(|error| match error.cause {
        Cause::Io(error) => error,
        other => io::Error::other(other),
    })
}

fn read_all(input: impl Read, bytes_max: usize) -> Result<Vec<u8>, Cause> {
    let (limit, mut bytes) = ((bytes_max as u64).saturating_add(1), Vec::new());
    if input.take(limit).read_to_end(&mut bytes)? > bytes_max {
        return Err(Cause::TooLarge { bytes_max });
    }
    Ok(bytes)
}

/// Opens a text of any size in UTF-8 or UTF-16. The reader gives UTF-8 without a byte order mark, and the caller limits its lines.
///
/// # Errors
/// The source cannot be read, or does not start as a text.
pub fn open<'a>(source: impl Into<Source<'a>>) -> Result<Box<dyn BufRead + Send>, Error> {
    let source = source.into();
    let open = || -> Result<Box<dyn BufRead + Send>, Cause> {
        let (mut input, mut start) = (source.open()?, Vec::new());
        input.by_ref().take(8).read_to_end(&mut start)?;
        refuse_other_formats(&start)?;
        if utf16_of(&start).is_some() {
            let bytes = read_all(start.as_slice().chain(input), UTF16_BYTES_MAX)?;
            return Ok(Box::new(Cursor::new(decode_unicode(&bytes)?.into_owned())));
        }
        let start = start.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&start).to_vec();
        Ok(Box::new(BufReader::new(Cursor::new(start).chain(input))))
    };
    open().map_err(|cause| source.error(cause))
}

/// Reads a text whose encoding the user can name, and keeps its line ends.
///
/// # Errors
/// Those of [`read_bytes`] and [`decode`].
pub fn read<'a>(source: impl Into<Source<'a>>, bytes_max: usize, named: Option<Encoding>) -> Result<String, Error> {
    let source = source.into();
    let bytes = read_bytes(source, bytes_max)?;
    Ok(decode(&bytes, named).map_err(|cause| source.error(cause))?.into_owned())
}

/// Reads a small text, such as settings, keys or certificates. Its lines end with LF.
///
/// # Errors
/// Those of [`read`], with the limit [`SMALL_BYTES_MAX`].
pub fn read_lines<'a>(source: impl Into<Source<'a>>) -> Result<String, Error> {
    let source = source.into();
    let bytes = read_bytes(source, SMALL_BYTES_MAX)?;
    let text = decode_unicode(&bytes).map_err(|cause| source.error(cause))?;
    Ok(unify_line_ends(&text))
}

/// Reads a file with one secret. Removes empty lines around it, and keeps spaces, which can be part of a password.
///
/// # Errors
/// The source cannot be read, is not Unicode, is empty, or has several lines.
pub fn read_secret<'a>(source: impl Into<Source<'a>>) -> Result<String, Error> {
    let source = source.into();
    secret(&read_bytes(source, SMALL_BYTES_MAX)?).map_err(|cause| source.error(cause))
}

/// Reads the next line of standard input as a secret. Does not wait for the end of the input.
///
/// # Errors
/// Those of [`read_secret`].
pub fn read_secret_line() -> Result<String, Error> {
    let read = next_line(io::stdin().lock()).and_then(|line| secret(&line));
    read.map_err(|cause| Source::StandardInput.error(cause))
}

fn next_line(input: impl BufRead) -> Result<Vec<u8>, Cause> {
    let mut line = Vec::new();
    for byte in input.bytes() {
        line.push(byte?);
        let is_complete = match utf16_of(&line) {
            None => line.ends_with(b"\n"),
            Some(order) if order == encoding_rs::UTF_16LE => line.len() % 2 == 0 && line.ends_with(b"\n\0"),
            Some(_) => line.len() % 2 == 0 && line.ends_with(b"\0\n"),
        };
        if is_complete {
            break;
        }
        if line.len() > SMALL_BYTES_MAX {
            let bytes_max = SMALL_BYTES_MAX;
            return Err(Cause::TooLarge { bytes_max });
        }
    }
    Ok(line)
}

fn secret(bytes: &[u8]) -> Result<String, Cause> {
    let text = decode_unicode(bytes)?;
    let lines = text.split(['\r', '\n']).filter(|line| !line.is_empty());
    let mut filled = lines.clone().filter(|line| !line.trim().is_empty());
    let secret = filled.next().or(lines.clone().next()).ok_or(Cause::Empty)?;
    match filled.next() {
        None => Ok(secret.to_owned()),
        Some(_) => Err(Cause::SeveralLines),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_the_file_and_the_cause() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        assert!(read(&path, 4, None).unwrap_err().is_not_found());
        std::fs::write(&path, "a\r\nb\r").unwrap();
        assert_eq!(read(&path, 5, None).unwrap(), "a\r\nb\r");
        assert_eq!(read_lines(&path).unwrap(), "a\nb\n");
        let message = format!("{}: is larger than the limit of 4 bytes", path.display());
        assert_eq!(read(&path, 4, None).unwrap_err().to_string(), message);
    }

    #[test]
    fn a_long_text_is_opened_as_utf8() {
        let folder = tempfile::tempdir().unwrap();
        let (path, text) = (folder.path().join("file"), "\u{feff}{\"a\":\"\u{4e2d}\"}\r\n");
        for bytes in [
            text.into(),
            text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>(),
        ] {
            std::fs::write(&path, bytes).unwrap();
            assert_eq!(io::read_to_string(open(&path).unwrap()).unwrap(), text[3..]);
        }
    }

    #[test]
    fn a_secret_keeps_its_spaces_and_loses_marks_and_line_ends() {
        for text in [" a b ", " a b \n", "\u{feff} a b \r\n", "\n a b \r\n \r\n"] {
            assert_eq!(secret(text.as_bytes()).unwrap(), " a b ");
        }
        assert!(matches!(secret("\u{feff}\r\n".as_bytes()), Err(Cause::Empty)));
        assert!(matches!(secret(b"a\nb"), Err(Cause::SeveralLines)));
        assert!(matches!(secret(b"\xc3\xdc\xc2\xeb"), Err(Cause::NotUnicode { .. })));
    }

    #[test]
    fn each_line_of_a_pipe_is_one_secret() {
        let text = "\u{feff}old\u{4e0a}\r\nnew\r\n";
        let little: Vec<_> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<_> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        // Only the first line of UTF-16 has the byte order mark.
        for (mut input, second) in [(text.as_bytes(), Some("new")), (&little, None), (&big, None)] {
            let mut next = || secret(&next_line(&mut input).unwrap()).ok();
            assert_eq!((next().as_deref(), next().as_deref()), (Some("old\u{4e0a}"), second));
        }
    }
}
