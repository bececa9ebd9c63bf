//! Logins, users, roles and permissions.

use super::TOKEN;
use super::request::{Answer, Form, INVALID_STATUS, Release};
use serde_json::{Value, json};

/// The rows of the three tables. A test can change them.
#[derive(Clone)]
pub struct Accounts {
    pub users: Vec<Value>,
    pub roles: Vec<Value>,
    pub permissions: Vec<Value>,
}

pub(super) fn login(release: Release, path: &str, form: &Form) -> Answer {
    let (user, is_right) = (form.get("username"), form.get("password") == "nacos");
    let error = |status, message| (status, json!({"status": status, "message": message}).to_string());
    match user {
        _ if path.starts_with("/v3") && !release.is_v3() => error(404, "No message available"),
        "nacos" if is_right => (200, json!({"accessToken": TOKEN, "tokenTtl": 18_000}).to_string()),
        "nacos" if release.is_v3() => error(500, "No message available"),
        "nacos" if release.is_from([2, 5, 0]) => (403, "user not found!".to_owned()),
        "nacos" => (INVALID_STATUS, String::new()),
        _ if release.is_v3() => error(403, "Access Denied"),
        _ if release.is_from([2, 3, 0]) => (500, format!("caused: User {user} not found;")),
        _ => (INVALID_STATUS, String::new()),
    }
}

impl Accounts {
    pub(super) fn new() -> Self {
        Self {
            users: vec![Self::user("nacos", 0)],
            roles: vec![json!({"username": "nacos", "role": "ROLE_ADMIN"})],
            permissions: Vec::new(),
        }
    }

    /// Returns a user with a hash that looks like one of bcrypt, and differs for each `password`.
    pub fn user(name: &str, password: u64) -> Value {
        json!({"username": name, "password": format!("$2a$10${password:.>21}{:.>32}", "")})
    }

    pub(super) fn http(&mut self, release: Release, method: &str, path: &str, form: &Form) -> Option<Answer> {
        let kind = path.strip_prefix(if release.is_v3() { "/v3/auth/" } else { "/v1/auth/" })?;
        let row = |names: &[&str]| names.iter().map(|name| (*name, form.get(name))).collect();
        let (table, row) = match kind.trim_end_matches("/list").trim_end_matches('s') {
            "user" => (&mut self.users, Self::user(form.get("username"), 1)),
            "role" => (&mut self.roles, row(&["username", "role"])),
            "permission" => (&mut self.permissions, row(&["role", "resource", "action"])),
            _ => return None,
        };
        if method == "GET" {
            return Some(release.answer(form.page(table.clone())));
        }
        table.push(row);
        Some((200, json!({"code": if release.is_v3() { 0 } else { 200 }}).to_string()))
    }
}
