//! Reads the settings from all sources, and reports wrong ones with their source.

use super::check::Problem;
use super::pods::PodsMode;
use super::spelling::{self, Resolve};
use super::suggestion;
use super::tree::Settings;
use crate::secret_paths;
use figment::error::Kind;
use figment::providers::{Format, Serialized, Toml};
use figment::value::{Dict, Map, Value};
use figment::{Figment, Metadata, Profile, Provider};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// The prefix of environment variables. `__` separates section and key: `MUSTER_HTTP__PREFIX`.
const ENVIRONMENT_PREFIX: &str = "MUSTER_";
/// Variables with that prefix that are not settings. `MUSTER_CONFIG` is the path of the file, and `MUSTER_BIN` the
/// program that tests run. The others belong to the commands of operators.
const ENVIRONMENT_NOT_SETTINGS: [&str; 11] = [
    "BIN",
    "CONFIG",
    "CONTEXT",
    "SERVER",
    "NAMESPACE",
    "GROUP",
    "OUTPUT",
    "CA",
    "CLIENT_CERTIFICATE",
    "CLIENT_KEY",
    "TOKEN",
];
/// At the start of a text in the file, this stands for the folder of the file. Other relative paths start at the working directory.
const CONFIG_DIR: &str = "${config_dir}/";
/// The settings with URLs. People may write a login into them, such as `http://ann:secret@host`.
const URLS: [&str; 7] = [
    "access.issuer",
    "access.issuers",
    "eureka.peers",
    "http.allowed_origins",
    "ldap.url",
    "tracing.otlp",
    "tracing.zipkin",
];

/// The settings cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error(transparent)]
    File(#[from] muster_text::Error),
    #[error("{path}: {text}")]
    Syntax { path: PathBuf, text: String },
    #[error("the environment variable {0} is not valid UTF-8")]
    NotText(String),
    #[error("{}", lines(.0))]
    Settings(Vec<Problem>),
}

/// Returns the key of the setting that an environment variable sets, in capital letters.
fn setting_of(variable: &str) -> Option<&str> {
    let key = variable.strip_prefix(ENVIRONMENT_PREFIX)?;
    (!ENVIRONMENT_NOT_SETTINGS.contains(&key)).then_some(key)
}

/// Whether Kubernetes has set this variable, for a Service such as `muster` or `muster-peer`.
fn is_service_link(variable: &str, value: &str) -> bool {
    let words: Vec<_> = variable.split('_').collect();
    let is_of_service = |pair: &[&str]| matches!(pair, ["SERVICE", "HOST" | "PORT"]);
    let is_of_port = |triple: &[&str]| matches!(triple, ["PORT", _, "TCP" | "UDP" | "SCTP"]);
    // `MUSTER_PORT=8848` is the mistake of a person, who must hear of it.
    let is_url = matches!(value.split_once("://"), Some(("tcp" | "udp" | "sctp", _)));
    words.windows(2).any(is_of_service) || words.windows(3).any(is_of_port) || (variable.ends_with("_PORT") && is_url)
}

fn lines(problems: &[Problem]) -> String {
    problems.iter().map(Problem::to_string).collect::<Vec<_>>().join("\n")
}

/// The sources of settings. Each one overrides those before: defaults, file, environment, flags.
pub struct Layers {
    figment: Figment,
    defaults: Figment,
    resolve: Resolve,
}

impl Default for Layers {
    /// Only the defaults.
    fn default() -> Self {
        let defaults = Figment::from(Serialized::defaults(Settings::default()));
        Self {
            figment: Figment::from(NamedSource {
                metadata: Metadata::named("default"),
                data: Serialized::defaults(Settings::default()).data().unwrap_or_default(),
            }),
            defaults,
            resolve: spelling::resolve_localhost,
        }
    }
}

impl Layers {
    /// Lets the system resolve host names in addresses. Without it, the only name is `localhost`.
    #[must_use]
    pub fn with_name_service(self) -> Self {
        let resolve = spelling::resolve_by_system;
        Self { resolve, ..self }
    }

