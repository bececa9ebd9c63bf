//! The style sheet and the scripts. They are compressed once, and their paths contain a hash, so that browsers can keep them.

use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::Write;
use std::sync::LazyLock;

/// The folder of the console below the prefix of the server.
const FOLDER: &str = "/ui/";
const STEM: &str = "/ui/console-";
/// The digits of the hash.
const DIGITS: usize = 16;

const STYLE_BYTES: &[u8] = include_bytes!("console.css");
const SCRIPT_BYTES: &[u8] = include_bytes!("console.js");
/// The path of [`STYLE`] below the prefix of the server.
pub(crate) const STYLE_PATH: &str = text(&path::<{ STEM.len() + DIGITS + 4 }>(STYLE_BYTES, b".css"));
/// The path of [`SCRIPT`] below the prefix of the server.
pub(crate) const SCRIPT_PATH: &str = text(&path::<{ STEM.len() + DIGITS + 3 }>(SCRIPT_BYTES, b".js"));

/// The style sheet of all pages: one file, without a build or a web font. It names each colour once, as `light-dark(light, dark)`.
pub(crate) static STYLE: Asset = Asset {
    path: STYLE_PATH,
    content_type: "text/css; charset=utf-8",
    plain: LazyLock::new(|| STYLE_BYTES),
    gzip: LazyLock::new(|| gzip(STYLE_BYTES, Compression::best())),
};

/// The script of all pages, without the lines that are comments.
pub(crate) static SCRIPT: Asset = Asset {
    path: SCRIPT_PATH,
    content_type: "text/javascript; charset=utf-8",
    plain: LazyLock::new(|| {
        let lines = text(SCRIPT_BYTES).split_inclusive('\n');
        let code: String = lines.filter(|line| !line.trim_start().starts_with("//")).collect();
        code.leak().as_bytes()
    }),
    gzip: LazyLock::new(|| gzip(*SCRIPT.plain, Compression::best())),
};

const EDITOR_BYTES: &[u8] = include_bytes!("../assets/editor/bundle.js");
/// The script that bundles the editor writes its path, because the compiler needs seconds to hash so many bytes.
pub(crate) const EDITOR_PATH: &str = include_str!("../assets/editor/bundle.path");

/// The editor. Only the pages that show a configuration load it.
pub(crate) static EDITOR: Asset = Asset {
    path: EDITOR_PATH,
    content_type: "text/javascript; charset=utf-8",
    plain: LazyLock::new(|| EDITOR_BYTES),
    gzip: LazyLock::new(|| gzip(EDITOR_BYTES, Compression::default())),
};

/// A file that pages refer to.
pub(crate) struct Asset {
    path: &'static str,
    pub content_type: &'static str,
    pub plain: LazyLock<&'static [u8]>,
    pub gzip: LazyLock<Vec<u8>>,
}

impl Asset {
    /// The link from a page.
    pub(crate) fn link(&self) -> &'static str {
        self.path.trim_start_matches(FOLDER)
    }

    /// Whether `path` is that of this file, with any hash.
    pub(crate) fn is_version_at(&self, path: &str) -> bool {
        without_hash(path).is_some_and(|asked| without_hash(self.path) == Some(asked))
    }
}

/// Returns stem and extension of a path of the form `STEM-HASH.EXTENSION`.
fn without_hash(path: &str) -> Option<(&str, &str)> {
    let (stem, rest) = path.split_once('-')?;
    let (hash, extension) = rest.split_once('.')?;
    let is_hash = hash.len() == DIGITS && hash.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hash.then_some((stem, extension))
}

/// Makes a path with the FNV-1a hash of `content`. At compile time, so that it can stand in the table of endpoints.
const fn path<const LENGTH: usize>(content: &[u8], end: &[u8]) -> [u8; LENGTH] {
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    let mut at = 0;
    while at < content.len() {
        hash = (hash ^ content[at] as u64).wrapping_mul(0x0100_0000_01b3);
        at += 1;
    }
    let mut path = [0; LENGTH];
    at = 0;
    while at < LENGTH {
        path[at] = if at < STEM.len() {
            STEM.as_bytes()[at]
        } else if at < STEM.len() + DIGITS {
            b"0123456789abcdef"[(hash >> (4 * (at - STEM.len()))) as usize & 15]
        } else {
            end[at - STEM.len() - DIGITS]
        };
        at += 1;
    }
    path
}

const fn text(bytes: &[u8]) -> &str {
    match std::str::from_utf8(bytes) {
        Ok(text) => text,
        Err(_) => panic!("a path has only ASCII characters"),
    }
}

fn gzip(bytes: &[u8], level: Compression) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), level);
    let written = encoder.write_all(bytes).and_then(|()| encoder.finish());
    written.expect("writing to memory does not fail")
}

/// Compresses a page. Quickly, because each page is sent once.
pub(crate) fn compressed(page: &[u8]) -> Vec<u8> {
    gzip(page, Compression::fast())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_all_pages_are_small_and_have_a_path_of_their_own() {
        let sizes = STYLE.gzip.len() + SCRIPT.gzip.len();
        assert!(sizes < 12_500, "{sizes} bytes: the first page must load within 20 KB");
        assert!(STYLE.path.starts_with("/ui/console-") && STYLE.path.ends_with(".css"));
        assert!(SCRIPT.link().starts_with("console-") && SCRIPT.path.ends_with(".js"));
    }
}
