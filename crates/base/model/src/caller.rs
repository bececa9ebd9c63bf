//! The sender of a request, with its rights.

use crate::{Access, Permissions, Resource};
use std::fmt;
use std::sync::{Arc, LazyLock};

/// How Nacos begins the name of the user that holds the roles of a person of its LDAP directory.
pub const NACOS_LDAP_PREFIX: &str = "LDAP_";
/// The password of these users, and that of the first administrator before Nacos 2.4.
pub const NACOS_DEFAULT_PASSWORD: &str = "nacos";

/// How the hash of a generated password begins. The digits of its SHA-256 follow.
pub const QUICK_HASH: &str = "$sha256$";

/// Who sent a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub enum Principal {
    /// The caller has not logged in.
    #[default]
    Anonymous,
    User(Arc<str>),
    /// A user who has logged in with a password.
    Login(Arc<Login>),
    /// An OAuth2 client, usually a service.
    Client(Arc<str>),
    /// A caller whom another server has authenticated.
    External(Arc<External>),
    /// The sender of an OAuth2 token. The token can allow less than its subject may do.
    Bearer(Arc<Bearer>),
}

/// The login of a user. Open streams keep it after it has expired.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Login {
    pub user: Arc<str>,
    /// When the password of the user was set. A new password ends the login.
    pub password_set_ms: u64,
    /// The id by which its token can be revoked. Empty if the password came with the request.
    pub token_id: Arc<str>,
    /// Whether its token was issued for a password that came without TLS, although the node offers it.
    pub is_plain: bool,
}

/// A caller whom another server has authenticated.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct External {
    /// The URL of that server.
    pub issuer: Arc<str>,
    /// The name of the caller at that server.
    pub subject: Arc<str>,
    /// The roles in this cluster, which the settings derive from the token. Open streams keep them after the token has
    /// expired.
    pub roles: Arc<[String]>,
    /// Set if the caller has signed in to the console, and does not send a token of that server.
    pub session: Option<ExternalSession>,
}

/// The login of a person to the console at another server.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ExternalSession {
    /// The name that pages show. People can often choose it, so it identifies nobody.
    pub name: Arc<str>,
    /// The id by which the token of the login can be revoked.
    pub token_id: Arc<str>,
}

/// The parts of an OAuth2 token that decide about permissions. Open streams keep them after the token has expired.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Bearer {
    /// Who the token was issued for.
    pub subject: Principal,
    /// The id of the client that it was issued to.
    pub client: Arc<str>,
    /// The scope: words that are separated by spaces. See [`TokenScope`](crate::TokenScope).
    pub scope: Arc<str>,
    /// The id by which the token can be revoked. All tokens that come from one login of a user have the same id.
    pub token_id: Arc<str>,
    /// The epoch of the client. All its tokens end when the epoch changes.
    pub epoch: u64,
    /// When the password of the user was set. A new password ends the token. 0 if the subject is not a user.
    pub password_set_ms: u64,
}

impl Principal {
    /// The name of a user of this cluster who acts without an OAuth2 client.
    pub fn user(&self) -> Option<&str> {
        match self {
            Principal::User(name) => Some(name),
            Principal::Login(login) => Some(&login.user),
            Principal::Anonymous | Principal::Client(_) | Principal::External(_) | Principal::Bearer(_) => None,
        }
    }

    /// The login of a user that the principal depends on: the user's own, or that behind an OAuth2 token.
    pub fn login(&self) -> Option<Arc<Login>> {
        match self {
            Principal::Login(login) => Some(Arc::clone(login)),
            Principal::Bearer(bearer) => Some(Arc::new(Login {
                user: bearer.subject.user()?.into(),
                password_set_ms: bearer.password_set_ms,
                token_id: Arc::clone(&bearer.token_id),
                is_plain: false,
            })),
            Principal::Anonymous | Principal::User(_) | Principal::Client(_) | Principal::External(_) => None,
        }
    }

    /// The user, `password_set_ms` and `token_id` of [`Principal::login`]. Allocates nothing.
    pub fn login_parts(&self) -> Option<(&str, u64, &str)> {
        match self {
            Principal::Login(login) => Some((&login.user, login.password_set_ms, &login.token_id)),
            Principal::Bearer(bearer) => Some((bearer.subject.user()?, bearer.password_set_ms, &bearer.token_id)),
            Principal::Anonymous | Principal::User(_) | Principal::Client(_) | Principal::External(_) => None,
        }
    }

    /// Returns the principal without the data of a single login or token, to compare who sent two requests. The scope of a token
    /// stays.
    #[must_use]
    pub fn with_any_token(self) -> Self {
        match self {
            Principal::Login(login) => Principal::User(login.user.clone()),
            Principal::Bearer(bearer) => Principal::Bearer(Arc::new(Bearer {
                token_id: "".into(),
                epoch: 0,
                password_set_ms: 0,
                ..(*bearer).clone()
            })),
            Principal::External(external) => Principal::External(Arc::new(External {
                roles: Arc::default(),
                session: external.session.as_ref().map(|session| ExternalSession {
                    name: session.name.clone(),
                    token_id: "".into(),
                }),
                ..(*external).clone()
            })),
            other => other,
        }
    }

