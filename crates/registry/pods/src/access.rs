//! Where the API server is, and how a node logs in there.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use muster_outbound::{Client, Connector, Options};
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use yaml_rust2::{Yaml, YamlLoader};

/// Where Kubernetes mounts the service account of a pod.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// The fields of a kubeconfig that would change the connection or the login, and that muster does not implement.
const UNSUPPORTED: [&str; 7] = [
    "exec",
    "auth-provider",
    "username",
    "as",
    "insecure-skip-tls-verify",
    "tls-server-name",
    "proxy-url",
];

enum Token {
    Text(String),
    /// It is read for each request, because it rotates.
    File(PathBuf),
}

/// A connection to an API server.
pub struct Access {
    pub(crate) server: String,
    pub(crate) client: Client,
    token: Option<Token>,
}

impl Access {
    /// Uses the service account of the pod in which this node runs.
    ///
    /// # Errors
    /// A text for operators: the pod has no service account.
    pub fn in_pod(host: &str, port: &str) -> Result<Self, String> {
        let (account, host) = (Path::new(ACCOUNT), host.trim_matches(['[', ']']));
        let client = Client::new(Options::direct(Some(&account.join("ca.crt"))));
        Ok(Self {
            server: match host.contains(':') {
                true => format!("https://[{host}]:{port}"),
                false => format!("https://{host}:{port}"),
            },
            client: client.map_err(|error| format!("this pod has no service account: {error}"))?,
            token: Some(Token::File(account.join("token"))),
        })
    }

    /// Uses the current context of a kubeconfig.
    ///
    /// # Errors
    /// A text for operators. It contains no secret.
    pub fn from_kubeconfig(path: &Path) -> Result<Self, String> {
        let text = muster_text::read_lines(path).map_err(|error| error.to_string())?;
        let documents = YamlLoader::load_from_str(&text);
        let documents = documents.map_err(|error| format!("line {} is not YAML", error.marker().line()))?;
        let file = documents.first().ok_or("the file is empty")?;
        let context = named(file, "context", &file["current-context"])?;
        let cluster = named(file, "cluster", &context["cluster"])?;
        let user = named(file, "user", &context["user"])?;
        let is_set = |value: &Yaml| !matches!(value, Yaml::BadValue | Yaml::Null | Yaml::Boolean(false));
        if let Some(field) = UNSUPPORTED
            .iter()
            .find(|it| is_set(&cluster[**it]) || is_set(&user[**it]))
        {
            return Err(format!(
                "`{field}` is not supported: use the server's authority, and a token or a client certificate"
            ));
        }
        let server = cluster["server"].as_str().unwrap_or_default().trim_end_matches('/');
        if !server.starts_with("https://") || server.contains('@') || server.parse::<hyper::Uri>().is_err() {
            return Err("`server` must be a URL such as https://10.0.0.1:6443".to_owned());
        }
        let folder = path.parent().unwrap_or(path);
        let token_file = user["tokenFile"].as_str().map(|file| Token::File(folder.join(file)));
        Ok(Self {
            server: server.to_owned(),
            client: client(folder, cluster, user)?,
            token: token_file.or_else(|| Some(Token::Text(user["token"].as_str()?.to_owned()))),
        })
    }

    pub(crate) async fn token(&self) -> Result<Option<String>, String> {
        match &self.token {
            None => Ok(None),
            Some(Token::Text(token)) => Ok(Some(token.clone())),
            Some(Token::File(path)) => {
                let path = path.clone();
                let read =
                    muster_runtime::blocking(move || muster_text::read_secret(&path).map_err(|it| it.to_string()));
                read.await.map_err(|error| error.to_string())?.map(Some)
            }
        }
    }
}

/// Finds a context, cluster or user.
fn named<'a>(file: &'a Yaml, kind: &str, name: &Yaml) -> Result<&'a Yaml, String> {
    let plural = format!("{kind}s");
    let name = name.as_str().ok_or_else(|| format!("the file selects no {kind}"))?;
    let mut all = file[&*plural].as_vec().into_iter().flatten();
    let found = all.find(|it| it["name"].as_str() == Some(name));
    found
        .map(|it| &it[kind])
        .ok_or_else(|| format!("there is no {kind} {name}"))
}

/// Each certificate or key is in a file, or in the field `NAME-data`.
fn client(folder: &Path, cluster: &Yaml, user: &Yaml) -> Result<Client, String> {
    let mut embedded = HashMap::new();
    let mut source = |section: &Yaml, field: &str| -> Result<Option<PathBuf>, String> {
        let name = format!("{field}-data");
        let Some(data) = section[&*name].as_str() else {
            return Ok(section[field].as_str().map(|file| folder.join(file)));
        };
        let decoded = STANDARD.decode(data.split_whitespace().collect::<String>());
        embedded.insert(
            PathBuf::from(&name),
            decoded.map_err(|_| format!("`{name}` is not Base64"))?,
        );
        Ok(Some(name.into()))
    };
    let authority = source(cluster, "certificate-authority")?;
    let (certificate, key) = (source(user, "client-certificate")?, source(user, "client-key")?);
    if certificate.is_some() != key.is_some() {
        return Err("`client-certificate` and `client-key` need each other".to_owned());
    }
    let options = Options {
        identity: certificate.as_deref().zip(key.as_deref()),
        ..Options::direct(authority.as_deref())
    };
    let read = |path: &Path| {
        embedded
            .get(path)
            .cloned()
            .map_or_else(|| muster_text::read_small(path), Ok)
    };
    let connector = Connector::reading(options, read).map_err(|error| error.to_string())?;
    Ok(Client::with_connector(connector))
}
