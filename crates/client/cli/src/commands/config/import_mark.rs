//! The end of the note of each version that an exported folder imports. By it, each checkout finds the imports of the folder.

use md5::{Digest, Md5};

/// The longest note that servers accept.
const NOTE_CHARS_MAX: usize = 256;

pub(super) struct ImportMark {
    /// The start of the mark, which all users of the folder share.
    of_folder: String,
    whole: String,
}

impl ImportMark {
    /// `user` is empty without a login.
    pub(super) fn new(folder: &str, user: &str) -> Self {
        let of_folder = format!("[folder {folder}-");
        let user_hash = format!("{:x}", Md5::digest(user));
        let whole = format!("{of_folder}{user_hash:.8}]");
        Self { of_folder, whole }
    }

    /// Shortens a note that leaves no room for the mark.
    pub(super) fn added_to(&self, note: &str) -> String {
        let room = NOTE_CHARS_MAX - self.whole.len() - 1;
        let kept: String = note.trim().chars().take(room).collect();
        format!("{kept} {}", self.whole).trim_start().to_owned()
    }

    pub(super) fn has_same_folder(&self, note: &str) -> bool {
        note.contains(&self.of_folder)
    }

    pub(super) fn has_same_user(&self, note: &str) -> bool {
        note.ends_with(&self.whole)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_names_its_folder_and_user_and_fits_into_every_note() {
        let mark = ImportMark::new("f", "abc");
        // The MD5 of "abc" is from RFC 1321.
        assert_eq!(mark.added_to("why"), "why [folder f-90015098]");
        let note = mark.added_to(&"é".repeat(NOTE_CHARS_MAX));
        assert_eq!(note.chars().count(), NOTE_CHARS_MAX);
        for (folder, user, expected) in [
            ("f", "abc", (true, true)),
            ("f", "", (true, false)),
            ("g", "abc", (false, false)),
        ] {
            let other = ImportMark::new(folder, user);
            assert_eq!((other.has_same_folder(&note), other.has_same_user(&note)), expected);
        }
    }
}
