//! On SIGHUP, a node applies the settings that it can change while it runs.

use crate::process::Process;
use muster_testkit::Signal;
use std::os::unix::net::UnixDatagram;
use tempfile::TempDir;

/// A node that runs as a unit of systemd.
struct Unit {
    process: Process,
    /// Receives what the node tells systemd.
    systemd: UnixDatagram,
    /// Contains the settings of the node in `muster.toml`.
    folder: TempDir,
}

impl Unit {
    fn start(settings: &str, arguments: &[String]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (config, notified) = (folder.path().join("muster.toml"), folder.path().join("notify"));
        let systemd = UnixDatagram::bind(&notified).unwrap();
        std::fs::write(&config, settings).unwrap();
        let arguments = [&[format!("--config={}", config.display())], arguments].concat();
        let environment = vec![("NOTIFY_SOCKET".to_owned(), notified.display().to_string())];
        Self {
            process: Process::spawn(&arguments, environment),
            systemd,
            folder,
        }
    }

    /// Reloads these settings. Returns the next line of the log that contains `text`.
    fn reload(&mut self, settings: &str, text: &str) -> String {
        std::fs::write(self.folder.path().join("muster.toml"), settings).unwrap();
        self.process.node.signal(Signal::Hangup).unwrap();
        self.process
            .line_where(|line| line.to_string().contains(text))
            .to_string()
    }

    /// Stops the node, and returns all that it has told systemd.
    fn stop(mut self) -> Vec<String> {
        self.process.node.signal(Signal::Term).unwrap();
        self.process.line_where(|line| line.to_string().contains("stopped"));
        self.systemd.set_nonblocking(true).unwrap();
        let (mut messages, mut message) = (Vec::new(), [0; 256]);
        while let Ok(length) = self.systemd.recv(&mut message) {
            messages.push(String::from_utf8_lossy(&message[..length]).into_owned());
        }
        messages
    }
}

#[test]
fn a_hangup_signal_reloads_the_log_levels_and_systemd_learns_it() {
    let mut node = Unit::start("[log]\nfilter = \"info\"\n", &[]);
    node.process.line("ready");

    let line = node.reload("cluster_name = \"other\"\n[log]\nfilter = \"warn\"\n", "need a restart");
    assert!(line.contains("cluster_name") && !line.contains("log.filter"), "{line}");

    node.reload("[log]\nfilter = \"info\"\n", "reloaded");
    let messages = node.stop();
    let first_line = |message: &String| message.lines().next().unwrap_or_default().to_owned();
    let mut messages: Vec<String> = messages.iter().map(first_line).collect();
    // A node that starts slowly sends `READY=1` twice.
    messages.dedup();
    assert_eq!(
        messages,
        [
            "READY=1",
            "RELOADING=1",
            "READY=1",
            "RELOADING=1",
            "READY=1",
            "STOPPING=1"
        ]
    );
}

#[test]
fn a_reload_while_a_node_waits_for_other_members_does_not_tell_systemd_that_it_has_started() {
    // The second member does not run.
    let mut node = Unit::start("", &["--members=1@127.0.0.1:1,2@127.0.0.1:2".to_owned()]);
    node.reload("", "reloaded");
    let messages = node.stop();
    // On a slow machine, the node has waited so long that the unit counts as started. Then it has said what it waits for.
    let first = messages.iter().find(|message| message.starts_with("READY=1"));
    assert!(first.is_none_or(|message| message.contains("STATUS=")), "{messages:?}");
}
