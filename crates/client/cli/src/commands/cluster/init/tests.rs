use super::*;
use clap::Parser;
use std::collections::BTreeMap;
use std::fs;
use std::net::IpAddr;
use std::path::Path;
use tempfile::TempDir;
use time::Duration;
use x509_parser::pem::parse_x509_pem;

const THREE: &str = "10.0.0.1 10.0.0.2 10.0.0.3";
const EVERYTHING: &str =
    "10.0.0.1 10.0.0.2 10.0.0.3 --proxy registry.example,10.0.0.9 --backup-dir /var/backups/muster";

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    arguments: InitArguments,
}

/// A folder for `--out` that does not exist at first.
struct Out {
    parent: TempDir,
    now: OffsetDateTime,
    zone: Zone,
}

/// Names with their addresses.
#[derive(Default)]
struct Zone(Vec<(&'static str, &'static str)>);

impl Dns for Zone {
    fn addresses(&self, name: &str) -> Vec<IpAddr> {
        let records = self.0.iter().filter(|(known, _)| *known == name);
        records.map(|(_, ip)| ip.parse().unwrap()).collect()
    }

    fn name_servers(&self) -> Vec<IpAddr> {
        vec![[10, 0, 0, 53].into()]
    }
}

impl Out {
    fn new() -> Self {
        Self {
            parent: tempfile::tempdir().unwrap(),
            now: OffsetDateTime::UNIX_EPOCH + Duration::days(20_000),
            zone: Zone::default(),
        }
    }

    fn of(line: &str) -> Self {
        let out = Self::new();
        out.init(line).unwrap();
        out
    }

    fn path(&self, name: &str) -> PathBuf {
        self.parent.path().join("prod").join(name)
    }

    fn init(&self, line: &str) -> anyhow::Result<Report> {
        let folder = self.path("").display().to_string();
        let words = ["init", "--out", &folder].into_iter();
        let line = Line::try_parse_from(words.chain(line.split(' ').filter(|word| !word.is_empty())))?;
        init(&line.arguments, self.now, &self.zone)
    }

