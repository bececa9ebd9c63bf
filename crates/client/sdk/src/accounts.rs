//! Logins, users, roles, permissions and events of access control.

use crate::answers::{AccessEvent, FirstAdmin, Identity, Imported, LdapServers, Login, Permission, RoleOfUser, User};
use crate::client::Client;
use crate::error::Error;
use crate::servers::{Answer, Call, Repeat};
use hyper::Method;
use muster_admin_model::audit::Filter;
use muster_admin_model::envelopes::AccessEvents;
use muster_admin_model::logins::Logins;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

const LOGIN: &str = "/v3/auth/user/login";
const USER: &str = "/v3/auth/user";
const ROLE: &str = "/v3/auth/role";
const PERMISSION: &str = "/v3/auth/permission";
const ACCESS: &str = "/v3/admin/muster/access";
const EVENTS: &str = "/v3/admin/muster/access/events";
const MEMBER_EVENTS: &str = "/v3/admin/muster/member/events";

/// Servers hash passwords slowly, and one after the other.
const PASSWORD_TIMEOUT: Duration = Duration::from_secs(35);
/// The rows that a list asks for at once.
const PAGE_SIZE: usize = 1_000;

/// The form of answers in Nacos's API v3.
#[derive(Deserialize)]
struct Wrapped<T> {
    data: T,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Page<T> {
    pages_available: usize,
    page_items: Vec<T>,
}

fn parameters_of(filter: &Filter) -> Vec<(&'static str, String)> {
    let all = [
        ("count", Some(filter.count.to_string())),
        ("outcome", filter.outcome.clone()),
        ("user", filter.user.clone()),
        ("action", filter.action.clone()),
        ("resource", filter.resource.clone()),
        ("since", filter.since.map(|ms| ms.to_string())),
        ("until", filter.until.map(|ms| ms.to_string())),
        ("before", filter.before.map(String::from)),
        ("copies", filter.copies.then(|| true.to_string())),
    ];
    all.into_iter()
        .filter_map(|(name, value)| Some((name, value?)))
        .collect()
}

impl Client {
    /// Logs in a person. The audit shows the login. Use the token in the [`Config`](crate::Config) of another client.
    ///
    /// # Errors
    /// [`Error::Refused`] with status 403: unknown user or wrong password.
    pub async fn login(&self, user: &str, password: &str) -> Result<Login, Error> {
        let secrets = [("username", user), ("password", password), ("person", "true")];
        self.post_secrets(LOGIN, &secrets).await?.json()
    }

    /// Says who the server takes this client for.
    ///
    /// # Errors
    /// [`Error::Refused`] with status 403 if the token is not valid.
    pub async fn identity(&self) -> Result<Identity, Error> {
        self.get(&format!("{ACCESS}/identity"), &[]).await?.json()
    }

    /// Ends the login with this token on all members.
    pub async fn logout(&self, token: &str) -> Result<(), Error> {
        let path = format!("{ACCESS}/logout");
        self.post_secrets(&path, &[("token", token)]).await.map(drop)
    }

    /// Returns where a server keeps its bootstrap token, unless there is an administrator.
    pub async fn bootstrap_file(&self) -> Result<Option<String>, Error> {
        let answer = self.get(&format!("{ACCESS}/bootstrap"), &[]).await?;
        Ok(answer.json::<crate::answers::Bootstrap>()?.file)
    }