    /// Adds a file.
    ///
    /// # Errors
    /// The file cannot be read, or is not TOML.
    pub fn file(self, path: &Path) -> Result<Self, LoadError> {
        let text = muster_text::read_lines(path)?;
        let mut data = Toml::string(&text).data().map_err(|error| LoadError::Syntax {
            path: path.to_owned(),
            text: without_source(&error.to_string()),
        })?;
        let folder = path.parent().unwrap_or(path);
        let values = data.values_mut().flat_map(Dict::values_mut);
        values.for_each(|value| expand_config_dir(value, folder));
        Ok(self.merge(path.display().to_string(), data))
    }

    /// Adds the environment variables of a process. Those of other programs can contain any bytes.
    ///
    /// # Errors
    /// [`LoadError::NotText`].
    pub fn raw_environment(self, variables: impl IntoIterator<Item = (OsString, OsString)>) -> Result<Self, LoadError> {
        let mut texts = Vec::new();
        for (name, value) in variables {
            match (name.into_string(), value.into_string()) {
                (Ok(name), Ok(value)) => texts.push((name, value)),
                (Ok(name), Err(_)) if setting_of(&name).is_some() => return Err(LoadError::NotText(name)),
                _ => {}
            }
        }
        Ok(self.environment(texts))
    }

    /// Adds environment variables. `RUST_LOG` sets `log.filter`.
    pub fn environment(mut self, variables: impl IntoIterator<Item = (String, String)>) -> Self {
        let mut variables: Vec<_> = variables.into_iter().collect();
        variables.sort();
        if let Some((name, filter)) = variables.iter().find(|(name, _)| name == "RUST_LOG")
            && !filter.is_empty()
        {
            self = self.entry(&format!("environment variable {name}"), "log.filter", filter);
        }
        for (name, value) in &variables {
            let Some(key) = setting_of(name).filter(|_| !is_service_link(name, value)) else {
                continue;
            };
            let key = key.to_ascii_lowercase().replace("__", ".");
            self = self.entry(&format!("environment variable {name}"), &key, value);
        }
        self
    }

    /// Adds a flag.
    pub fn flag(self, flag: &str, key: &str, value: &str) -> Self {
        self.entry(&format!("flag {flag}"), key, value)
    }

    fn entry(self, source: &str, key: &str, text: &str) -> Self {
        let values = if key.split('.').any(str::is_empty) {
            // Added as a single key, which `load` then reports as unknown.
            Dict::from([(key.to_owned(), Value::from(text))])
        } else {
            let value = parse(text, self.defaults.find_value(key).ok().as_ref());
            figment::util::nest(key, value).into_dict().unwrap_or_default()
        };
        self.merge(source.to_owned(), Profile::Default.collect(values))
    }

    fn merge(self, source: String, data: Map<Profile, Dict>) -> Self {
        let metadata = Metadata::named(source);
        Self {
            figment: self.figment.merge(NamedSource { metadata, data }),
            ..self
        }
    }

    /// Returns the setting `data_dir` alone, if it is a path.
    pub(crate) fn data_dir(&self) -> Option<PathBuf> {
        self.figment.extract_inner("data_dir").ok()
    }

    /// Returns the settings.
    ///
    /// # Errors
    /// [`LoadError::Settings`] with all wrong settings.
    pub fn load(&self) -> Result<Settings, LoadError> {
        let (settings, mut problems) = match extract(&self.figment) {
            Ok(settings) => (settings, Vec::new()),
            Err(_) => self.load_each(),
        };
        problems.extend(settings.check().into_iter().map(|(key, why)| Problem {
            key: key.to_owned(),
            value: self.figment.find_value(key).ok().and_then(|value| show(key, &value)),
            source: self.source_of(key),
            why,
        }));
        if problems.is_empty() {
            Ok(settings)
        } else {
            Err(LoadError::Settings(problems))
        }
    }

