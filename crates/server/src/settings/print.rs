//! Prints the settings: the current ones for `--print-config`, and the description of all for `docs/reference/settings.md`.

use super::backup::BackupSettings;
use super::console::ConsoleSettings;
use super::dns::DnsSettings;
use super::drains::DrainsSettings;
use super::egress::EgressSettings;
use super::issuers::IssuerSettings;
use super::layers::Layers;
use super::ldap::LdapSettings;
use super::peer::PeerSettings;
use super::pods::PodsSettings;
use super::section::Field;
use super::sites::SitesSettings;
use super::tls::TlsSettings;
use super::tree::*;
use serde_json::Value;
use std::fmt::Write as _;

/// The name, the description and the keys of each section. The first one has the keys outside of sections.
fn sections() -> Vec<(&'static str, &'static [&'static str], &'static [Field])> {
    macro_rules! sections {
        ($($name:literal: $type:ty),* $(,)?) => { vec![$(($name, <$type>::ABOUT, <$type>::FIELDS)),*] };
    }
    sections![
        "": Settings,
        "sources": SourceSettings,
        "egress": EgressSettings,
        "http": HttpSettings,
        "grpc": GrpcSettings,
        "eureka": EurekaSettings,
        "dns": DnsSettings,
        "tls": TlsSettings,
        "access": AccessSettings,
        "ldap": LdapSettings,
        "peer": PeerSettings,
        "udp": UdpSettings,
        "storage": StorageSettings,
        "raft": RaftSettings,
        "persistent": PersistentSettings,
        "ephemeral": EphemeralSettings,
        "membership": MembershipSettings,
        "push": PushSettings,
        "naming": NamingSettings,
        "nacos_api": NacosApiSettings,
        "drains": DrainsSettings,
        "console": ConsoleSettings,
        "pods": PodsSettings,
        "config_store": ConfigStoreSettings,
        "backup": BackupSettings,
        "collector": CollectorSettings,
        "webhook": WebhookSettings,
        "sites": SitesSettings,
        "log": LogSettings,
        "tracing": TracingSettings,
        "shutdown": ShutdownSettings,
    ]
}

/// Formats a value as TOML. Strings, numbers and lists look the same in JSON.
fn toml_of(value: &Value) -> String {
    match value {
        Value::Array(values) => format!("[{}]", values.iter().map(toml_of).collect::<Vec<_>>().join(", ")),
        Value::Object(fields) => {
            let set = fields.iter().filter(|(_, value)| !value.is_null());
            let set = set.map(|(name, value)| format!("{name} = {}", toml_of(value)));
            format!("{{ {} }}", set.collect::<Vec<_>>().join(", "))
        }
        // JSON does not escape this character, and TOML requires it.
        other => other.to_string().replace('\u{7f}', "\\u007f"),
    }
}

fn tree(settings: &Settings) -> Value {
    serde_json::to_value(settings).expect("settings hold texts, numbers and lists")
}

fn keys_of<'a>(
    tree: &'a Value,
    section: &str,
    fields: &'static [Field],
) -> impl Iterator<Item = (String, &'static Field, &'a Value)> {
    let (values, prefix) = match section {
        "" => (tree, String::new()),
        named => (&tree[named], format!("{named}.")),
    };
    fields.iter().filter_map(move |field| {
        let value = &values[field.name];
        (!value.is_object()).then(|| (format!("{prefix}{}", field.name), field, value))
    })
}

/// Returns the keys whose values differ.
pub fn changed_keys(old: &Settings, new: &Settings) -> Vec<String> {
    let (old, new) = (tree(old), tree(new));
    let mut changed = Vec::new();
    for (name, _, fields) in sections() {
        let pairs = keys_of(&old, name, fields).zip(keys_of(&new, name, fields));
        changed.extend(pairs.filter_map(|((key, _, old), (_, _, new))| (old != new).then_some(key)));
    }
    changed
}

/// Prints the settings as a TOML file, each with its source.
pub fn print_effective(settings: &Settings, layers: &Layers) -> String {
    let mut tree = tree(settings);
    crate::secret_paths::hide("", &mut tree);
    let mut page = String::new();
    for (name, _, fields) in sections() {
        if !name.is_empty() {
            let _ = writeln!(page, "\n[{name}]");
        }
        for (key, field, value) in keys_of(&tree, name, fields) {
            let source = layers.source_of(&key);
            let _ = match value {
                Value::Null => writeln!(page, "# {} is unset", field.name),
                value => writeln!(page, "{} = {} # {source}", field.name, toml_of(value)),
            };
        }
    }
    page
}

