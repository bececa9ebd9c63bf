//! HTTP requests to one node.

use anyhow::{Context, ensure};
use muster_testkit::{Answer, Cluster, Http, PATIENCE, eventually, login};
use serde_json::Value;

/// The password of all users.
pub const PASSWORD: &str = "only-for-tests";
/// The health checker of all persistent instances: with it, nodes connect to no instance.
pub const NO_CHECKS: &str =
    r#"clusterName=DEFAULT&checkPort=9&useInstancePort4Check=true&healthChecker={"type":"NONE"}"#;

/// A client of one node. Unlike the clients of `muster_testkit`, each has its own login.
#[derive(Clone, Debug)]
pub struct Api {
    http: Http,
    pub address: String,
    pub token: Option<String>,
}

impl Api {
    /// Returns a client of the node `id` without a login.
    pub fn of(cluster: &Cluster, id: u64) -> Self {
        Self {
            http: cluster.http().clone(),
            address: cluster.address(id),
            token: None,
        }
    }

    /// Returns a client of the node at `address` without a login.
    pub fn at(address: String) -> Self {
        Self {
            http: Http::new(),
            address,
            token: None,
        }
    }

    /// Creates the first administrator at this node, which is on loopback, and returns a client that is logged in.
    ///
    /// # Errors
    /// Fails if the node refuses it for too long.
    pub async fn first_admin(&self) -> anyhow::Result<Self> {
        let mut api = self.clone();
        let log_in = format!("POST /nacos/v1/auth/login?username=nacos&password={PASSWORD}");
        // An attempt that fails with a timeout can have created the user, so the login decides.
        let token = eventually(PATIENCE, "the first administrator", || async {
            let token = login::bootstrap_token(&api.http, &api.address).await?;
            let create = format!("POST /nacos/v3/auth/user/admin?password={PASSWORD}&bootstrapToken={token}");
            let created = api.send(&create).await?;
            let login = api.ok(&log_in).await?;
            let token = login["accessToken"].as_str().filter(|_| login["globalAdmin"] == true);
            token.map(str::to_owned).context(created.body)
        });
        api.token = Some(token.await?);
        Ok(api)
    }

    /// # Errors
    /// Fails if the node refuses the user.
    pub async fn log_in(&mut self, user: &str) -> anyhow::Result<()> {
        self.token = Some(login::log_in(&self.http, &self.address, user, PASSWORD).await?);
        Ok(())
    }

    /// Waits until the node has applied its whole log.
    ///
    /// # Errors
    /// Fails if that takes too long.
    pub async fn wait_for_log(&self) -> anyhow::Result<()> {
        let caught_up = || self.ok("GET /nacos/v3/admin/muster/services?consistency=strong");
        eventually(PATIENCE, "the log is applied", caught_up).await.map(drop)
    }

    /// Sends a request such as `PUT /path?name=value&other=value`. The values are not encoded, and contain no `&`. POST has
    /// them in the body. A request such as `POST /path {"json":1}` has JSON in the body.
    ///
    /// # Errors
    /// Fails if there is no answer.
    pub async fn send(&self, request: &str) -> anyhow::Result<Answer> {
        let (method, target) = request.split_once(' ').context("no method")?;
        let (path, rest) = target.split_at(target.find(['?', ' ']).unwrap_or(target.len()));
        let pairs = rest.get(1..).unwrap_or_default().split('&');
        let form = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(pairs.filter_map(|pair| pair.split_once('=')))
            .finish();
        let url = format!("http://{}{path}", self.address);
        let (url, kind, body) = match rest.strip_prefix(' ') {
            Some(json) => (url, "application/json", json.to_owned()),
            None if method == "POST" => (url, "application/x-www-form-urlencoded", form),
            None => (
                format!("{url}?{form}"),
                "application/x-www-form-urlencoded",
                String::new(),
            ),
        };
        let mut headers = vec![("Content-Type", kind), ("Accept", "application/json")];
        let bearer = self.token.as_ref().map(|token| format!("Bearer {token}"));
        // There, the header would be the login of an OAuth2 client.
        let is_for_clients = path.starts_with("/oauth/") && method == "POST";
        headers.extend(
            bearer
                .as_deref()
                .filter(|_| !is_for_clients)
                .map(|bearer| ("Authorization", bearer)),
        );
        self.http.request(method.parse()?, &url, &headers, body).await
    }

    /// Sends a request as [`Api::send`] does, and returns the answer: its JSON, or else its text.
    ///
    /// # Errors
    /// Fails if the status is not 200 or 202.
    pub async fn ok(&self, request: &str) -> anyhow::Result<Value> {
        let answer = self.send(request).await?;
        ensure!(
            matches!(answer.status, 200 | 202),
            "{request}: {}: {}",
            answer.status,
            answer.body
        );
        Ok(answer.json().unwrap_or(Value::String(answer.body)))
    }
}