    /// For the audit: with the name of a person who has signed in at another server.
    pub fn with_name(&self) -> String {
        match self {
            Principal::External(external) => match &external.session {
                Some(session) => format!("{self} ({})", session.name),
                None => self.to_string(),
            },
            _ => self.to_string(),
        }
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Principal::Anonymous => f.write_str("anonymous"),
            Principal::User(name) => write!(f, "user:{name}"),
            Principal::Login(login) => write!(f, "user:{}", login.user),
            Principal::Client(id) => write!(f, "client:{id}"),
            Principal::External(external) => write!(f, "external:{}#{}", external.issuer, external.subject),
            Principal::Bearer(bearer) => write!(f, "{} with the scope '{}'", bearer.subject, bearer.scope),
        }
    }
}

/// The sender of a request, and what it may do.
#[derive(Clone, Debug)]
pub struct Caller {
    pub principal: Principal,
    pub permissions: Arc<Permissions>,
}

impl Caller {
    /// Returns a caller who has not logged in and has no permission.
    pub fn anonymous() -> Self {
        // Shared, because each request needs one.
        static NONE: LazyLock<Arc<Permissions>> = LazyLock::new(|| Arc::new(Permissions::none()));
        Self {
            principal: Principal::Anonymous,
            permissions: NONE.clone(),
        }
    }

    /// Returns a caller who has not logged in and may do everything, because access control is off.
    pub fn unrestricted() -> Self {
        static ALL: LazyLock<Arc<Permissions>> = LazyLock::new(|| Arc::new(Permissions::all()));
        Self {
            principal: Principal::Anonymous,
            permissions: ALL.clone(),
        }
    }

    /// Whether the caller has the permission `access` for `resource`.
    pub fn allows(&self, access: Access, resource: Resource<'_>) -> bool {
        match access {
            Access::Public => true,
            Access::Authenticated => self.principal != Principal::Anonymous || self.permissions.is_admin(),
            Access::Naming(action) => self.permissions.allow(action, resource),
            Access::Admin(action) => self.permissions.allow(action, Resource::Cluster),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Action, Permission};

    fn user(permissions: Permissions) -> Caller {
        Caller {
            principal: Principal::User("ann".into()),
            permissions: Arc::new(permissions),
        }
    }

    #[test]
    fn a_login_without_permissions_allows_only_what_every_login_allows() {
        let everything = [
            (Access::Public, true, true),
            (Access::Authenticated, false, true),
            (Access::Naming(Action::Read), false, false),
            (Access::Admin(Action::Read), false, false),
        ];
        for (access, anonymous, logged_in) in everything {
            assert_eq!(
                Caller::anonymous().allows(access, Resource::Cluster),
                anonymous,
                "{access}"
            );
            assert_eq!(
                user(Permissions::none()).allows(access, Resource::Cluster),
                logged_in,
                "{access}"
            );
            assert!(Caller::unrestricted().allows(access, Resource::Cluster), "{access}");
        }
    }

    #[test]
    fn a_permission_for_all_services_is_none_for_the_cluster() {
        let services = Permission::parse("*:*:*", "rw").unwrap();
        let caller = user(Permissions::new(false, vec![services]));
        assert!(!caller.allows(Access::Admin(Action::Read), Resource::Cluster));
        let cluster = Permission::parse("cluster", "r").unwrap();
        let caller = user(Permissions::new(false, vec![cluster]));
        assert!(caller.allows(Access::Admin(Action::Read), Resource::Cluster));
        assert!(!caller.allows(Access::Admin(Action::Write), Resource::Cluster));
    }

    #[test]
    fn a_principal_of_an_external_issuer_stays_equal_when_its_roles_change() {
        let with_roles = |roles: &[&str]| {
            Principal::External(Arc::new(External {
                issuer: "https://login.example".into(),
                subject: "shop".into(),
                roles: roles.iter().map(|&role| role.to_owned()).collect(),
                session: None,
            }))
        };
        let (before, after) = (with_roles(&["reader", "writer"]), with_roles(&["reader"]));
        assert_ne!(before, after);
        assert_eq!(before.with_any_token(), after.with_any_token());
    }

    #[test]
    fn principals_of_different_kinds_have_different_texts() {
        let name: Arc<str> = "shop".into();
        assert_eq!(Principal::User(name.clone()).to_string(), "user:shop");
        assert_eq!(Principal::Client(name.clone()).to_string(), "client:shop");
        let external = Principal::External(Arc::new(External {
            issuer: "https://login.example".into(),
            subject: name,
            roles: Arc::default(),
            session: None,
        }));
        assert_eq!(external.to_string(), "external:https://login.example#shop");
    }
}