/// Returns the page `docs/reference/settings.md`.
pub fn config_page() -> String {
    let tree = tree(&Settings::default());
    let issuer = serde_json::to_value(IssuerSettings::default()).expect("settings hold texts, numbers and lists");
    let mut page = String::from(HEAD);
    for (name, about, fields) in sections() {
        let title = if name.is_empty() {
            "Top of the file".to_owned()
        } else {
            format!("`[{name}]`")
        };
        describe(&mut page, &title, about, keys_of(&tree, name, fields));
        if name == "access" {
            let keys = keys_of(&issuer, "", IssuerSettings::FIELDS);
            describe(&mut page, "`[[access.issuers]]`", IssuerSettings::ABOUT, keys);
        }
    }
    page
}

/// Adds a section to the page.
fn describe<'a>(
    page: &mut String,
    title: &str,
    about: &[&str],
    keys: impl Iterator<Item = (String, &'static Field, &'a Value)>,
) {
    let joined = |lines: &[&str]| lines.iter().map(|line| line.trim()).collect::<Vec<_>>().join(" ");
    let about = joined(about);
    let _ = writeln!(
        page,
        "\n## {title}\n\n{about}\n\n| key | default | meaning |\n| --- | --- | --- |"
    );
    for (_, field, value) in keys {
        let default = match value {
            Value::Null => "unset".to_owned(),
            value => format!("`{}`", toml_of(value)),
        };
        let meaning = joined(field.about).replace('|', "\\|");
        let _ = writeln!(page, "| `{}` | {default} | {meaning} |", field.name);
    }
}

const HEAD: &str = "\
<!-- Written by `cargo xtask docs` from crates/server/src/settings; edit there. -->
# Settings

`muster server` reads its settings from four sources. Each one overrides those before it:

1. the defaults
2. a TOML file: `--config muster.toml`, or the variable `MUSTER_CONFIG`
3. environment variables: `MUSTER_` and the key, with `__` between section and key, such as `MUSTER_HTTP__PREFIX=/nacos`
4. flags: `--listen` and others, or `--set section.key=value` for any key

In the environment and in flags, the elements of a list are separated by commas. Keys that end in `_ms` are milliseconds.

A relative path starts at the working directory. In the file, a path can begin with `${config_dir}/`, which is the folder of the file.

The server does not start if a key is unknown or a value is wrong. `muster server --print-config` prints all settings and where
each comes from.

In Kubernetes, a Service named `muster` adds variables such as `MUSTER_PORT` to every pod. The server ignores them.
";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_settings_can_be_used_as_a_file() {
        let layers = Layers::default()
            .flag("--members", "members", "1@h:8848,2@h:8858,3@h:8868")
            .flag("--cluster-key", "peer.cluster_key", "cluster.key")
            .flag(
                "--set",
                "access.issuers",
                r#"[{url="https://login.example",roles=["groups=shop -> shop-team"]}]"#,
            )
            .flag("--set", "push.retries_ms", "5,6")
            .flag("--set", "cluster_name", "a \"quoted\" \\ name, \u{1}\t\u{7f}\u{85}");
        let settings = layers.load().unwrap();
        assert_eq!(settings.access.issuers[0].roles, ["groups=shop -> shop-team"]);
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("printed.toml");
        std::fs::write(&file, print_effective(&settings, &layers)).unwrap();
        assert_eq!(Layers::default().file(&file).unwrap().load().unwrap(), settings);
    }

    #[test]
    fn each_value_is_printed_with_its_source() {
        let layers = Layers::default().flag("--id", "id", "7");
        let printed = print_effective(&layers.load().unwrap(), &layers);
        assert!(printed.contains("id = 7 # flag --id"), "{printed}");
        assert!(printed.contains("prefix = \"/nacos\" # default"), "{printed}");
    }

    #[test]
    fn every_setting_has_a_description() {
        let tree = tree(&Settings::default());
        for (name, _, fields) in sections() {
            for (key, field, _) in keys_of(&tree, name, fields) {
                assert!(!field.about.is_empty(), "{key} has no doc comment");
            }
        }
    }

    #[test]
    fn every_section_of_the_tree_is_on_the_page() {
        let tree = tree(&Settings::default());
        let sections: Vec<_> = sections().into_iter().map(|(name, ..)| name).collect();
        for (key, value) in tree.as_object().unwrap() {
            if value.is_object() {
                assert!(sections.contains(&key.as_str()), "{key}");
            }
        }
    }

    #[test]
    fn docs_config_md_is_current() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/settings.md");
        let kept = std::fs::read_to_string(path).unwrap_or_default();
        assert!(
            kept == config_page(),
            "docs/reference/settings.md is old: run cargo xtask docs"
        );
    }
}