    /// As [`Layers::load`], for a node that will open the files that the settings name.
    ///
    /// # Errors
    /// Also if a setting may have got a secret instead of the path of its file.
    pub fn load_to_run(&self) -> Result<Settings, LoadError> {
        let settings = self.load()?;
        let mut tree = serde_json::to_value(&settings).expect("settings hold texts, numbers and lists");
        // A feature that is off opens no file, so its secret need not be mounted.
        let features = [
            ("ldap", settings.ldap.url.is_some()),
            ("pods", settings.pods.mode != PodsMode::Off),
            ("webhook", settings.webhook.url_file.is_some()),
        ];
        for (section, _) in features.into_iter().filter(|(_, is_on)| !is_on) {
            tree[section].take();
        }
        let problems = secret_paths::hide("", &mut tree).into_iter().map(|key| Problem {
            // The keys of an issuer have no source of their own.
            source: self.source_of(if key.starts_with("access.issuers.") {
                "access.issuers"
            } else {
                &key
            }),
            key,
            value: None,
            why: secret_paths::NO_FILE.to_owned(),
        });
        let problems: Vec<_> = problems.collect();
        if problems.is_empty() {
            Ok(settings)
        } else {
            Err(LoadError::Settings(problems))
        }
    }

    /// Loads each setting alone, because deserialization stops at the first error. Returns the settings without the
    /// wrong values, and a problem for each of those. A value that is only spelled in another way is not wrong.
    fn load_each(&self) -> (Settings, Vec<Problem>) {
        let known: Vec<_> = leaves(&self.defaults).into_iter().map(|(key, _)| key).collect();
        let (mut settings, mut problems) = (Settings::default(), Vec::new());
        let mut correct = self.defaults.clone();
        for (key, value) in leaves(&self.figment) {
            if self.defaults.find_value(&key).is_ok_and(|default| default == value) {
                continue;
            }
            let source = self.figment.get_metadata(value.tag());
            let source = source.map_or_else(String::new, |metadata| metadata.name.to_string());
            if self.defaults.find_value(&key).is_err() {
                let why = suggestion::for_unknown(&key, &known);
                // Without the value, which may be a secret under a mistyped key.
                let value = None;
                problems.push(Problem {
                    key,
                    value,
                    source,
                    why,
                });
                continue;
            }
            let text = show(&key, &value);
            let load = |value: &Value| {
                let with_value = correct.clone().merge((key.as_str(), value));
                extract(&with_value).map(|loaded| (loaded, with_value))
            };
            let loaded = load(&value).or_else(|error| {
                let accepts = |other: Value| load(&other).is_ok();
                let respelled = spelling::respell(&value, &error.kind, accepts, self.resolve);
                let respelled = respelled.unwrap_or_else(|| Err(explain(&error)))?;
                load(&respelled).map_err(|error| explain(&error))
            });
            match loaded {
                Ok(loaded) => (settings, correct) = loaded,
                Err(why) => problems.push(Problem {
                    key,
                    value: text,
                    source,
                    why,
                }),
            }
        }
        (settings, problems)
    }

    /// Returns the source of a value.
    pub fn source_of(&self, key: &str) -> String {
        self.figment
            .find_metadata(key)
            .map_or_else(|| "unset".to_owned(), |metadata| metadata.name.to_string())
    }
}

fn expand_config_dir(value: &mut Value, folder: &Path) {
    match value {
        Value::String(_, text) => {
            if let Some(rest) = text.strip_prefix(CONFIG_DIR) {
                *text = folder.join(rest.trim_start_matches('/')).display().to_string();
            }
        }
        Value::Dict(_, section) => section.values_mut().for_each(|value| expand_config_dir(value, folder)),
        Value::Array(_, values) => values.iter_mut().for_each(|value| expand_config_dir(value, folder)),
        _ => {}
    }
}

/// `Figment::extract` would compile figment's support for its own types into each section, which is half a megabyte.
fn extract(figment: &Figment) -> Result<Settings, Box<figment::Error>> {
    Ok(figment.find_value("")?.deserialize()?)
}

/// All values with their keys, such as `http.prefix`.
fn leaves(figment: &Figment) -> Vec<(String, Value)> {
    fn collect(key: String, value: Value, leaves: &mut Vec<(String, Value)>) {
        match value {
            Value::Dict(_, section) if !section.is_empty() => {
                for (name, value) in section {
                    let key = if key.is_empty() { name } else { format!("{key}.{name}") };
                    collect(key, value, leaves);
                }
            }
            value => leaves.push((key, value)),
        }
    }
    let mut found = Vec::new();
    if let Ok(root) = figment.find_value("") {
        collect(String::new(), root, &mut found);
    }
    found
}