    /// Creates the first administrator. `bootstrap_token` is the content of the file `bootstrap-token` in the server's data folder.
    ///
    /// To replace the lost password of an administrator, pass the content of the file `recovery-token` instead.
    pub async fn create_first_admin(
        &self,
        password: Option<&str>,
        bootstrap_token: Option<&str>,
    ) -> Result<FirstAdmin, Error> {
        let secrets = [("password", password), ("bootstrapToken", bootstrap_token)];
        let secrets: Vec<_> = secrets
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)))
            .collect();
        let answer = self.post_secrets("/v3/auth/user/admin", &secrets).await?;
        Ok(answer.json::<Wrapped<FirstAdmin>>()?.data)
    }

    /// Creates a user without roles.
    pub async fn create_user(&self, name: &str, password: &str) -> Result<(), Error> {
        let secrets = [("username", name), ("password", password)];
        self.post_secrets(USER, &secrets).await.map(drop)
    }

    /// Sets a new password, which revokes all tokens of the user. The same password does so only with `always_ends_logins`.
    pub async fn set_password(&self, user: &str, password: &str, always_ends_logins: bool) -> Result<(), Error> {
        let ends = always_ends_logins.to_string();
        let secrets = [("username", user), ("newPassword", password), ("endLogins", &ends)];
        self.send_secrets(Method::PUT, USER, &secrets).await.map(drop)
    }

    /// Sets a new password. The old one and its tokens stay valid until [`Client::end_old_logins`], and for `keep` at most. That is 7
    /// days if it is `None`, and can be up to 30 days.
    pub async fn rotate_password(&self, user: &str, password: &str, keep: Option<Duration>) -> Result<(), Error> {
        let seconds = keep.map(|time| time.as_secs().to_string());
        let mut secrets = vec![("username", user), ("password", password)];
        secrets.extend(seconds.as_deref().map(|seconds| ("keep_seconds", seconds)));
        let path = format!("{ACCESS}/rotate-password");
        self.post_secrets(&path, &secrets).await.map(drop)
    }

    /// Ends the old passwords of a user that [`Client::rotate_password`] has kept, and their tokens.
    pub async fn end_old_logins(&self, user: &str) -> Result<(), Error> {
        let path = format!("{ACCESS}/end-old-logins");
        self.change(Method::POST, &path, &[("username", user)]).await
    }

    /// Returns the running clients of a user. Without a user, returns those of all users whose logins are old or have ended.
    pub async fn logins(&self, user: Option<&str>) -> Result<Logins, Error> {
        let parameters = Vec::from_iter(user.map(|user| ("username", user.to_owned())));
        self.get(&format!("{ACCESS}/logins"), &parameters).await?.json()
    }

    /// Deletes a user. Does nothing if it does not exist.
    pub async fn delete_user(&self, name: &str) -> Result<(), Error> {
        self.change(Method::DELETE, USER, &[("username", name)]).await
    }

    /// Returns all users, and says which ones are people of the LDAP directory.
    pub async fn users(&self) -> Result<Vec<User>, Error> {
        self.all("/v3/auth/user/list").await
    }

    /// Lets a member try each server of its LDAP directory, and check its rules for groups. The list is empty if it has no directory.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn ldap_servers(&self, member: u64) -> Result<LdapServers, Error> {
        let (path, parameters) = ("/v3/admin/muster/member/ldap", [("member", member.to_string())]);
        let answer = self.call_with_timeout(Method::GET, path, &parameters, Repeat::Harmless, PASSWORD_TIMEOUT);
        answer.await?.json()
    }

    /// Gives a role to a user.
    pub async fn add_role(&self, role: &str, user: &str) -> Result<(), Error> {
        self.change(Method::POST, ROLE, &[("role", role), ("username", user)])
            .await
    }

    /// Takes a role from a user. Without a user, deletes the role with its permissions.
    pub async fn remove_role(&self, role: &str, user: Option<&str>) -> Result<(), Error> {
        let user = user.map(|user| ("username", user));
        let parameters: Vec<_> = [("role", role)].into_iter().chain(user).collect();
        self.change(Method::DELETE, ROLE, &parameters).await
    }

    /// Returns each role of each user.
    pub async fn roles(&self) -> Result<Vec<RoleOfUser>, Error> {
        self.all("/v3/auth/role/list").await
    }

    /// Adds a permission to a role.
    pub async fn add_permission(&self, permission: &Permission) -> Result<(), Error> {
        self.change(Method::POST, PERMISSION, &parameters(permission)).await
    }

    /// Adds up to 1,000 pairs of resource and action to a role with one write, all or none.
    pub async fn add_permissions(&self, role: &str, permissions: &[(&str, &str)]) -> Result<(), Error> {
        let fields = [
            ("role", role),
            ("permissions", &serde_json::json!(permissions).to_string()),
        ];
        // In the body, because the list is too long for a URL.
        self.post_secrets(&format!("{ACCESS}/permissions"), &fields)
            .await
            .map(drop)
    }

    /// Removes a permission from a role.
    pub async fn remove_permission(&self, permission: &Permission) -> Result<(), Error> {
        self.change(Method::DELETE, PERMISSION, &parameters(permission)).await
    }

    /// Returns the permissions of all roles.
    pub async fn permissions(&self) -> Result<Vec<Permission>, Error> {
        self.all("/v3/auth/permission/list").await
    }

    /// Creates users with password hashes of another system: a JSON list of objects with `username`, `password_hash` and `roles`.
    pub async fn import_users(&self, users: &serde_json::Value) -> Result<Imported, Error> {
        let path = format!("{ACCESS}/users");
        self.post_secrets(&path, &[("users", &users.to_string())]).await?.json()
    }

    /// Rotates the keys that sign tokens. Existing tokens stay valid until they expire, but refresh tokens for a week at most. If
    /// `ends_others` is true, all tokens are revoked at once, including the token of this client.
    pub async fn rotate_token_key(&self, ends_others: bool) -> Result<(), Error> {
        let parameters = [("ends_others", if ends_others { "true" } else { "false" })];
        self.change(Method::POST, &format!("{ACCESS}/rotate-key"), &parameters)
            .await
    }

    /// Returns the newest events of the server that answers, newest first: changes, logins and refused requests.
    pub async fn access_events(&self, filter: &Filter) -> Result<Vec<AccessEvent>, Error> {
        Ok(self
            .get(EVENTS, &parameters_of(filter))
            .await?
            .json::<AccessEvents>()?
            .events)
    }

    /// As [`Client::access_events`], for any member. The server that answers asks that member.
    ///
    /// # Errors
    /// As [`Client::member_report`].
    pub async fn member_events(&self, member: u64, filter: &Filter) -> Result<Vec<AccessEvent>, Error> {
        let mut parameters = parameters_of(filter);
        parameters.push(("member", member.to_string()));
        Ok(self
            .get(MEMBER_EVENTS, &parameters)
            .await?
            .json::<AccessEvents>()?
            .events)
    }

    async fn change(&self, method: Method, path: &str, parameters: &[(&str, &str)]) -> Result<(), Error> {
        let parameters: Vec<_> = parameters
            .iter()
            .map(|(name, value)| (*name, (*value).to_owned()))
            .collect();
        self.call(method, path, &parameters, Repeat::IfNotDone).await.map(drop)
    }

    /// Returns the rows of all pages of a list.
    async fn all<T: DeserializeOwned>(&self, path: &str) -> Result<Vec<T>, Error> {
        let mut rows = Vec::new();
        for number in 1.. {
            let parameters = [("pageNo", number.to_string()), ("pageSize", PAGE_SIZE.to_string())];
            let page = self.get(path, &parameters).await?.json::<Wrapped<Page<T>>>()?.data;
            rows.extend(page.page_items);
            if number >= page.pages_available {
                break;
            }
        }
        Ok(rows)
    }

    async fn post_secrets(&self, path: &str, secrets: &[(&str, &str)]) -> Result<Answer, Error> {
        self.send_secrets(Method::POST, path, secrets).await
    }

    pub(crate) async fn send_secrets(
        &self,
        method: Method,
        path: &str,
        secrets: &[(&str, &str)],
    ) -> Result<Answer, Error> {
        let call = Call {
            method,
            path,
            parameters: &[],
            secrets,
            content: bytes::Bytes::new(),
            repeat: Repeat::IfNotDone,
            timeout: PASSWORD_TIMEOUT,
        };
        self.servers.call(call).await
    }
}

fn parameters(permission: &Permission) -> [(&str, &str); 3] {
    [
        ("role", &permission.role),
        ("resource", &permission.resource),
        ("action", &permission.action),
    ]
}
