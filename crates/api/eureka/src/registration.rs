//! Reads the registration that a client sends, in JSON or XML.

use crate::answer::Refusal;
use crate::body::values;
use crate::details::{DURATION_S, Details, INTERVAL_S, PORT, Port, SECURE_PORT, Texts};
use crate::names;
use crate::status::Status;
use roxmltree::{Document, ParsingOptions};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// The deepest element of a registration is in the third level.
const DEPTH_MAX: usize = 8;
/// The most elements and texts in a registration in XML, and the most values in one in JSON.
const NODES_MAX: u32 = 10_000;
/// The most equals signs in a registration in XML. Each attribute has one, and some texts do.
///
/// The parser compares each attribute of an element with all others, and copies the namespaces of an element to those inside. With
/// tens of thousands, that takes seconds and gigabytes.
const EQUALS_SIGNS_MAX: usize = 2_000;
/// The most names in a list of virtual hosts. For each one, the permissions of the client are searched.
const VIRTUAL_HOSTS_MAX: usize = 100;

/// A registration as it was sent.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Registration {
    /// In upper case.
    pub(crate) app: String,
    pub(crate) details: Details,
    pub(crate) metadata: Vec<(String, String)>,
}

impl Registration {
    /// Reads a body. `app` is the name in the path, in upper case, and `now_ms` stands for a missing timestamp.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] with the text of Eureka.
    pub(crate) fn read(content_type: &str, body: &[u8], app: &str, now_ms: u64) -> Result<Self, Refusal> {
        let sent = match content_type.to_ascii_lowercase() {
            json if json.contains("json") => from_json(body).ok_or_else(unreadable)?,
            xml if xml.contains("xml") => from_xml(body).ok_or_else(unreadable)?,
            _ => return Err(Refusal::UnknownType),
        };
        // Java needs the wrapper, others may leave it out.
        let instance = sent.get("instance").unwrap_or(&sent);
        Fields(instance.as_object().ok_or_else(unreadable)?).registration(app, now_ms)
    }

    /// Reads an instance as another server has it.
    ///
    /// # Errors
    /// As [`Registration::read`].
    pub(crate) fn of_server(instance: &Value, now_ms: u64) -> Result<Self, Refusal> {
        let fields = Fields(instance.as_object().ok_or_else(unreadable)?);
        let app = fields.text("app").unwrap_or_default().to_uppercase();
        let mut registration = fields.registration(&app, now_ms)?;
        let details = &mut registration.details;
        details.is_elsewhere = true;
        // Servers do not tell what the client itself has said. Most clients whose status an operator has set are up.
        if details.overridden == Some(details.status) {
            details.status = Status::Up;
        }
        Ok(registration)
    }
}

fn unreadable() -> Refusal {
    Refusal::Invalid("cannot parse request body".to_owned())
}

fn missing(what: &str) -> Refusal {
    Refusal::Invalid(format!("Missing {what}"))
}

/// Reads a time in milliseconds. It is 0 if it does not fit into a `long` of Java.
pub(crate) fn time_ms(text: &str) -> u64 {
    text.trim().parse::<i64>().map_or(0, |sent| sent.max(0).unsigned_abs())
}

/// A number, a flag or a text that is not blank, as text.
fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()).filter(|text| !text.trim().is_empty()),
        Value::Number(number) => Some(number.to_string()),
        Value::Bool(flag) => Some(flag.to_string()),
        _ => None,
    }
}

/// Reads an `int` of Java. Some languages write each number with a fraction, such as `80.0`.
fn int(text: &str) -> Option<i32> {
    let text = text.trim();
    text.strip_suffix(".0").unwrap_or(text).parse().ok()
}

struct Fields<'a>(&'a Map<String, Value>);

