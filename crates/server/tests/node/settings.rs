//! Invalid settings, which end the start, and the output of the settings.

use crate::papers::Authority;
use crate::process::said;

#[test]
fn a_tls_key_without_a_certificate_ends_the_start() {
    let ended = said(&["server", "--tls-key", "tls.key"]);
    assert!(!ended.status.success());
    let why = String::from_utf8(ended.stderr).unwrap();
    assert!(why.contains("tls.certificate = (unset)"), "{why}");
    assert!(why.contains("must be set together with `tls.key`"), "{why}");
}

#[test]
fn an_invalid_certificate_file_ends_the_start_and_the_error_contains_its_path() {
    let authority = Authority::new();
    let (certificate, key) = authority.issue("server");
    let data = tempfile::tempdir().unwrap();
    let ended = said(&[
        "server",
        "--listen",
        "127.0.0.1:0",
        "--data-dir",
        &data.path().display().to_string(),
        "--tls-certificate",
        &key.display().to_string(),
        "--tls-key",
        &certificate.display().to_string(),
    ]);
    assert!(!ended.status.success());
    let why = String::from_utf8(ended.stderr).unwrap();
    assert!(why.contains("server.key: holds no certificate in PEM"), "{why}");
}

#[test]
fn the_output_of_the_tls_settings_contains_only_paths_and_sources() {
    let shown = said(&[
        "server",
        "--print-config",
        "--tls-certificate",
        "c.crt",
        "--tls-key",
        "c.key",
    ]);
    let page = String::from_utf8(shown.stdout).unwrap();
    assert!(
        page.contains("[tls]\ncertificate = \"c.crt\" # flag --tls-certificate\n"),
        "{page}"
    );
    assert!(page.contains("# client_authority is unset"), "{page}");
}

#[test]
fn the_settings_in_the_comments_of_the_sample_file_are_valid() {
    let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/systemd/muster.toml");
    let sample = std::fs::read_to_string(sample).unwrap();
    // A setting begins directly after the `#`, and a sentence after a space.
    let settings = sample.lines().filter_map(|line| line.strip_prefix('#'));
    let settings: Vec<&str> = settings.filter(|rest| !rest.starts_with(' ')).collect();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("muster.toml");
    std::fs::write(&file, settings.join("\n")).unwrap();
    let shown = said(&["server", "--print-config", "--config", &file.display().to_string()]);
    let page = String::from_utf8(shown.stdout).unwrap();
    assert!(page.contains("cluster_key = \"/etc/muster/cluster.key\""), "{page}");
}

#[test]
fn a_secret_instead_of_the_path_of_its_file_is_never_printed() {
    let data = tempfile::tempdir().unwrap();
    let server = format!(
        "server --listen 127.0.0.1:0 --end-with-stdin --data-dir {}",
        data.path().display()
    );
    let hex = "5e".repeat(32);
    for (arguments, named) in [
        (
            format!("{server} --cluster-key SECRET"),
            "peer.cluster_key (flag --cluster-key): names no file",
        ),
        (format!("{server} --tls-key SECRET"), "tls.certificate = (unset)"),
        (format!("{server} --tls-certificate SECRET"), "must be set together"),
        (
            format!("{server} --set storage.key_file=SECRET"),
            "storage.key_file (flag --set): names no file",
        ),
        (
            format!("{server} --set webhook.url_file=SECRET"),
            "webhook.url_file (flag --set): names no file",
        ),
        (
            format!("{server} --set access.first_admin_password_file=SECRET"),
            "password_file (flag --set): names no file",
        ),
        (
            format!("{server} --cluster-key SECRET --print-config"),
            "cluster_key = \"(names no file",
        ),
        ("doctor --data-dir data --key SECRET".to_owned(), "--key names no file"),
        ("snapshot restore old --key SECRET".to_owned(), "--key names no file"),
        (
            "user first-admin --bootstrap-token SECRET".to_owned(),
            "--bootstrap-token names no file",
        ),
        (
            "client create orders --secret-file SECRET".to_owned(),
            "--secret-file names no file",
        ),
        (
            "service list --client-certificate c.crt --client-key SECRET".to_owned(),
            "--client-key names no file",
        ),
    ] {
        for secret in [&hex, "-----BEGIN-Hush/9x"] {
            let arguments = arguments.replace("SECRET", secret);
            let ended = said(&arguments.split(' ').collect::<Vec<_>>());
            let output = String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap();
            assert!(
                output.contains(named) && !output.contains(secret),
                "{arguments}: {output}"
            );
        }
    }
}
