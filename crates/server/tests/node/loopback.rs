//! A node whose `--listen` was forgotten. Its egress allowlist keeps it from resolving the names of the members.

use crate::process::{Process, said};

#[test]
fn a_node_on_loopback_with_a_member_address_elsewhere_says_so_and_doctor_blames_no_other_node() {
    let members = "--members=1@a.invalid:8848,2@b.invalid:8848,3@c.invalid:8848";
    let node = Process::spawn(&[members, "--set=access.mode=open"].map(str::to_owned), Vec::new());
    let log = node.node.log();
    assert!(
        log.lines()
            .any(|line| line.contains("WARN") && line.contains("set --listen")),
        "{log}"
    );

    let doctor = said(&["doctor", "--server", &node.http]);
    assert_eq!(doctor.status.code(), Some(1));
    let text = String::from_utf8([doctor.stdout, doctor.stderr].concat()).unwrap();
    assert!(text.starts_with("- this node listens on loopback"), "{text}");
    assert!(!text.contains("member 2") && !text.contains("--force-open"), "{text}");
}