    /// Returns why the command is refused, and checks that it has changed nothing.
    fn refusal(&self, line: &str) -> String {
        let (files, existed) = (self.files(), self.path("").exists());
        let error = self.init(line).expect_err(line);
        assert_eq!((self.files(), self.path("").exists()), (files, existed), "{line}");
        format!("{error:#}")
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn write(&self, name: &str, content: &str) {
        fs::write(self.path(name), content).unwrap();
    }

    fn files(&self) -> BTreeMap<String, String> {
        fn names(folder: &Path, prefix: &str) -> Vec<String> {
            let of_entry = |entry: fs::DirEntry| {
                let name = format!("{prefix}{}", entry.file_name().display());
                match entry.path().is_dir() {
                    true => names(&entry.path(), &format!("{name}/")),
                    false => vec![name],
                }
            };
            let entries = fs::read_dir(folder).into_iter().flatten();
            entries.map(Result::unwrap).flat_map(of_entry).collect()
        }
        let with_content = |name: String| (name.clone(), self.read(&name));
        names(&self.path(""), "").into_iter().map(with_content).collect()
    }

    /// Runs the command, and returns the files that existed before and have changed.
    fn changes(&self, line: &str) -> Vec<String> {
        let mut before = self.files();
        self.init(line).unwrap();
        before.retain(|name, content| self.read(name) != *content);
        before.into_keys().collect()
    }

    /// Returns the hosts, the end and the serial number of a certificate.
    fn certificate(&self, name: &str) -> (Vec<String>, OffsetDateTime, String) {
        let (_, pem) = parse_x509_pem(self.read(name).as_bytes()).unwrap();
        let parsed = pem.parse_x509().unwrap();
        let hosts = &parsed.subject_alternative_name().unwrap().unwrap().value.general_names;
        let hosts = hosts.iter().map(ToString::to_string).collect();
        let end = parsed.validity().not_after.to_datetime();
        (hosts, end, parsed.raw_serial_as_string())
    }
}

fn is_secret(name: &str) -> bool {
    name.ends_with(".key") || name.ends_with("-password") || name.ends_with(".hash")
}

#[test]
fn nodes_share_the_cluster_key_have_own_storage_keys_and_never_get_the_key_of_the_authority() {
    let out = Out::of(EVERYTHING);
    assert_eq!(out.read("node-1/cluster.key"), out.read("node-3/cluster.key"));
    assert_eq!(out.read("node-2/backup.key"), out.read("backup.key"));
    assert_ne!(out.read("node-1/storage.key"), out.read("node-3/storage.key"));
    let mut holders = out.files();
    holders.retain(|_, content| content.contains(&out.read("ca.key")));
    assert_eq!(Vec::from_iter(holders.keys()), ["ca.key"]);
    assert_ne!(out.read("cluster.key"), Out::of(EVERYTHING).read("cluster.key"));
}

#[cfg(unix)]
#[test]
fn only_the_owner_can_read_a_secret_and_the_output_has_none() {
    use std::os::unix::fs::PermissionsExt;
    let out = Out::new();
    let report = format!("{:?}", out.init(EVERYTHING).unwrap());
    let mut secrets = out.files();
    secrets.retain(|name, _| is_secret(name));
    assert_eq!(secrets.len(), 6 + 3 * 5);
    for (name, content) in secrets {
        let mode = out.path(&name).metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{name}");
        assert!(content.lines().all(|line| !report.contains(line)), "{name}");
    }
}

#[test]
fn a_second_run_changes_no_file() {
    let out = Out::of(EVERYTHING);
    for line in [EVERYTHING, THREE, ""] {
        assert_eq!(out.changes(line), [""; 0], "{line}");
    }
}

#[test]
fn a_cluster_that_could_not_run_is_refused_before_the_folder_exists() {
    for (line, reason) in [
        ("", "has no cluster"),
        ("--add 10.0.0.4", "has no cluster"),
        ("a b a", "port 8848 of a"),
        ("a:8848 a:8849", "port 9849 of a"),
        ("a b localhost", "loopback"),
        ("a b c d e f g h i j", "from 1 to 9 nodes"),
        ("a b c;d", "letters, digits"),
        ("a --proxy registry.example", "IP address of nginx"),
        ("10.0.0.1 --proxy 10.0.0.1", "nginx and a node"),
        ("a --cluster-name x\"y", "letters, digits"),
        ("a --backup-dir backups", "absolute path"),
        ("a --backup-dir /mnt/\"x", "absolute path"),
        ("a --backup-dir /mnt/../etc", "absolute path"),
        ("a --backup-dir /var/lib/muster/backups", "apart from /var/lib/muster"),
        ("a --backup-dir /etc/", "apart from /etc/muster"),
    ] {
        let refusal = Out::new().refusal(line);
        assert!(refusal.contains(reason), "{line}: {refusal}");
    }
}

#[test]
fn the_folder_of_another_cluster_or_with_other_files_is_refused() {
    let out = Out::of(THREE);
    for (line, reason) in [
        ("10.1.0.1 10.1.0.2 10.1.0.3", "--add and --remove"),
        ("--cluster-name test", "cannot be renamed"),
        ("--remove 7", "no node 7"),
        ("--add 10.0.0.2", "port 8848 of 10.0.0.2"),
    ] {
        let refusal = out.refusal(line);
        assert!(refusal.contains(reason), "{line}: {refusal}");
    }
    out.write(plan::FILE, &out.read(plan::FILE).replace("10.0.0.1", "a; b"));
    assert!(out.refusal("").contains("letters, digits"));
    fs::remove_file(out.path(plan::FILE)).unwrap();
    assert!(out.refusal(THREE).contains("is not empty"));
}

#[test]
fn a_lost_secret_is_not_made_anew() {
    let out = Out::of(EVERYTHING);
    let of_cluster = ["ca.key", "cluster.key", "backup.key", "admin-password", "proxy.key"];
    for name in of_cluster.into_iter().chain(["node-3/storage.key", "node-3/tls.key"]) {
        let secret = out.read(name);
        fs::remove_file(out.path(name)).unwrap();
        assert!(out.refusal("--add 10.0.0.4").contains(&format!("{name} is missing")));
        out.write(name, &secret);
    }
}

#[test]
fn keys_that_do_not_fit_each_other_are_refused_and_not_shown() {
    let (out, other) = (Out::of(THREE), Out::of(THREE));
    for (name, content, reason) in [
        ("node-2/cluster.key", other.read("cluster.key"), "differ"),
        ("ca.key", other.read("ca.key"), "is not the certificate"),
        ("ca.key", "hunter2".to_owned(), "no private key"),
    ] {
        let original = out.read(name);
        out.write(name, &content);
        let refusal = out.refusal("--add 10.0.0.4");
        assert!(
            refusal.contains(reason) && !refusal.contains(content.trim()),
            "{refusal}"
        );
        out.write(name, &original);
    }
}

#[test]
fn a_replacement_gets_an_unused_id_and_the_other_nodes_keep_their_secrets() {
    let out = Out::of(EVERYTHING);
    assert_eq!(
        out.changes("--remove 3 --add 10.0.0.4").join(" "),
        "cluster.json nginx.conf node-1/muster.toml node-2/muster.toml prometheus.yml"
    );
    assert_eq!(out.read("node-4/cluster.key"), out.read("node-1/cluster.key"));
    for name in [
        "node-1/muster.toml",
        "node-4/muster.toml",
        "nginx.conf",
        "prometheus.yml",
    ] {
        let text = out.read(name);
        assert!(text.contains("10.0.0.4:8848") && !text.contains("10.0.0.3"), "{name}");
    }
    out.init("--remove 4").unwrap();
    let steps = out.init("--add 10.0.0.4").unwrap().steps.join("\n");
    assert!(steps.contains("muster cluster add 5@10.0.0.4:8848"), "{steps}");
}

#[test]
fn no_step_overwrites_or_stops_another_node_on_the_same_machine() {
    let out = Out::of(THREE);
    for line in ["--add 10.0.0.1:8858", "--renew", "--remove 4"] {
        let steps = out.init(line).unwrap().steps.join("\n");
        assert!(!steps.contains("root@10.0.0.1"), "{steps}");
    }
}

#[test]
fn a_replacement_on_the_same_machine_moves_the_old_data_folder_aside() {
    let steps = |line| Out::of(THREE).init(line).unwrap().steps.join("\n");
    let moving = "ssh root@10.0.0.3 mv /var/lib/muster /var/lib/muster.node-3";
    assert!(steps("--remove 3 --add 10.0.0.3").contains(moving));
    assert!(!steps("--remove 3 --add 10.0.0.4").contains(" mv "));
}

#[test]
fn an_edited_file_is_kept_and_the_new_text_is_put_beside_it() {
    let out = Out::of(THREE);
    let edited = out.read("node-1/muster.toml").replace("enforced", "observe");
    out.write("node-1/muster.toml", &edited);
    assert_eq!(out.init("--renew").unwrap().warnings, [""; 0]);
    let warnings = out.init("--remove 3 --add 10.0.0.4").unwrap().warnings;
    assert!(warnings.concat().contains("muster.toml.new"), "{warnings:?}");
    assert_eq!(out.read("node-1/muster.toml"), edited);
    assert!(out.read("node-1/muster.toml.new").contains("4@10.0.0.4:8848"));
}

#[test]
fn a_renewal_changes_only_the_certificates_of_servers() {
    let mut out = Out::of(EVERYTHING);
    let (hosts, end, serial) = out.certificate("node-1/tls.crt");
    out.now += Duration::days(700);
    assert_eq!(
        out.changes("--renew").join(" "),
        "node-1/tls.crt node-2/tls.crt node-3/tls.crt proxy.crt"
    );
    let renewed = out.certificate("node-1/tls.crt");
    assert_eq!((renewed.0, renewed.1), (hosts, end + Duration::days(700)));
    assert_ne!(renewed.2, serial);
}

#[test]
fn a_renewal_keeps_the_certificate_of_another_authority() {
    let out = Out::of(EVERYTHING);
    let bought = Out::of("a --proxy 10.0.0.9 --cluster-name company").read("proxy.crt");
    out.write("proxy.crt", &bought);
    let warnings = out.init("--renew").unwrap().warnings;
    assert!(warnings.concat().contains("another authority"), "{warnings:?}");
    assert_eq!(out.read("proxy.crt"), bought);
}

#[test]
fn nginx_uses_the_proxy_protocol_only_when_the_nodes_know_it() {
    let out = Out::of(THREE);
    assert!(!out.read("nginx.conf").contains("proxy_protocol"));
    let steps = out.init("--proxy registry.example,10.0.0.9").unwrap().steps;
    assert!(steps.concat().contains("restart the nodes"), "{steps:?}");
    assert!(out.read("nginx.conf").contains("proxy_protocol on;"));
    assert!(out.read("node-2/muster.toml").contains("proxies = [\"10.0.0.9\"]"));
    let (hosts, ..) = out.certificate("node-2/tls.crt");
    assert!(hosts.concat().contains("registry.example"), "{hosts:?}");
}

#[test]
fn nginx_tries_a_write_at_each_of_five_nodes() {
    let text = Out::of("a b c d fd00::5").read("nginx.conf");
    for number in 1..=5 {
        assert!(text.contains(&format!("= @write_from_{number};")));
        assert!(text.contains(&format!("proxy_pass https://muster_from_{number};")));
    }
    assert!(!text.contains("from_6") && !text.contains('%'));
    assert!(text.contains("server [fd00::5]:9848;") && text.contains("listen [::]:9848;"));
}

#[test]
fn nginx_gets_the_private_addresses_of_names_and_keeps_them_while_dns_is_down() {
    let mut out = Out::new();
    out.zone = Zone(vec![
        ("a", "fd00::1"),
        ("a", "10.0.0.1"),
        ("b", "127.0.1.1"),
        ("c", "203.0.113.3"),
    ]);
    let warnings = out.init("a b c --proxy 10.0.0.9").unwrap().warnings;
    assert!(
        warnings.concat().contains("no private address for b, c,"),
        "{warnings:?}"
    );
    let text = out.read("nginx.conf");
    for line in [
        "server 10.0.0.1:8848;",
        "server b:8848;",
        "server c:9848;",
        "set $muster_node a:9848;",
    ] {
        assert!(text.contains(line), "{line}");
    }
    assert!(!text.contains("server a:"));

    out.zone = Zone::default();
    assert_eq!(out.changes(""), [""; 0]);
    out.zone = Zone(vec![("a", "10.0.0.7")]);
    assert_eq!(out.changes("").join(" "), "cluster.json nginx.conf");
    assert!(out.read("nginx.conf").contains("server 10.0.0.7:8848;"));
}
