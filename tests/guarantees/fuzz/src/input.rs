//! Splits the input of targets into values.

use std::path::Path;
use std::sync::LazyLock;
use tempfile::TempDir;

/// Splits the input at the first `mark`.
pub(crate) fn split(input: &[u8], mark: u8) -> (&[u8], &[u8]) {
    match input.iter().position(|byte| *byte == mark) {
        Some(at) => (&input[..at], &input[at + 1..]),
        None => (input, &[]),
    }
}

/// Returns the first byte, or 0 if there is none, and the rest.
pub(crate) fn first(input: &[u8]) -> (u8, &[u8]) {
    input.split_first().map_or((0, &[][..]), |(first, rest)| (*first, rest))
}

/// Splits the input into pieces. Each is preceded by its length in two bytes, little-endian. The last one may be incomplete.
pub(crate) fn pieces(mut input: &[u8]) -> Vec<&[u8]> {
    let mut pieces = Vec::new();
    while let Some((length, rest)) = input.split_first_chunk::<2>() {
        let length = usize::from(u16::from_le_bytes(*length)).min(rest.len());
        pieces.push(&rest[..length]);
        input = &rest[length..];
    }
    pieces
}

/// The inverse of [`pieces`], for seeds.
pub(crate) fn joined(pieces: &[impl AsRef<[u8]>]) -> Vec<u8> {
    let mut joined = Vec::new();
    for piece in pieces {
        let piece = piece.as_ref();
        let length = u16::try_from(piece.len()).expect("a seed is short");
        joined.extend_from_slice(&length.to_le_bytes());
        joined.extend_from_slice(piece);
    }
    joined
}

/// A temporary folder for parsers that read from files. `cargo xtask fuzz` places it in memory and removes it.
pub(crate) fn folder() -> &'static Path {
    static FOLDER: LazyLock<TempDir> = LazyLock::new(|| tempfile::tempdir().expect("a folder can be made"));
    FOLDER.path()
}

/// Runs a future on a new runtime with paused time. Drops all spawned tasks at the end.
pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime without I/O can be made");
    runtime.block_on(future)
}