/// Why a value is wrong, without the names of Rust types.
fn explain(error: &figment::Error) -> String {
    match &error.kind {
        Kind::UnknownVariant(_, known) => format!("must be one of {}", known.join(", ")),
        Kind::InvalidType(_, expected) | Kind::InvalidValue(_, expected) => match expected.as_str() {
            "u64" | "usize" | "u32" | "u16" => "must be a whole number from 0".to_owned(),
            section if section.starts_with("struct ") => "must be a section with keys of its own".to_owned(),
            other => format!("must be {other}"),
        },
        Kind::Message(text) => text.clone(),
        other => other.to_string(),
    }
}

/// The value as it is written in a file. `None` if it may be a secret or contain a login.
fn show(key: &str, value: &Value) -> Option<String> {
    let is_path = value
        .as_str()
        .is_some_and(|text| !secret_paths::may_be_secret(Path::new(text)));
    if secret_paths::takes_secret_file(key) && !is_path && !matches!(value, Value::Empty(..)) {
        return None;
    }
    let text = match value {
        Value::Empty(..) => "(unset)".to_owned(),
        other => serde_json::to_string(other).unwrap_or_else(|error| error.to_string()),
    };
    (!may_have_login(key, &text)).then_some(text)
}

/// A URL may be incomplete, in the wrong setting, or instead of a whole section. Members have an `@`, too.
fn may_have_login(key: &str, text: &str) -> bool {
    URLS.iter().any(|url| url.starts_with(key)) || (text.contains('@') && key != "members")
}

/// An error of the TOML parser without the line of the file, which may contain a login.
fn without_source(error: &str) -> String {
    let is_source = |line: &&str| {
        let after_number = line.trim_start_matches(|c: char| c == ' ' || c.is_ascii_digit());
        after_number.starts_with('|')
    };
    let said: Vec<_> = error.lines().filter(|line| !is_source(line)).collect();
    said.join(": ")
}

/// Parses a value of the environment or of a flag. It gets the type of the default, so that the name of a cluster can
/// be a number. The elements of a list are separated by commas.
fn parse(text: &str, default: Option<&Value>) -> Value {
    let scalar = |text: &str| text.parse::<Value>().unwrap_or_else(|_| Value::from(text));
    match default {
        Some(Value::String(..)) => Value::from(text),
        Some(Value::Array(..)) if !text.trim_start().starts_with('[') => Value::from(
            text.split(',')
                .map(str::trim)
                .filter(|part| !part.is_empty())
                .map(scalar)
                .collect::<Vec<_>>(),
        ),
        _ => scalar(text),
    }
}

/// Values with the name of their source.
struct NamedSource {
    metadata: Metadata,
    data: Map<Profile, Dict>,
}

impl Provider for NamedSource {
    fn metadata(&self) -> Metadata {
        self.metadata.clone()
    }

    fn data(&self) -> figment::error::Result<Map<Profile, Dict>> {
        Ok(self.data.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::ffi::OsStringExt;

    fn environment(variables: &[(&str, &str)]) -> Layers {
        Layers::default().environment(variables.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())))
    }

    fn refusal(layers: &Layers) -> String {
        layers.load().expect_err("must be refused").to_string()
    }

    #[test]
    fn the_secret_of_a_feature_that_is_off_need_not_exist() {
        let layers = Layers::default().flag("--set", "pods.kubeconfig", "kubeconfig");
        assert!(layers.load_to_run().is_ok());
        assert!(layers.flag("--set", "pods.mode", "on").load_to_run().is_err());
    }

    #[test]
    fn by_default_a_node_listens_on_loopback() {
        let settings = Layers::default().load().unwrap();
        assert_eq!(settings, Settings::default());
        assert_eq!(settings.listen.to_string(), "127.0.0.1:8848");
    }

