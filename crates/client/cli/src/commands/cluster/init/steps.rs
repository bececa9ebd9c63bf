//! Tells the operator what to do with the files. The commands are those for the Debian package and systemd.

use super::address::{Address, Host};
use super::certificates::SERVER_VALID_FOR;
use super::plan::{self, DATA_DIR, Plan, SETTINGS_DIR, is_plain};
use std::path::Path;

/// The files belong to the user of the unit afterwards, because nobody else can read the secrets. The files of different nodes have the same
/// sizes and times, so without `-c`, rsync would not replace those of a wrong node.
const COPY: &str = "rsync -ac --chown=muster:muster";

pub(super) fn of_new_cluster(folder: &Path, plan: &Plan) -> Vec<String> {
    let mut steps = Steps::new(folder, format!("wrote the files of the cluster {}", plan.name));
    steps.note_shared_hosts(plan);
    steps.allow_backups(plan);
    steps.start(plan.nodes.iter());
    let connection = steps.connection(plan.nodes.values());
    steps.add(
        "Log in:",
        [format!(
            "muster login nacos {connection} < {}",
            steps.file("admin-password")
        )],
    );
    steps.add(
        "For Prometheus, create its user, and give it prometheus.yml, prometheus-password, rules.yaml and ca.crt:",
        [format!(
            "muster user create prometheus {connection} < {}",
            steps.file("prometheus-password")
        )],
    );
    steps.say(match plan.proxy.is_empty() {
        true => "If you use nginx.conf, first run this command again with --proxy. Otherwise the nodes take all its clients for one.",
        false => "For nginx, copy nginx.conf, proxy.crt, proxy.key and ca.crt to /etc/nginx, and reload it. This replaces its configuration.",
    });
    steps.say(&format!(
        "The certificates are valid for {} days. Renew them before that with --renew.",
        SERVER_VALID_FOR.whole_days()
    ));
    steps.say("Keep this folder secret, and keep a copy of it away from the nodes:");
    let backup_key = "backup.key          opens the backups, which are lost without it";
    let secrets = [
        "ca.key              signs certificates for new machines and renewals; no node has it",
        "admin-password      is the password of the administrator nacos",
        "cluster.key         lets its holder change all data",
        "node-*/storage.key  opens the data folder of that node",
    ];
    let secrets = secrets.into_iter().chain(plan.backup_dir.as_ref().map(|_| backup_key));
    steps.lines.extend(secrets.map(|line| format!("  {line}")));
    let title = match plan.backup_dir {
        Some(_) => "Check that the cluster is fit for production:",
        None => {
            "Check that the cluster is fit for production. For that it needs backups, so first run this command again with --backup-dir:"
        }
    };
    steps.add(title, [format!("muster doctor --production {connection}")]);
    steps.lines
}

pub(super) fn of_recovery(folder: &Path, plan: &Plan) -> Vec<String> {
    let mut steps = Steps::new(
        folder,
        format!("wrote the files for the new machines of the cluster {}", plan.name),
    );
    steps.note_shared_hosts(plan);
    steps.say("Make sure that no old node runs. If you had changed the settings of the old nodes, make the same changes in the new folders.");
    steps.allow_backups(plan);
    steps.start(plan.nodes.iter());
    if !plan.proxy.is_empty() {
        steps
            .say("Copy nginx.conf to nginx, and reload it. The nodes refuse applications until the restore has ended.");
    }
    let connection = steps.connection(plan.nodes.values());
    let key = plan
        .backup_dir
        .as_ref()
        .map(|_| format!(" --key {}", steps.file("backup.key")));
    steps.add(
        "Log in with the first password, and restore the newest backup. Its name has its time, as in node-1-*/000042-20270115T080000Z-*:",
        [
            format!("muster login nacos {connection} < {}", steps.file("admin-password")),
            format!("muster snapshot restore FILE{} {connection}", key.unwrap_or_default()),
        ],
    );
    steps.say("The users and passwords are then those of the backup, so log in again. The applications come back by themselves.");
    steps.say("Copy prometheus.yml to Prometheus. Change the addresses in MUSTER_SERVER, in your contexts, and in the clients that use no proxy.");
    steps.say("Update your copy of this folder.");
    steps.lines
}

