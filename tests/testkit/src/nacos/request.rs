//! The parameters of requests, and the forms of answers.

use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;

/// Status and body.
pub type Answer = (u16, String);

/// Stands for a status line that is not valid.
pub const INVALID_STATUS: u16 = 0;

#[derive(Clone, Copy)]
pub(super) struct Release([u32; 3]);

impl Release {
    pub(super) fn parse(version: &str) -> Self {
        let numbers: Vec<_> = version.split('.').map(|number| number.parse().unwrap()).collect();
        Self(numbers.try_into().unwrap())
    }

    pub(super) fn is_from(self, release: [u32; 3]) -> bool {
        self.0 >= release
    }

    pub(super) fn has_grpc(self) -> bool {
        self.is_from([2, 0, 0])
    }

    pub(super) fn is_v3(self) -> bool {
        self.is_from([3, 0, 0])
    }

    pub(super) fn default_tenant(self) -> &'static str {
        if self.is_v3() { "public" } else { "" }
    }

    /// Returns JSON, which has an envelope from Nacos 3 on.
    pub(super) fn answer(self, data: Value) -> Answer {
        (200, if self.is_v3() { json!({"data": data}) } else { data }.to_string())
    }

    pub(super) fn done(self, before_3: &str, from_3: Value) -> Answer {
        if self.is_v3() {
            self.answer(from_3)
        } else {
            (200, before_3.to_owned())
        }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0[0], self.0[1], self.0[2])
    }
}

pub(super) struct Form(BTreeMap<String, String>);

impl Form {
    pub(super) fn parse(query: &str) -> Self {
        Self(form_urlencoded::parse(query.as_bytes()).into_owned().collect())
    }

    pub(super) fn extend(&mut self, pair: Option<(&str, &str)>) {
        self.0
            .extend(pair.map(|(name, value)| (name.to_owned(), value.to_owned())));
    }

    pub(super) fn optional(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(super) fn get(&self, name: &str) -> &str {
        self.optional(name).unwrap_or_default()
    }

    /// Returns a parameter that Nacos 3 has renamed.
    pub(super) fn either(&self, old: &str, new: &str) -> &str {
        self.optional(old).unwrap_or(self.get(new))
    }

    /// Returns the page of `rows` that it asks for.
    pub(super) fn page(&self, rows: Vec<Value>) -> Value {
        let [number, size] = ["pageNo", "pageSize"].map(|name| self.get(name).parse::<usize>().unwrap());
        let items: Vec<_> = rows.iter().skip((number - 1) * size).take(size).collect();
        json!({"totalCount": rows.len(), "pageItems": items})
    }
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