impl Fields<'_> {
    fn text(&self, name: &str) -> Option<String> {
        self.0.get(name).and_then(scalar)
    }

    /// A text that may also be blank.
    fn verbatim(&self, name: &str) -> Option<String> {
        let sent = self.0.get(name)?;
        sent.as_str().map(str::to_owned).or_else(|| scalar(sent))
    }

    /// A number that fits into an `int` of Java. Because of a larger one, its clients would lose the whole registry.
    fn int(&self, name: &str) -> Option<u32> {
        u32::try_from(int(&self.text(name)?)?).ok()
    }

    fn object(&self, name: &str) -> Option<Fields<'_>> {
        self.0.get(name).and_then(Value::as_object).map(Fields)
    }

    /// Pairs of texts. A value that is a list or an object is refused.
    fn pairs(&self) -> Result<Vec<(String, String)>, Refusal> {
        let mut pairs = Vec::with_capacity(self.0.len());
        for (key, value) in self.0 {
            match value {
                _ if key.starts_with('@') || key.is_empty() => {}
                Value::Null => {}
                Value::String(text) => pairs.push((key.clone(), text.clone())),
                _ => pairs.push((key.clone(), scalar(value).ok_or_else(unreadable)?)),
            }
        }
        Ok(pairs)
    }

    /// A port such as `{"$":8080,"@enabled":"true"}` or `8080`. A negative one, which Spring sends without a web server, is 0.
    fn port(&self, name: &str, otherwise: Port) -> Result<Port, Refusal> {
        let (number, enabled) = match self.0.get(name) {
            None | Some(Value::Null) => return Ok(otherwise),
            Some(Value::Object(port)) => (port.get("$"), port.get("@enabled").and_then(scalar)),
            number => (number, None),
        };
        let number = match number {
            Some(blank) if blank.is_null() || blank == "" => Some(0),
            Some(number) => scalar(number).and_then(|text| int(&text)),
            None => Some(otherwise.number.into()),
        };
        let number = number.and_then(|number| u16::try_from(number.max(0)).ok());
        Ok(Port {
            number: number.ok_or_else(unreadable)?,
            enabled: enabled.map_or(otherwise.enabled, |enabled| {
                enabled == "1" || enabled.eq_ignore_ascii_case("true")
            }),
        })
    }

    /// The checks are in the order of Eureka.
    fn registration(&self, app_in_path: &str, now_ms: u64) -> Result<Registration, Refusal> {
        let metadata = match self.0.get("metadata") {
            Some(Value::Object(pairs)) => Fields(pairs).pairs()?,
            // PHP writes an empty map as a list.
            Some(Value::Array(items)) if !items.is_empty() => return Err(unreadable()),
            Some(other) if scalar(other).is_some() => return Err(unreadable()),
            _ => Vec::new(),
        };
        let data_center = self.object("dataCenterInfo");
        let center = data_center.as_ref().and_then(|center| center.text("name"));
        let amazon = match (&data_center, center.as_deref()) {
            (Some(fields), Some("Amazon")) => {
                let pairs = fields
                    .object("metadata")
                    .map_or(Ok(Vec::new()), |pairs| pairs.pairs())?;
                Some(pairs.into_iter().collect())
            }
            (_, None | Some("MyOwn" | "Netflix")) => None,
            _ => return Err(unreadable()),
        };
        let host = self.text("hostName");
        let mut details = Details {
            status: self.status(),
            overridden: self.overridden(),
            // Clients compare it with a number, so it must not be missing.
            dirty_ms: self.text("lastDirtyTimestamp").map_or(now_ms, |text| time_ms(&text)),
            port: self.port("port", PORT)?,
            secure_port: self.port("securePort", SECURE_PORT)?,
            country: self.int("countryId").map_or(1, u64::from),
            amazon,
            is_netflix: center.as_deref() == Some("Netflix"),
            texts: self.texts(),
            ..Details::default()
        };
        let lease = self.object("leaseInfo");
        let seconds = |name, otherwise| {
            let sent = lease.as_ref().and_then(|lease| lease.int(name));
            sent.filter(|seconds| *seconds > 0).unwrap_or(otherwise)
        };
        details.interval_s = seconds("renewalIntervalInSecs", INTERVAL_S);
        details.duration_s = seconds("durationInSecs", DURATION_S);
        let id = self
            .text("instanceId")
            .or_else(|| own_id(&metadata, &details, host.as_deref()));
        details.id = id.ok_or_else(|| missing("instanceId"))?;
        if let Some(amazon) = &mut details.amazon {
            let id = amazon.entry("instance-id".to_owned());
            id.or_insert_with(|| details.id.clone());
        }
        details.host = host.ok_or_else(|| missing("hostname"))?;
        details.ip = self.text("ipAddr").ok_or_else(|| missing("ip address"))?;
        let app = self.text("app").ok_or_else(|| missing("appName"))?.to_uppercase();
        if app != app_in_path {
            let text = format!("Mismatched appName, expecting {app_in_path} but was {app}");
            return Err(Refusal::Invalid(text));
        }
        if data_center.is_none() {
            return Err(missing("dataCenterInfo"));
        }
        if center.is_none() {
            return Err(missing("dataCenterInfo Name"));
        }
        let count = |names: &Option<String>| names.as_ref().map_or(0, |names| names.split(',').count());
        if count(&details.texts.vip).max(count(&details.texts.secure_vip)) > VIRTUAL_HOSTS_MAX {
            let text = format!("an instance must not have more than {VIRTUAL_HOSTS_MAX} virtual hosts");
            return Err(Refusal::Invalid(text));
        }
        Ok(Registration { app, details, metadata })
    }

    fn status(&self) -> Status {
        let sent = self.text("status");
        sent.map_or(Status::Up, |text| Status::parse(&text).unwrap_or(Status::Unknown))
    }

    fn overridden(&self) -> Option<Status> {
        let sent = self
            .text("overriddenStatus")
            .or_else(|| self.text("overriddenstatus"))?;
        Status::parse(&sent).filter(|status| *status != Status::Unknown)
    }

    fn texts(&self) -> Texts {
        Texts {
            sid: self.text("sid").filter(|sid| sid != "na" && sid != "unknown"),
            app_group: self.verbatim("appGroupName").map(|name| name.to_uppercase()),
            home_page: self.verbatim("homePageUrl"),
            status_page: self.verbatim("statusPageUrl"),
            health_check: self.verbatim("healthCheckUrl"),
            secure_health_check: self.verbatim("secureHealthCheckUrl"),
            vip: self.verbatim("vipAddress"),
            secure_vip: self.verbatim("secureVipAddress"),
            asg: self.verbatim("asgName"),
        }
    }
}