/// `written` has the files that this run has changed.
pub(super) fn of_change(folder: &Path, old: &Plan, new: &Plan, written: &[String]) -> Vec<String> {
    if written.is_empty() {
        return vec![format!("the files in {} need no change", folder.display())];
    }
    let mut steps = Steps::new(folder, "changed the files".to_owned());
    steps.note_shared_hosts(old);
    steps.note_shared_hosts(new);
    let (staying, added): (Vec<_>, Vec<_>) = new.nodes.iter().partition(|(id, _)| old.nodes.contains_key(id));
    let connection = steps.connection(staying.iter().map(|(_, address)| *address));
    if old.backup_dir != new.backup_dir || !added.is_empty() {
        steps.allow_backups(new);
    }
    if old.nodes != new.nodes {
        steps.add("Log in:", [format!("muster login nacos {connection}")]);
    }
    for (id, address) in old.nodes.iter().filter(|(id, _)| !new.nodes.contains_key(id)) {
        let mut commands = vec![format!("muster cluster remove {id} {connection}")];
        if steps.has_own_machine(address) {
            commands.push(over_ssh(address, "systemctl disable --now muster"));
            // The next node on this machine needs an empty data folder, and gets another storage key.
            if added.iter().any(|(_, next)| next.host == address.host) {
                commands.push(over_ssh(address, &format!("mv {DATA_DIR} {DATA_DIR}.node-{id}")));
            }
        }
        steps.add(
            &format!("Remove node {id} from the cluster. Then stop it, if its machine still runs. Its folder node-{id} is no longer used:"),
            commands,
        );
    }
    for (id, address) in added {
        steps.say(&format!(
            "If you have changed settings of the other nodes, make the same changes in node-{id}/muster.toml."
        ));
        steps.start([(id, address)].into_iter());
        let member = quoted(&format!("{id}@{address}"));
        steps.add(
            "Add the node to the cluster:",
            [format!("muster cluster add {member} {connection}")],
        );
    }

    let copies = staying
        .iter()
        .filter_map(|(id, address)| steps.copy_changes(**id, address, written));
    let copies: Vec<_> = copies.collect();
    let needs_restart = old.proxy_ips() != new.proxy_ips() || old.backup_dir != new.backup_dir;
    let title = match needs_restart {
        true => "Copy the changed files, and restart the nodes one at a time:",
        false => "Copy the changed files. The nodes need no restart:",
    };
    if !copies.is_empty() {
        steps.add(title, copies);
    }
    let for_others = written.iter().filter(|name| !name.contains('/') && *name != plan::FILE);
    let for_others = for_others.map(|name| name.trim_end_matches(".new"));
    let (for_nginx, rest): (Vec<_>, Vec<_>) =
        for_others.partition(|name| name.starts_with("proxy.") || *name == "nginx.conf");
    if !for_nginx.is_empty() {
        steps.say(&format!("Copy {} to nginx, and reload it.", for_nginx.join(", ")));
    }
    if rest.contains(&"prometheus.yml") {
        steps.say("Copy prometheus.yml to Prometheus, and reload it.");
    }
    if old.nodes != new.nodes {
        steps.say("Change the addresses of the nodes in MUSTER_SERVER, in your contexts, and in the clients that use no proxy.");
    }
    steps.say("Update your copy of this folder.");
    steps.lines
}

struct Steps<'a> {
    folder: &'a Path,
    lines: Vec<String>,
    /// The machines with several nodes. The package has one unit and one folder, so its commands would hit another node there.
    shared_hosts: Vec<Host>,
}

impl<'a> Steps<'a> {
    fn new(folder: &'a Path, done: String) -> Self {
        let lines = vec![format!("{done} in {}", folder.display())];
        Self {
            folder,
            lines,
            shared_hosts: Vec::new(),
        }
    }

