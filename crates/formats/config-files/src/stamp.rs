//! The comment of a zip export, which shows that nobody has edited the file. Nacos would report an entry of its own as unknown.

use crate::md5_of_parts;

/// A zip ends with the length of its comment, and the comment.
const NO_COMMENT: [u8; 2] = [0, 0];

fn ending(body: &[u8], origin: &str) -> Vec<u8> {
    let digest = md5_of_parts([origin.as_bytes(), body]);
    let comment = format!("muster export 1 {digest}");
    [&(comment.len() as u16).to_le_bytes(), comment.as_bytes()].concat()
}

/// Adds the stamp to a zip of [`write_zip`](crate::write_zip). `origin` names the cluster and the namespace.
pub fn stamped(mut zip: Vec<u8>, origin: &str) -> Vec<u8> {
    debug_assert!(zip.ends_with(&NO_COMMENT));
    zip.truncate(zip.len() - NO_COMMENT.len());
    zip.extend(ending(&zip, origin));
    zip
}

/// Whether the file is exactly what [`stamped`] has returned for this origin.
pub fn has_stamp(file: &[u8], origin: &str) -> bool {
    let body_length = file.len().saturating_sub(ending(&[], origin).len());
    let (body, end) = file.split_at(body_length);
    end == ending(body, origin)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stamp_holds_only_for_the_same_bytes_and_origin() {
        // The MD5 of "abc", from RFC 1321.
        let mut file = b"c\x30\0muster export 1 900150983cd24fb0d6963f7d28e17f72".to_vec();
        assert_eq!(stamped(b"c\0\0".to_vec(), "ab"), file);
        assert!(has_stamp(&file, "ab") && !has_stamp(&file, "other") && !has_stamp(b"", "ab"));
        file[0] += 1;
        assert!(!has_stamp(&file, "ab"));
    }
}
