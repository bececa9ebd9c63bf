//! Short inputs that unpack to much, or claim a great length, take little memory.

use crate::process::{Process, muster, send_to};
use flate2::Compression;
use flate2::write::GzEncoder;
use std::fs;
use std::io::Write;
use std::process::Command;

const COMMAND_KIB_MAX: u32 = 400 << 10;

/// Returns `start` and `mib` MiB of spaces, in gzip. One packed MiB is repeated, because a test build packs slowly.
fn bomb(start: &[u8], mib: usize) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    let mut packed = |text: &[u8]| {
        encoder.write_all(text).unwrap();
        encoder.flush().unwrap();
        std::mem::take(encoder.get_mut())
    };
    let spaces = vec![b' '; 1 << 20];
    [packed(start), packed(&spaces), packed(&spaces).repeat(mib - 1)].concat()
}

#[test]
fn a_command_refuses_an_endless_or_inflated_file_under_a_cap_on_memory() {
    let folder = tempfile::tempdir().unwrap();
    let frame_of_4_gib = b"MUSTERPS\x01\x00\x06\xff\xff\xff\xff\0\0\0\0";
    fs::write(folder.path().join("backup"), bomb(frame_of_4_gib, 1_024)).unwrap();
    let node = "server --listen 127.0.0.1:0 --data-dir data";
    for (command, refusal) in [
        ("snapshot inspect backup".to_owned(), "a frame is too long"),
        ("config set a /dev/zero".to_owned(), "larger than the limit"),
        (
            "service list --server https://127.0.0.1:1 --ca /dev/zero".to_owned(),
            "larger than the limit",
        ),
        (format!("{node} --cluster-key /dev/zero"), "larger than the limit"),
        (
            format!("{node} --tls-certificate /dev/zero --tls-key /dev/zero"),
            "larger than the limit",
        ),
        (format!("{node} --config /dev/zero"), "larger than the limit"),
    ] {
        let script = format!("ulimit -d {COMMAND_KIB_MAX} && exec \"$0\" {command}");
        let mut shell = Command::new("sh");
        shell.args(["-c", &script]).arg(muster().get_program());
        let ended = shell.current_dir(&folder).env("HOME", folder.path()).output().unwrap();
        let said = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
        assert!(!ended.status.success() && said.contains(refusal), "{command}: {said}");
    }
}

#[test]
fn a_node_counts_bodies_while_it_unpacks_them() {
    let settings = [
        r#"eureka.peers=["http://127.0.0.1:1/eureka/"]"#,
        "collector.enabled=true",
    ];
    let node = Process::start(&settings.map(|setting| format!("--set={setting}")));
    let (address, body, before) = (&node.http, bomb(b"[", 60), node.kib("VmHWM:"));
    let headers = "Content-Type: application/json\r\nContent-Encoding: gzip\r\n";
    for path in ["/eureka/peerreplication/batch/", "/eureka/apps/A", "/api/v2/spans"] {
        std::thread::scope(|threads| {
            for _ in 0..16 {
                threads.spawn(|| {
                    let answer = send_to(address, &format!("POST {path}"), headers, &body);
                    let is_refused = ["400", "413", "429", "503"].contains(&&answer[9..12]);
                    assert!(is_refused, "{path}: {answer}");
                });
            }
        });
        // The requests of all clients may take 256 MiB.
        let grown = (node.kib("VmHWM:") - before) >> 10;
        assert!(grown < 450, "{path}: {grown} MiB");
    }
}