    fn note_shared_hosts(&mut self, plan: &Plan) {
        let hosts = || plan.nodes.values().map(|address| &address.host);
        let is_shared = |host: &&Host| hosts().filter(|other| other == host).count() > 1;
        self.shared_hosts.extend(hosts().filter(is_shared).cloned());
    }

    fn has_own_machine(&self, address: &Address) -> bool {
        !self.shared_hosts.contains(&address.host)
    }

    fn say(&mut self, sentence: &str) {
        self.lines.extend([String::new(), sentence.to_owned()]);
    }

    fn add(&mut self, title: &str, commands: impl IntoIterator<Item = String>) {
        self.say(title);
        self.lines
            .extend(commands.into_iter().map(|command| format!("  {command}")));
    }

    fn allow_backups(&mut self, plan: &Plan) {
        let Some(dir) = &plan.backup_dir else { return };
        self.say(&format!(
            "On each machine, {dir} must be a folder in which the user muster can write. Mount it from another machine."
        ));
        if !dir.is_writable_in_unit() {
            let lines = ["[Service]".to_owned(), format!("ReadWritePaths=-{dir}")];
            self.add("Allow that folder in the unit, with `systemctl edit muster`:", lines);
        }
    }

    fn start<'p>(&mut self, nodes: impl Iterator<Item = (&'p u64, &'p Address)>) {
        let (alone, sharing): (Vec<_>, Vec<_>) = nodes.partition(|(_, address)| self.has_own_machine(address));
        for (id, address) in sharing {
            self.say(&format!(
                "Node {id} shares {} with another node. Copy node-{id} to a folder of its own there, and run `muster server --config muster.toml` in it.",
                address.host
            ));
        }
        if alone.is_empty() {
            return;
        }
        let nodes = alone.into_iter();
        let copy = |(id, address)| format!("{COPY} {} {}", self.file(&format!("node-{id}/")), target(address));
        let start = |(_, address)| over_ssh(address, "systemctl enable --now muster");
        let commands: Vec<_> = nodes.clone().map(copy).chain(nodes.map(start)).collect();
        self.add(
            "Copy each new folder to its machine, and start the node. Without systemd, run `muster server --config muster.toml` in the folder:",
            commands,
        );
    }

    /// Names single files, so that a renewal does not undo changes of the settings on the machine.
    fn copy_changes(&self, id: u64, address: &Address, written: &[String]) -> Option<String> {
        let of_node = written.iter().filter(|name| name.starts_with(&format!("node-{id}/")));
        let files: Vec<_> = of_node.map(|name| self.file(name.trim_end_matches(".new"))).collect();
        let files = files.join(" ");
        (!files.is_empty()).then(|| match self.has_own_machine(address) {
            true => format!("{COPY} {files} {}", target(address)),
            false => format!("# {files} to the folder of node {id} on {}", address.host),
        })
    }

    /// The options that name the cluster.
    fn connection<'p>(&self, nodes: impl Iterator<Item = &'p Address>) -> String {
        let servers: Vec<_> = nodes.map(|address| format!("https://{address}")).collect();
        format!("--server {} --ca {}", quoted(&servers.join(",")), self.file("ca.crt"))
    }

    fn file(&self, name: &str) -> String {
        let path = self.folder.join(name).display().to_string();
        // rsync would take such a path for an option, or for one on another machine.
        let is_ambiguous = self.folder.is_relative() && (path.starts_with('-') || path.contains(':'));
        quoted(&if is_ambiguous { format!("./{path}") } else { path })
    }
}

fn target(address: &Address) -> String {
    quoted(&format!("root@{}:{SETTINGS_DIR}/", address.host))
}

fn over_ssh(address: &Address, command: &str) -> String {
    format!("ssh root@{} {command}", address.host.without_brackets())
}

/// Returns a text as one word of the shell.
fn quoted(text: &str) -> String {
    if text.chars().all(|c| is_plain(c) || "/:@,".contains(c)) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}
