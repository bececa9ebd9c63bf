//! Which login belongs to which endpoints.

use crate::address::Endpoint;

/// A login at one cluster.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Login {
    /// At least one.
    pub(crate) endpoints: Vec<Endpoint>,
    /// Each context has its own login, so that two contexts can use one cluster as different users.
    pub(crate) context: Option<String>,
    pub(crate) token: String,
    /// 0 if it is unknown.
    pub(crate) ends_ms: u64,
    /// False for a login in an old format. Its endpoints then have the default prefix.
    pub(crate) is_prefix_known: bool,
}

impl Login {
    pub(crate) fn is_for(&self, endpoints: &[Endpoint]) -> bool {
        endpoints.iter().any(|it| self.covers(it))
    }

    pub(super) fn covers(&self, endpoint: &Endpoint) -> bool {
        let mut at_server = self.endpoints.iter().filter(|it| it.has_server_of(endpoint));
        at_server.any(|it| !self.is_prefix_known || it.prefix == endpoint.prefix)
    }

    pub(crate) fn for_context(&self, name: &str, endpoints: Vec<Endpoint>) -> Self {
        Self {
            endpoints,
            context: Some(name.to_owned()),
            is_prefix_known: true,
            ..self.clone()
        }
    }

    pub(super) fn parse(ends_ms: &str, endpoints: &str, context: Option<&str>, token: &str) -> Self {
        Self {
            endpoints: endpoints.split(',').map(Endpoint::parse).collect(),
            context: context.map(str::to_owned),
            token: token.to_owned(),
            ends_ms: ends_ms.parse().unwrap_or(0),
            is_prefix_known: true,
        }
    }
}

/// The content of the file.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Logins {
    pub(crate) all: Vec<Login>,
    /// Comments, and the lines of later versions.
    pub(super) other_lines: Vec<String>,
}

impl Logins {
    /// Returns the login for the first of these endpoints that has one. A context has only its own login: the last one at its servers can
    /// be that of another user.
    pub(crate) fn find(&self, context: Option<&str>, endpoints: &[Endpoint]) -> Option<&Login> {
        let candidates = || self.all.iter().filter(|login| login.context.as_deref() == context);
        let best_at = |endpoint| {
            candidates()
                .filter(|it| it.covers(endpoint))
                .max_by_key(|it| it.is_prefix_known)
        };
        endpoints.iter().find_map(best_at)
    }

    /// Replaces the login of the same context, or else those at the same endpoints.
    pub(crate) fn put(&mut self, mut login: Login) {
        if let Some(name) = &login.context {
            self.remove_of_context(name);
        } else {
            for held in self.all.iter_mut().filter(|held| held.context.is_none()) {
                held.endpoints.retain(|it| !login.endpoints.contains(it));
                if held.token == login.token && held.is_prefix_known == login.is_prefix_known {
                    login.endpoints.append(&mut held.endpoints);
                }
            }
        }
        self.all.push(login);
        self.all.retain(|held| !held.endpoints.is_empty());
    }

    pub(crate) fn remove_of_context(&mut self, name: &str) {
        self.all.retain(|login| login.context.as_deref() != Some(name));
    }
}
