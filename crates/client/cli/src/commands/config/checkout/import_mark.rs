//! The end of the note of each version that comes from an exported folder. By it, each checkout finds what the others have published.
//!
//! | part | says |
//! | --- | --- |
//! | `[commit ID@SECONDS]` | which commit has the content, if one has. It comes first |
//! | `[folder FOLDER-USER]` | that an import has written the version |
//! | `[file of FOLDER]` | that `config set` has |
//!
//! Histories keep these parts, so a new meaning needs a new word.

use super::seen::{Commit, Writer};
use muster_config_files::md5_of;

/// The longest note that servers accept.
const NOTE_CHARS_MAX: usize = 256;

pub(crate) struct ImportMark {
    folder: String,
    last_part: String,
    commit: Option<Commit>,
}

impl ImportMark {
    /// `user` is empty without a login.
    pub(crate) fn of_import(folder: &str, user: &str, commit: Option<Commit>) -> Self {
        let user_hash = md5_of(user);
        Self {
            folder: folder.to_owned(),
            last_part: format!("[folder {folder}-{user_hash:.8}]"),
            commit,
        }
    }

    pub(crate) fn of_file(folder: &str, commit: Option<Commit>) -> Self {
        Self {
            folder: folder.to_owned(),
            last_part: format!("[file of {folder}]"),
            commit,
        }
    }

    /// Shortens a note that leaves no room for the mark.
    pub(crate) fn added_to(&self, note: &str) -> String {
        let commit = self.commit.map(|it| format!("[commit {:012x}@{}] ", it.id, it.time_s));
        let mark = commit.unwrap_or_default() + &self.last_part;
        let kept: String = note.trim().chars().take(NOTE_CHARS_MAX - mark.len() - 1).collect();
        format!("{kept} {mark}").trim_start().to_owned()
    }

    /// Returns what a note says to the import that has this mark.
    pub(crate) fn read(&self, note: &str) -> (Writer, Option<Commit>) {
        if note.contains(&format!("[folder {}-", self.folder)) {
            let is_same_user = note.ends_with(&self.last_part);
            (Writer::Import { is_same_user }, commit_in(note))
        } else if note.ends_with(&Self::of_file(&self.folder, None).last_part) {
            (Writer::SetFile, commit_in(note))
        } else {
            (Writer::Other, None)
        }
    }
}

fn commit_in(note: &str) -> Option<Commit> {
    let part = note.rsplit('[').nth(1)?;
    let (id, time_s) = part.strip_prefix("commit ")?.strip_suffix("] ")?.split_once('@')?;
    Some(Commit {
        id: u64::from_str_radix(id, 16).ok()?,
        time_s: time_s.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_names_its_folder_user_and_commit_and_fits_into_every_note() {
        let commit = Some(Commit { id: 0xab, time_s: 7 });
        let [own, other] = [true, false].map(|is_same_user| Writer::Import { is_same_user });
        let reader = ImportMark::of_import("f", "abc", None);
        // The MD5s are from RFC 1321.
        for (mark, text, expected) in [
            (
                ImportMark::of_import("f", "abc", None),
                "[folder f-90015098]",
                (own, None),
            ),
            (
                ImportMark::of_import("f", "", commit),
                "[commit 0000000000ab@7] [folder f-d41d8cd9]",
                (other, commit),
            ),
            (
                ImportMark::of_file("f", commit),
                "[commit 0000000000ab@7] [file of f]",
                (Writer::SetFile, commit),
            ),
            (
                ImportMark::of_import("g", "abc", None),
                "[folder g-90015098]",
                (Writer::Other, None),
            ),
        ] {
            assert_eq!(mark.added_to("why"), format!("why {text}"));
            let note = mark.added_to(&"é".repeat(NOTE_CHARS_MAX));
            assert_eq!((note.chars().count(), reader.read(&note)), (NOTE_CHARS_MAX, expected));
        }
    }
}