/// The id of an instance that names none. Spring's server also looks into the metadata.
fn own_id(metadata: &[(String, String)], details: &Details, host: Option<&str>) -> Option<String> {
    let amazon = details.amazon.as_ref().and_then(|pairs| pairs.get("instance-id"));
    let named = metadata.iter().find(|(key, _)| key == "instanceId");
    match (named, host, amazon) {
        (Some((_, id)), Some(host), _) if !id.starts_with(host) => Some(format!("{host}:{id}")),
        (Some((_, id)), ..) => Some(id.clone()),
        (None, _, Some(id)) => Some(id.clone()),
        (None, host, None) => host.map(str::to_owned),
    }
}

fn from_json(body: &[u8]) -> Option<Value> {
    if values(body) > NODES_MAX as usize {
        return None;
    }
    // Eureka skips the byte order mark that tools on Windows write, and does not read beyond the first value.
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    let mut sent: Value = first_value(body)?;
    restore_spelling(&mut sent, body)?;
    Some(sent)
}

/// Replaces the numbers in the metadata of `sent` by their texts in `body`.
fn restore_spelling(sent: &mut Value, body: &[u8]) -> Option<()> {
    let instance = if sent.get("instance").is_some() {
        &mut sent["instance"]
    } else {
        sent
    };
    if let Some(Value::Object(metadata)) = instance.get_mut("metadata")
        && metadata.values().any(Value::is_number)
    {
        let spelled: Spelled<'_> = first_value(body)?;
        for (key, raw) in spelled.instance.map_or(spelled.metadata, |inner| inner.metadata) {
            if let Some(number) = metadata.get_mut(&key).filter(|value| value.is_number()) {
                *number = raw.get().into();
            }
        }
    }
    Some(())
}

fn first_value<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Option<T> {
    serde_json::Deserializer::from_slice(body).into_iter().next()?.ok()
}

/// The metadata of a registration as it is written. A [`Value`] turns the number `1.10` into `1.1`.
#[derive(Deserialize)]
struct Spelled<'a> {
    #[serde(borrow)]
    instance: Option<Box<Spelled<'a>>>,
    #[serde(borrow, default)]
    metadata: BTreeMap<String, &'a RawValue>,
}

/// The value that the same registration has in JSON.
fn from_xml(body: &[u8]) -> Option<Value> {
    let options = ParsingOptions {
        nodes_limit: NODES_MAX,
        ..ParsingOptions::default()
    };
    let text = std::str::from_utf8(body).ok()?;
    if text.matches('=').count() > EQUALS_SIGNS_MAX {
        return None;
    }
    let document = Document::parse_with_options(text, options).ok()?;
    let mut instance = element(document.root_element(), 0)?;
    // Eureka ignores the case of a status only in XML.
    for name in ["status", "overriddenstatus"] {
        if let Some(Value::String(status)) = instance.get_mut(name) {
            status.make_ascii_uppercase();
        }
    }
    Some(instance)
}

fn element(node: roxmltree::Node<'_, '_>, depth: usize) -> Option<Value> {
    if depth > DEPTH_MAX {
        return None;
    }
    let mut members: Map<String, Value> = node
        .attributes()
        .map(|attribute| (format!("@{}", attribute.name()), attribute.value().into()))
        .collect();
    for child in node.children().filter(roxmltree::Node::is_element) {
        members.insert(names::key(child.tag_name().name()), element(child, depth + 1)?);
    }
    let text = text_of(node);
    if members.is_empty() {
        return Some(text.into());
    }
    let has_elements = members.keys().any(|name| !name.starts_with('@'));
    if has_elements || text.is_empty() {
        return Some(Value::Object(members));
    }
    // It has attributes and a text. Only a port needs both, and Eureka's JSON calls its text `$`.
    if !members.contains_key("@enabled") {
        return Some(text.into());
    }
    members.insert("$".to_owned(), text.into());
    Some(Value::Object(members))
}

/// Spaces around a text are layout, except in a value of the metadata.
fn text_of(node: roxmltree::Node<'_, '_>) -> String {
    let parts = node.children().filter(roxmltree::Node::is_text);
    let text: String = parts.filter_map(|part| part.text()).collect();
    let is_metadata = node.parent().is_some_and(|parent| parent.has_tag_name("metadata"));
    if is_metadata { text } else { text.trim().to_owned() }
}
