//! The memory that a node needs for files and contents that are made to cost much.

use muster_config_files::{Limits, Secrets, check_syntax, diff, read, unified_diff};
use muster_fuzz::files::{expanded, zipped};
use muster_fuzz::memory::peak_of;

const MIB: usize = 1 << 20;

#[allow(clippy::print_stdout, reason = "prints the figures")]
fn check(what: &str, mib_max: usize, work: impl FnOnce()) {
    let mib = peak_of(work).div_ceil(MIB);
    println!("{mib:4} MiB for {what:?}");
    assert!(mib <= mib_max, "{mib} MiB for {what:?}");
}

// in its own program, because memory is counted for the whole process
#[test]
#[ignore = "slow: parses files of megabytes in one thread"]
fn costly_files_and_contents_need_little_memory() {
    let long_key = format!("? {}\n:\n{}", "k".repeat(100_000), "- {}\n".repeat(4_000));
    let file = zipped(".metadata.yml", &long_key);
    check("a long key", 1, || drop(read(&file, Limits::UPLOAD)));
    for (name, pattern) in [
        (".metadata.yml", &*format!("? {}\n:\n§- {{}}\n", "k".repeat(10_000))),
        (".metadata.yml", "metadata:\n- [§a,§]"),
        (".metadata.yml", "metadata:\n§- {group: G, dataId: ¤}\n"),
        (".metadata.yml", "metadata:\n- group: G\n§  a¤: b\n"),
        (".metadata.yml", "metadata:\n- group: G\n§  a: &¤ b\n"),
        (".meta.yml", "§¤=\n"),
    ] {
        let file = zipped(name, &expanded(pattern, MIB));
        check(pattern.trim_start_matches(['?', ' ', 'k']), 16, || {
            drop(read(&file, Limits::UPLOAD))
        });
    }
    for pattern in [
        "INSERT INTO config_info (a) VALUES §(1),",
        "INSERT INTO config_info (a) VALUES (§,",
        "INSERT INTO config_info (§a,",
        "CREATE TABLE config_info (§a,",
        "COPY config_info (a) FROM stdin;\n§\t",
        "data_id,group_id,content§,",
        "data_id,group_id,content\n§,",
        "INSERT INTO config_info (a) VALUES ('a');§UPDATE config_info SET a = REPLACE(a, 'a', 'aa');",
    ] {
        let file = expanded(pattern, MIB);
        check(pattern, 32, || drop(read(file.as_bytes(), Limits::UPLOAD)));
    }
    let long_tag = format!(
        "%TAG ! tag:yaml.org,2002:{}\n--- {}",
        "k".repeat(MIB),
        "!a [".repeat(50)
    );
    check("a long tag", 8, || drop(check_syntax("yaml", &long_tag)));
    for (format, pattern) in [
        ("toml", "a=[§1,§]"),
        ("toml", "§a¤.b.c.d=1\n"),
        ("toml", "§a¤=1\n"),
        ("yaml", "[§a,§]"),
        ("yaml", "§a¤: b\n"),
        ("xml", "<a§ a¤=''§/>"),
    ] {
        let content = expanded(pattern, 2 * MIB);
        check(pattern, 64, || drop(check_syntax(format, &content)));
    }
    let [old, new] = ["a\n", "b\n"].map(|line| line.repeat(MIB));
    check("a difference", 16, || drop(diff(&old, &new, Secrets::Masked)));
    check("a whole difference", 24, || {
        drop(unified_diff(&old, &new, Secrets::Shown))
    });
}
