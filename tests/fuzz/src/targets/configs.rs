//! Files with configurations, and their contents.

use muster_config_files::{Limits, Secrets, ZipFormat, check_syntax, diff, mask, read, write_zip};

const LIMITS: Limits = Limits {
    entries: 100,
    bytes: 1 << 20,
};

/// No file or content causes a panic, what is imported can be exported, and masking keeps the lines.
pub(crate) fn config_files(input: &[u8]) {
    for item in read(input, LIMITS).map(|bundle| bundle.items).unwrap_or_default() {
        write_zip(&[item], ZipFormat::New).expect("a configuration can be exported");
    }
    let text = String::from_utf8_lossy(input);
    for format in ["yaml", "properties", "json", "xml", "toml"] {
        assert!(
            check_syntax(format, &text)
                .err()
                .is_none_or(|error| error.line > 0 && error.column > 0)
        );
    }
    let masked = mask(&text);
    assert_eq!(masked.matches('\n').count(), text.matches('\n').count());
    assert_eq!(diff(&text, &masked, Secrets::Masked).hunks.is_empty(), masked == text);
}
