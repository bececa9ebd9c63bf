//! The inputs in `tests/guarantees/fuzz/corpus`. The repository has one file for each target, and libFuzzer needs one file for each input.

#[allow(unreachable_pub, reason = "the module is public in the crate that owns it")]
#[path = "../../../../../tests/guarantees/fuzz/src/corpus.rs"]
mod corpus;

use anyhow::{Context, ensure};
use corpus::Corpus;
use std::fs;
use std::path::{Path, PathBuf};

/// The size of a target's inputs in the repository. The smallest inputs are kept. All targets together take some hundred kB, and
/// `cargo test` replays them in seconds.
const BYTES_MAX: usize = 16 * 1_024;
/// The names of inputs that found a bug begin with this. They are never removed.
const FOUND: &str = "found-";

/// The stored inputs of one target.
pub(super) struct Stored {
    file: PathBuf,
    unpacked: PathBuf,
}

impl Stored {
    /// `root` is the folder of the workspace.
    pub(super) fn of(root: &Path, target: &str) -> Self {
        Self {
            file: root.join(format!("tests/guarantees/fuzz/corpus/{target}.hex")),
            unpacked: root.join("target/fuzz/stored").join(target),
        }
    }

    /// Writes each input to a file of its own, and returns the folder that contains only these files.
    pub(super) fn unpack(&self) -> anyhow::Result<&Path> {
        if self.unpacked.exists() {
            fs::remove_dir_all(&self.unpacked)?;
        }
        fs::create_dir_all(&self.unpacked)?;
        for (name, input) in corpus::read(&self.file)? {
            fs::write(self.unpacked.join(name), input)?;
        }
        Ok(&self.unpacked)
    }

    /// Replaces the inputs by the smallest files in `folder`. Inputs that found a bug stay. Returns a summary.
    pub(super) fn pack(&self, folder: &Path) -> anyhow::Result<String> {
        let mut inputs = Vec::new();
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let input = fs::read(entry.path())?;
            inputs.push((input.len(), entry.file_name().to_string_lossy().into_owned(), input));
        }
        inputs.sort();
        let (offered, mut bytes, mut chosen) = (inputs.len(), 0, Corpus::new());
        for (length, name, input) in inputs {
            if bytes + length <= BYTES_MAX {
                bytes += length;
                chosen.insert(name, input);
            }
        }
        let summary = format!("{:>5} inputs of {offered}, {bytes} bytes", chosen.len());
        let before = corpus::read(&self.file)?.into_iter();
        chosen.extend(before.filter(|(name, _)| name.starts_with(FOUND)));
        corpus::write(&self.file, &chosen)?;
        Ok(summary)
    }

    /// Adds the file `input`, which found a bug, as `found-<name>`.
    pub(super) fn keep(&self, name: &str, input: &Path) -> anyhow::Result<()> {
        ensure!(self.file.exists(), "there is no corpus {}", self.file.display());
        let input = fs::read(input).with_context(|| input.display().to_string())?;
        let mut inputs = corpus::read(&self.file)?;
        let is_new = inputs.insert(format!("{FOUND}{name}"), input).is_none();
        ensure!(is_new, "{} contains {FOUND}{name} already", self.file.display());
        Ok(corpus::write(&self.file, &inputs)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A workspace with the corpus of one target. It is removed at the end.
    struct Workspace(PathBuf, Stored);

    impl Workspace {
        fn with(test: &str, text: &str) -> Self {
            let root = std::env::temp_dir().join(format!("muster-xtask-{test}-{}", std::process::id()));
            fs::create_dir_all(root.join("tests/guarantees/fuzz/corpus")).unwrap();
            let stored = Stored::of(&root, "udp");
            fs::write(&stored.file, text).unwrap();
            Self(root, stored)
        }
    }

    impl Drop for Workspace {
        fn drop(&mut self) {
            fs::remove_dir_all(&self.0).unwrap();
        }
    }

    #[test]
    fn a_corpus_is_the_same_after_it_is_unpacked_and_packed() {
        let text = "0a1b 000a20ff\nempty \nfound-length 61\n";
        let Workspace(_, stored) = &Workspace::with("same", text);
        fs::write(stored.unpack().unwrap().join("left-over"), "x").unwrap();
        let folder = stored.unpack().unwrap();
        assert_eq!(fs::read(folder.join("0a1b")).unwrap(), b"\0\n \xff");
        stored.pack(folder).unwrap();
        assert_eq!(fs::read_to_string(&stored.file).unwrap(), text);
    }

    #[test]
    fn a_minimized_corpus_has_the_smallest_inputs_and_those_that_found_a_bug() {
        let Workspace(root, stored) = &Workspace::with("minimized", "0a1b 00\nfound-length 61\nseed-00 01\n");
        let merged = root.join("merged");
        fs::create_dir(&merged).unwrap();
        fs::write(merged.join("large"), [0; BYTES_MAX]).unwrap();
        fs::write(merged.join("small"), "b").unwrap();
        stored.pack(&merged).unwrap();
        assert_eq!(fs::read_to_string(&stored.file).unwrap(), "found-length 61\nsmall 62\n");
    }

    #[test]
    fn an_input_is_kept_only_under_a_new_and_valid_name() {
        let Workspace(root, stored) = &Workspace::with("kept", "found-length 61\n");
        let input = root.join("crash");
        fs::write(&input, "b").unwrap();
        for name in ["length", "two words", "a/b"] {
            assert!(stored.keep(name, &input).is_err(), "{name}");
        }
        assert!(Stored::of(root, "unknown").keep("index", &input).is_err());
        stored.keep("index", &input).unwrap();
        let text = fs::read_to_string(&stored.file).unwrap();
        assert_eq!(text, "found-index 62\nfound-length 61\n");
    }

    #[test]
    fn a_damaged_line_is_reported_with_its_number() {
        for line in ["b 6", "b 6x", "b", "../b 61", "a 62"] {
            let Workspace(_, stored) = &Workspace::with("damaged", &format!("a 61\n{line}\n"));
            let error = stored.unpack().unwrap_err().to_string();
            assert!(error.contains("udp.hex:2: "), "{line}: {error}");
        }
    }
}
