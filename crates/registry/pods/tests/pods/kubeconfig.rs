//! Reading a kubeconfig.

use muster_pods::Access;

#[test]
fn what_cannot_be_used_is_refused_by_name_and_without_its_value() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let read = |cluster: &str, user: &str| {
        let text = format!(
            "current-context: c\ncontexts: [{{name: c, context: {{cluster: k, user: u}}}}]\n\
             clusters: [{{name: k, cluster: {{{cluster}}}}}]\nusers: [{{name: u, user: {{{user}}}}}]"
        );
        std::fs::write(&file, text).unwrap();
        Access::from_kubeconfig(file.path()).err()
    };
    let server = "server: 'https://127.0.0.1:6443'";
    assert_eq!(read(server, "token: SECRET"), None);
    for (cluster, user, named) in [
        (server, "exec: {command: SECRET}", "`exec`"),
        (server, "client-key-data: SECRET!", "`client-key-data`"),
        (server, "client-certificate: file", "`client-key`"),
        (server, "token: [SECRET", "line 4"),
        ("server: 'http://127.0.0.1'", "token: SECRET", "`server`"),
        ("insecure-skip-tls-verify: true", "", "`insecure-skip-tls-verify`"),
    ] {
        let error = read(cluster, user).unwrap();
        assert!(error.contains(named) && !error.contains("SECRET"), "{error}");
    }
}
