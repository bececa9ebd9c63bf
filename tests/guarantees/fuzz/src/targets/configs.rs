//! Files with configurations, and their contents.

use crate::files::{expanded, zipped};
use crate::memory::peak_of;
use muster_config_files::{Limits, Secrets, ZipFormat, check_syntax, diff, mask, read, write_zip};
use rustix::time::{ClockId, clock_gettime};
use std::time::Duration;

const LIMITS: Limits = Limits {
    entries: 100,
    bytes: 1 << 20,
};

const LARGE_BYTES: usize = 128 << 10;
/// Generous, because the counters of the fuzzer slow the code down.
const CPU_TIME_PER_BYTE: Duration = Duration::from_micros(10);
const FORMATS: [&str; 5] = ["yaml", "properties", "json", "xml", "toml"];

/// No file or content causes a panic, what is imported can be exported, and masking keeps the lines.
pub(crate) fn config_files(input: &[u8]) {
    for item in read(input, LIMITS).map(|bundle| bundle.items).unwrap_or_default() {
        write_zip([item], ZipFormat::New).expect("a configuration can be exported");
    }
    let text = String::from_utf8_lossy(input);
    for format in FORMATS {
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

/// Every reader needs memory and time in proportion to its input.
pub(crate) fn large_files(input: &[u8]) {
    let text = expanded(&String::from_utf8_lossy(input), LARGE_BYTES);
    let within = |reader: &str, bytes_per_byte, work: &dyn Fn()| check_cost(reader, text.len(), bytes_per_byte, work);
    within("dump", 48, &|| drop(read(text.as_bytes(), LIMITS)));
    // Most of it is for the tokens that the parser reads ahead, and does not grow with the file.
    for name in [".metadata.yml", ".meta.yml"] {
        let file = zipped(name, &text);
        within(name, 96, &|| drop(read(&file, LIMITS)));
    }
    for format in FORMATS {
        within(format, 1_024, &|| drop(check_syntax(format, &text)));
    }
    within("mask", 32, &|| drop(mask(&text)));
    let (old, new) = text.split_at_checked(text.len() / 2).unwrap_or((&text, ""));
    within("difference", 128, &|| drop(diff(old, new, Secrets::Masked)));
}

/// Only the fuzzer checks the CPU time, because tests must also pass unoptimised and on a slow machine.
fn check_cost(reader: &str, bytes: usize, bytes_per_byte: usize, work: &dyn Fn()) {
    let bytes = bytes.max(LARGE_BYTES);
    let before = thread_cpu_time();
    let peak = peak_of(work);
    let time = thread_cpu_time().saturating_sub(before);
    assert!(peak <= bytes * bytes_per_byte, "{reader}: {peak} bytes for {bytes}");
    let is_slow = cfg!(feature = "engine") && time > CPU_TIME_PER_BYTE * bytes as u32;
    assert!(!is_slow, "{reader}: {time:?} of CPU time for {bytes} bytes");
}

/// Unlike the wall clock, this clock stops while other programs have the CPU.
fn thread_cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).expect("CPU time is not negative")
}