    #[test]
    fn flags_override_the_environment_the_file_and_the_defaults() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("muster.toml");
        std::fs::write(
            &file,
            "id = 2\ncluster_name = \"file\"\ndata_dir = \"f\"\n[http]\nprefix = \"/f\"\n",
        )
        .unwrap();
        let settings = Layers::default()
            .file(&file)
            .unwrap()
            .environment([
                ("MUSTER_CLUSTER_NAME".to_owned(), "42".to_owned()),
                ("MUSTER_HTTP__PREFIX".to_owned(), "/e".to_owned()),
                ("MUSTER_SERVER".to_owned(), "10.0.0.1:8848".to_owned()),
                ("MUSTER_TOKEN".to_owned(), "abc".to_owned()),
            ])
            .flag("--prefix", "http.prefix", "/flag")
            .load()
            .unwrap();
        assert_eq!(
            (
                settings.id,
                settings.cluster_name.as_str(),
                settings.http.prefix.as_str()
            ),
            (2, "42", "/flag")
        );
        assert_eq!(settings.data_dir, PathBuf::from("f"));
    }

    #[test]
    fn only_settings_in_the_environment_must_be_text() {
        let refusal = |name: &str| {
            let variable = (OsString::from(name), OsString::from_vec(vec![b'a', 0xff]));
            let refused = Layers::default().raw_environment([variable]).err();
            refused.map(|error| error.to_string())
        };
        for name in ["OLDPWD", "MUSTER_CONFIG"] {
            assert_eq!(refusal(name), None, "{name}");
        }
        let text = refusal("MUSTER_DATA_DIR");
        assert_eq!(
            text.as_deref(),
            Some("the environment variable MUSTER_DATA_DIR is not valid UTF-8")
        );
    }

    #[test]
    fn members_are_written_with_commas_or_as_a_list() {
        let members = "1@127.0.0.1:8848,2@127.0.0.1:8858,3@127.0.0.1:8868";
        let by_flag = Layers::default().flag("--members", "members", members).load().unwrap();
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("muster.toml");
        std::fs::write(
            &file,
            "members = [\"1@127.0.0.1:8848\", \"2@127.0.0.1:8858\", \"3@127.0.0.1:8868\"]",
        )
        .unwrap();
        let by_file = Layers::default().file(&file).unwrap().load().unwrap();
        assert_eq!(by_flag, by_file);
        assert_eq!(by_flag.members.members().len(), 3);
    }

    #[test]
    fn an_unknown_key_is_refused_with_its_source_and_a_suggestion() {
        for (key, text) in [
            (
                "http.prefx",
                "http.prefx (flag --set): unknown setting, did you mean http.prefix?",
            ),
            (
                "heartbeat_ms",
                "heartbeat_ms (flag --set): unknown setting, did you mean raft.heartbeat_ms?",
            ),
            (
                "htp.prefix",
                "htp.prefix (flag --set): unknown setting, did you mean http.prefix?",
            ),
            ("weather", "weather (flag --set): unknown setting"),
            ("a..b", "a..b (flag --set): unknown setting"),
        ] {
            assert_eq!(refusal(&Layers::default().flag("--set", key, "1")), text);
        }
        let text = refusal(&environment(&[("MUSTER_HTTP__PREFX", "/x")]));
        assert!(
            text.starts_with("http.prefx (environment variable MUSTER_HTTP__PREFX): unknown"),
            "{text}"
        );
    }

    #[test]
    fn the_value_of_an_unknown_key_is_not_printed() {
        let text = refusal(&environment(&[("MUSTER_PASSWORD", "hunter2")]));
        assert!(!text.contains("hunter2"), "{text}");
    }

    #[test]
    fn a_refused_setting_that_may_contain_a_login_is_reported_without_its_value() {
        for key in URLS.into_iter().chain(["eureka", "listen"]) {
            for value in [
                "http://ann:secret@b:8761/,http://a:8761/",
                "http://ann:1,secret@b:8761/",
                "ann:secret@b:8761",
            ] {
                let text = refusal(&Layers::default().flag("--set", key, value));
                assert!(text.starts_with(&format!("{key} (flag --set): ")), "{text}");
                assert!(!text.contains("secret"), "{text}");
            }
        }
    }

    #[test]
    fn all_wrong_settings_are_reported_at_once() {
        let layers = Layers::default()
            .flag("--set", "http.prefx", "/x")
            .flag("--set", "raft.heartbeat_ms", "soon")
            .flag("--set", "raft.sync", "sometimes")
            .flag("--set", "http.prefix", "nacos/")
            .flag("--id", "id", "0");
        let text = refusal(&layers);
        assert_eq!(text.lines().count(), 5, "{text}");
        for key in ["http.prefx", "raft.heartbeat_ms", "raft.sync", "http.prefix", "id"] {
            assert!(
                text.lines().any(|line| line.starts_with(&format!("{key} "))),
                "{key}: {text}"
            );
        }
    }

    #[test]
    fn a_wrong_value_is_refused_with_key_value_and_source() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("muster.toml");
        std::fs::write(&file, "[raft]\nheartbeat_ms = \"soon\"\n").unwrap();
        let said = refusal(&Layers::default().file(&file).unwrap());
        assert!(said.contains("raft.heartbeat_ms = \"soon\""), "{said}");
        assert!(said.contains("muster.toml"), "{said}");
        for (key, value) in [
            ("listen", "here"),
            ("members", "1@h"),
            ("raft.sync", "sometimes"),
            ("log.format", "xml"),
            ("id", "-1"),
            ("push.retries_ms", "1000,x"),
        ] {
            let said = refusal(&Layers::default().flag("--set", key, value));
            assert!(said.contains(key) && said.contains("flag --set"), "{key}: {said}");
        }
    }

    #[test]
    fn values_that_contradict_each_other_are_refused_by_key() {
        let said = refusal(&environment(&[("MUSTER_RAFT__ELECTION_MIN_MS", "2000")]));
        assert!(
            said.contains("raft.election_min_ms = 2000 (environment variable MUSTER_RAFT__ELECTION_MIN_MS)"),
            "{said}"
        );
        let said = refusal(
            &Layers::default()
                .flag("--id", "id", "4")
                .flag("--members", "members", "1@a:8848"),
        );
        assert!(said.contains("id = 4"), "{said}");
    }

    #[test]
    fn a_file_that_is_missing_or_no_toml_is_refused_by_its_path() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("muster.toml");
        let missing = Layers::default().file(&file).err().unwrap().to_string();
        assert!(missing.contains("muster.toml"), "{missing}");
        std::fs::write(&file, "id = = 2").unwrap();
        let broken = Layers::default().file(&file).err().unwrap().to_string();
        assert!(broken.contains("muster.toml"), "{broken}");
        std::fs::write(&file, "peers = http://ann:secret@b").unwrap();
        let broken = Layers::default().file(&file).err().unwrap().to_string();
        assert!(broken.contains("line 1") && !broken.contains("secret"), "{broken}");
    }

    #[test]
    fn only_paths_that_begin_with_config_dir_start_at_the_folder_of_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("muster.toml");
        let text = "data_dir = 'data'\n[peer]\ncluster_key = '${config_dir}/keys/cluster.key'\n";
        std::fs::write(&file, text).unwrap();
        let settings = Layers::default().file(&file).unwrap().load().unwrap();
        assert_eq!(settings.data_dir, Path::new("data"));
        assert_eq!(settings.peer.cluster_key, Some(folder.path().join("keys/cluster.key")));
    }

    #[test]
    fn rust_log_sets_the_filter_unless_a_setting_does() {
        assert_eq!(
            environment(&[("RUST_LOG", "debug")]).load().unwrap().log.filter,
            "debug"
        );
        let both = environment(&[("RUST_LOG", "debug"), ("MUSTER_LOG__FILTER", "warn")]);
        assert_eq!(both.load().unwrap().log.filter, "warn");
    }

    #[test]
    fn the_variables_of_a_kubernetes_service_are_ignored_and_no_setting_is_taken_for_one() {
        let injected = environment(&[
            ("MUSTER_PORT", "tcp://127.0.0.1:8848"),
            ("MUSTER_PORT_8848_TCP", "tcp://127.0.0.1:8848"),
            ("MUSTER_PORT_53_UDP_PORT", "53"),
            ("MUSTER_SERVICE_HOST", "127.0.0.1"),
            ("MUSTER_SERVICE_PORT_GRPC", "9848"),
            ("MUSTER_PEER_PORT", "tcp://127.0.0.1:9849"),
            ("MUSTER_PEER_SERVICE_PORT", "9849"),
        ]);
        assert_eq!(injected.load().unwrap(), Settings::default());
        assert!(refusal(&environment(&[("MUSTER_PORT", "8848")])).contains("unknown setting"));
        for (key, _) in leaves(&injected.defaults) {
            assert!(!is_service_link(&key.to_uppercase().replace('.', "__"), "1"), "{key}");
        }
    }
}
