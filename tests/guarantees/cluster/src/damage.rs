//! One random fault in the files of a node.

use anyhow::Context;
use muster_testkit::Random;
use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// The parts of a data folder. One is chosen first, so that the many files of one part do not hide the others.
const PARTS: [&str; 8] = [
    "raft/log",
    "raft/log",
    "raft/log",
    "raft/snapshots",
    "raft/snapshots",
    "state",
    "state",
    "",
];
/// Half of the faults hit the last bytes of a file, which were written last.
const END_BYTES: u64 = 300;
const BLOCK_BYTES: u64 = 4096;

/// Returns a folder, and all files and folders below it, sorted.
pub fn paths_below(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut found: Vec<_> = entries.flat_map(|entry| paths_below(&entry.path())).collect();
    found.push(folder.to_owned());
    found.sort();
    found
}

/// Damages or deletes one file or folder below `data_dir`. Returns its path below `data_dir`, and what was done.
///
/// A file is changed in place, so that a running node sees the damage.
///
/// # Errors
/// A running node has just deleted the chosen file.
pub fn damage_something(data_dir: &Path, random: &mut Random) -> anyhow::Result<(PathBuf, String)> {
    let paths = paths_below(&data_dir.join(random.one_of(&PARTS)));
    let path = random.one_of(&paths);
    let done = if path.is_dir() {
        fs::remove_dir_all(path).map(|()| "deleted".to_owned())
    } else {
        damage_file(path, random)
    };
    let done = done.with_context(|| path.display().to_string())?;
    Ok((path.strip_prefix(data_dir)?.to_owned(), done))
}

fn damage_file(path: &Path, random: &mut Random) -> std::io::Result<String> {
    let file = OpenOptions::new().read(true).write(true).open(path)?;
    let length = file.metadata()?.len();
    let reach = if random.coin() { length.min(END_BYTES) } else { length };
    let at = length.saturating_sub(1 + random.below(reach));
    let done = match random.below(7) {
        0..=2 if length > 0 => {
            let mut byte = [0];
            file.read_exact_at(&mut byte, at)?;
            file.write_all_at(&[byte[0] ^ (1 << random.below(8))], at)?;
            format!("flipped a bit at {at}")
        }
        3 => {
            file.set_len(at)?;
            format!("cut at {at}")
        }
        4 => {
            let start = at - at % BLOCK_BYTES;
            file.write_all_at(&vec![0; BLOCK_BYTES.min(length - start) as usize], start)?;
            format!("zeroed the block at {start}")
        }
        5 => {
            fs::remove_file(path)?;
            "deleted".to_owned()
        }
        _ => {
            let garbage: Vec<u8> = (0..=random.below(BLOCK_BYTES)).map(|_| random.number() as u8).collect();
            file.write_all_at(&garbage, length)?;
            format!("appended {} bytes", garbage.len())
        }
    };
    Ok(format!("{done} (of {length} bytes)"))
}
