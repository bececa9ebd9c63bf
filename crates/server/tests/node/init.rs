//! Nodes that run on the files of `muster cluster init`.

use crate::process::muster;
use anyhow::ensure;
use muster_testkit::{Node, PATIENCE, Place, eventually, free_port};
use std::fs::File;
use std::path::Path;
use std::process::Stdio;
use tempfile::TempDir;

/// The machine of an operator, with the folder `prod`.
struct Operator(TempDir);

impl Operator {
    fn path(&self) -> &Path {
        self.0.path()
    }

    /// Runs a command whose words have no spaces. `< FILE` at its end names its input.
    fn run(&self, line: &str) -> anyhow::Result<String> {
        let (words, input) = match line.split_once(" < ") {
            Some((words, file)) => (words, File::open(self.path().join(file))?.into()),
            None => (line, Stdio::null()),
        };
        let mut command = muster();
        command.args(words.split(' ')).stdin(input);
        let ended = command.current_dir(self.path()).env("HOME", self.path()).output()?;
        let said = String::from_utf8([ended.stdout, ended.stderr].concat())?;
        ensure!(ended.status.success(), "{line}: {said}");
        Ok(said)
    }

    /// Runs the line of `steps` that begins with these words, until it succeeds.
    async fn follow(&self, steps: &str, words: &str) -> String {
        let mut commands = steps.lines().filter_map(|line| line.strip_prefix("  muster "));
        let line = commands.find(|line| line.starts_with(words)).expect(words);
        eventually(PATIENCE, line, || async { self.run(line) }).await.unwrap()
    }

    /// Starts a node as the systemd unit does: outside of its folder, and with another data folder.
    fn start(&self, id: u64, port: u16) -> Node {
        let mut node = Node::new(id, Place::loopback(port), self.path());
        node.program = Some(env!("CARGO_BIN_EXE_muster").into());
        let settings = self.path().join(format!("prod/node-{id}/muster.toml"));
        node.start(&[format!("--config={}", settings.display())]).unwrap();
        node
    }
}

#[tokio::test]
async fn a_lost_cluster_comes_back_in_three_commands_and_denies_nothing_meanwhile() {
    let operator = Operator(tempfile::tempdir().unwrap());
    let ports = [(); 2].map(|()| free_port().unwrap());
    let [old, new] = ports.map(|port| format!("127.0.0.1:{port}"));
    let backups = operator.path().join("backups");
    std::fs::create_dir(&backups).unwrap();
    let init = format!("cluster init {old} --out prod --backup-dir {}", backups.display());
    let steps = operator.run(&init).unwrap();
    let lost = operator.start(1, ports[0]);
    operator.follow(&steps, "login").await;
    operator.follow(&steps, "user create").await;
    let at = |address: &str| format!("--server https://{address} --ca prod/ca.crt");
    let save = format!("snapshot save FILE --key prod/backup.key {}", at(&old));
    operator.run(&save).unwrap();
    drop(lost);
    let read = |name: &str| std::fs::read_to_string(operator.path().join("prod").join(name)).unwrap();
    let (authority, password) = (read("ca.crt"), read("prometheus-password"));

    let steps = operator
        .run(&format!("cluster init {new} --out prod --recover"))
        .unwrap();
    assert_eq!((read("ca.crt"), read("prometheus-password")), (authority, password));
    let _node = operator.start(2, ports[1]);
    operator.follow(&steps, "login").await;
    let login = format!("login prometheus {} < prod/prometheus-password", at(&new));
    operator.run(&login).unwrap_err();
    let refused = operator
        .run(&format!("config get orders.yaml {}", at(&new)))
        .unwrap_err()
        .to_string();
    assert!(refused.contains("waits for the backup"), "{refused}");
    let found = operator.run(&format!("doctor {}", at(&new))).unwrap_err().to_string();
    assert!(found.contains("muster snapshot restore"), "{found}");

    operator.follow(&steps, "snapshot restore").await;
    operator.run(&login).unwrap();
}

#[tokio::test]
async fn the_printed_steps_start_an_encrypted_cluster_with_logins_and_tls_and_replace_a_node() {
    let operator = Operator(tempfile::tempdir().unwrap());
    let ports = [(); 4].map(|()| free_port().unwrap());
    let [one, two, three, four] = ports.map(|port| format!("127.0.0.1:{port}"));
    let backups = operator.path().join("backups");
    std::fs::create_dir(&backups).unwrap();
    let options = format!("--out prod --backup-dir {}", backups.display());
    let steps = operator
        .run(&format!("cluster init {one} {two} {three} {options}"))
        .unwrap();
    let mut nodes = Vec::from_iter((1..=3).zip(ports).map(|(id, port)| operator.start(id, port)));
    operator.follow(&steps, "login").await;
    let found = operator.follow(&steps, "doctor --production").await;
    assert!(
        found.contains("keys of the data folders") && !found.contains("none"),
        "{found}"
    );
    assert!(found.contains("still has the first password"), "{found}");
    let refused = operator.run(&format!("service list --server {one} --token wrong"));
    assert!(refused.unwrap_err().to_string().contains("token"));

    let steps = operator
        .run(&format!("cluster init --out prod --remove 3 --add {four} --renew"))
        .unwrap();
    operator.follow(&steps, "cluster remove").await;
    nodes.pop();
    nodes.push(operator.start(4, ports[3]));
    operator.follow(&steps, "cluster add").await;
    let status = format!("cluster status --server https://{four} --ca prod/ca.crt");
    let login = format!("login nacos --server https://{four} --ca prod/ca.crt < prod/admin-password");
    let asking = || async { operator.run(&login).and_then(|_| operator.run(&status)) };
    let status = eventually(PATIENCE, "the new node serves", asking).await.unwrap();
    assert!(status.contains(&four) && !status.contains(&three), "{status}");
}
