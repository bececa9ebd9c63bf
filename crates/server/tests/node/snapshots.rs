//! `muster snapshot`.

use crate::configs::{expect, run};
use crate::process::Process;
use std::io::{Read, Write};
use std::net::TcpStream;

#[test]
fn a_restore_replaces_a_configuration_only_if_asked_and_keeps_it_in_the_history() {
    let node = Process::start(&[]);
    expect(
        &node,
        &[
            ("config set a --content monday", true, "published"),
            ("snapshot save backup", true, "saved"),
            ("config set a --content friday", true, "published"),
            (
                "snapshot restore backup",
                false,
                "would replace 1 configuration (public/DEFAULT_GROUP/a)",
            ),
            ("snapshot restore backup --only-missing", true, "and 0 configurations"),
            ("config get a", true, "friday"),
            ("config set a --content gray --percent 10", true, "rollout"),
            (
                "snapshot restore backup --overwrite",
                true,
                "gray version rollout of public/DEFAULT_GROUP/a keep it",
            ),
            ("config get a", true, "monday"),
            ("config history a", true, "restored from a snapshot"),
            ("snapshot diff backup", true, "the cluster has everything"),
            ("config end a", true, ""),
            ("config rollback a 2 --show-secrets", true, "+friday"),
            ("config delete a", true, "deleted"),
            ("snapshot restore backup --only-missing", true, "and 1 configuration or"),
            ("config rollback a 2 --show-secrets", true, "+friday"),
        ],
    );
}

#[test]
fn a_gray_version_comes_back_only_if_asked_and_is_merged_with_its_own_base() {
    let node = Process::start(&[]);
    expect(
        &node,
        &[
            ("config set a --content pool:10\n\n\nx:1", true, "published"),
            ("config set a --content pool:10\n\n\nx:2 --percent 10", true, "rollout"),
            ("config set a --content pool:99\n\n\nx:1", true, "published"),
            ("snapshot save backup", true, "saved"),
            ("config end a", true, ""),
            (
                "snapshot restore backup --only-missing",
                true,
                "left out the gray version rollout",
            ),
            ("config promote a", false, "no gray version"),
            ("snapshot restore backup --overwrite", true, "restored"),
            ("config promote a", true, "main content"),
            ("config get a", true, "pool:99\n\n\nx:2"),
            ("snapshot restore backup --overwrite", true, "restored"),
            ("config promote a", true, "main content"),
            ("config get a", true, "pool:99\n\n\nx:2"),
        ],
    );
}

/// A client that does not read its snapshot keeps the next one waiting for longer than a write may take.
#[test]
fn a_backup_does_not_end_with_the_timeout_of_writes() {
    let settings = [
        "--set",
        "raft.election_max_ms=600",
        "--set",
        "http.write_timeout_ms=600",
    ];
    let node = Process::start(&settings.map(str::to_owned));
    let folder = node.data_dir().join("files/DEFAULT_GROUP");
    std::fs::create_dir_all(&folder).unwrap();
    // More than the buffers of a socket hold, also after the compression.
    let mut random = 1_u64;
    let mut letter = || {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        b'0' + (random >> 58) as u8
    };
    for name in 0..8 {
        let content: Vec<_> = std::iter::repeat_with(&mut letter).take(1_500_000).collect();
        std::fs::write(folder.join(format!("{name}.txt")), content).unwrap();
    }
    run(&node, "config import files", true);
    let mut slow = TcpStream::connect(&node.http).unwrap();
    write!(
        slow,
        "GET /nacos/v3/admin/muster/snapshot HTTP/1.1\r\nHost: {}\r\n\r\n",
        node.http
    )
    .unwrap();
    let mut status = [0; 12];
    slow.read_exact(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.1 200");
    let second = node.ask("GET", "/nacos/v3/admin/muster/snapshot", "");
    assert!(second.contains("another snapshot is being saved"), "{second}");
}
