//! Handles the form for the health check of a cluster of a service.

use crate::html::Texts;
use crate::html::bars::short_id;
use crate::html::frame::{Frame, Section};
use crate::html::notice::{FormError, Label};
use crate::html::question::question;
use crate::request::failure::form_error;
use crate::request::forms::Confirmation;
use crate::request::frame::frame;
use crate::request::key::{key, key_fields, settings_link};
use crate::request::visit::{Visit, page, see_other};
use hyper::StatusCode;
use maud::{Html, html};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ClusterName, ClusterSettings, HealthChecker, ServiceKey, ServiceSnapshot};
use muster_wire::{Refusal, parse_checker};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

/// The cluster that a form is about.
pub(crate) struct Cluster {
    service: ServiceKey,
    name: ClusterName,
    /// The stored settings.
    pub settings: ClusterSettings,
}

impl Cluster {
    pub(crate) fn of(snapshot: &ServiceSnapshot, name: ClusterName) -> Self {
        Self {
            service: snapshot.key.clone(),
            settings: snapshot.clusters().remove(&name).unwrap_or_default(),
            name,
        }
    }

    pub(crate) async fn save(&self, call: &Visit, settings: ClusterSettings) -> Result<(), Failure> {
        let saved = call
            .naming
            .set_cluster(&call.context, &self.service, &self.name, settings);
        Ok(saved.await?)
    }
}

#[derive(Deserialize, JsonSchema)]
struct ClusterForm {
    cluster: String,
}

fn read_cluster(call: &Visit) -> Result<Cluster, Failure> {
    let service = key(&call.form)?;
    // Checks the permission, so it comes before what else can be wrong.
    let snapshot = call.naming.snapshot(&call.context, &service)?;
    let name = ClusterName::parse(&call.form.parse::<ClusterForm>()?.cluster).map_err(Refusal::from)?;
    Ok(Cluster::of(&snapshot, name))
}

pub(crate) fn present(cluster: &Cluster) -> CheckView {
    let (kind, path, headers, status) = match &cluster.settings.checker {
        HealthChecker::Tcp => ("TCP", "", "", 200),
        HealthChecker::Http {
            path,
            headers,
            expected_code,
        } => ("HTTP", path.as_str(), headers.as_str(), *expected_code),
        HealthChecker::None => ("NONE", "", "", 200),
    };
    CheckView {
        cluster: cluster.name.to_string(),
        kind: kind.to_owned(),
        path: path.to_owned(),
        status: status.to_string(),
        headers: headers.to_owned(),
        port: if cluster.settings.use_instance_port {
            String::new()
        } else {
            cluster.settings.check_port.to_string()
        },
    }
}

pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    let cluster = read_cluster(&call)?;
    let now = present(&cluster);
    let basis = now.basis();
    Ok(show(&call, cluster.service, now, basis, None))
}

fn show(call: &Visit, service: ServiceKey, check: CheckView, basis: String, refused: Option<FormError>) -> Reply {
    let view = CheckQuestion {
        service,
        check,
        basis,
        refused,
    };
    page(view.render(&frame(call, Some(Section::Services))))
}

/// Changes how the persistent instances of a cluster are checked.
pub(super) async fn save(call: Visit) -> Result<Reply, Failure> {
    let cluster = read_cluster(&call)?;
    let now = present(&cluster);
    let basis = now.basis();
    let typed: CheckView = call.form.parse()?;
    let (status, refused) = if call
        .form
        .parse::<Confirmation>()?
        .basis
        .is_some_and(|seen| seen != basis)
    {
        (StatusCode::CONFLICT, FormError::Conflict(now.facts()))
    } else {
        match set(&call, &cluster, &typed).await {
            Ok(()) => return Ok(see_other(&settings_link(&cluster.service))),
            Err(failure) => form_error(failure)?,
        }
    };
    Ok(show(&call, cluster.service, typed, basis, Some(refused)).with_status(status))
}

async fn set(call: &Visit, cluster: &Cluster, typed: &CheckView) -> Result<(), Failure> {
    cluster.save(call, settings_with(cluster, typed)?).await
}

/// The settings of a cluster with the check that the visitor has typed.
pub(crate) fn settings_with(cluster: &Cluster, typed: &CheckView) -> Result<ClusterSettings, Failure> {
    if typed.kind == "HTTP" && !typed.status.is_empty() && typed.status.parse::<i32>().is_err() {
        let text = format!("the expected status is a number, such as 200, not {:?}", typed.status);
        return Err(Refusal::Text(text).into());
    }
    let checker = json!({
        "type": typed.kind,
        "path": typed.path,
        "headers": typed.headers,
        "expectedResponseCode": typed.status,
    });
    let port = match &*typed.port {
        "" => None,
        text => Some(text.parse::<u16>().ok().filter(|port| *port > 0).ok_or(Refusal::Port)?),
    };
    Ok(ClusterSettings {
        // With the same checks as for Nacos's API.
        checker: parse_checker(&checker.to_string())?,
        use_instance_port: port.is_none(),
        check_port: port.unwrap_or(cluster.settings.check_port),
        metadata: cluster.settings.metadata.clone(),
    })
}

/// The types of health checks, as in Nacos's API.
const KINDS: [&str; 3] = ["TCP", "HTTP", "NONE"];

/// How the persistent instances of a cluster are checked, as the form has it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct CheckView {
    pub cluster: String,
    /// `TCP`, `HTTP` or `NONE`.
    #[serde(rename = "type")]
    pub kind: String,
    /// These are only for HTTP.
    pub path: String,
    pub status: String,
    pub headers: String,
    /// Empty for the port of each instance.
    pub port: String,
}

impl CheckView {
    /// What a change depends on. The form carries it, so that nobody overwrites what they have not seen.
    pub(crate) fn basis(&self) -> String {
        short_id('b', self)
    }

    pub(crate) fn facts(self) -> Vec<(Label, String)> {
        vec![
            (Texts::kind, self.kind),
            (Texts::check_port, self.port),
            (Texts::check_path, self.path),
            (Texts::check_status, self.status),
            (Texts::check_headers, self.headers),
        ]
    }

    /// `label` is that of the type. `is_first` says that the visitor begins there.
    pub(crate) fn fields(&self, texts: Texts, label: &str, is_first: bool) -> Html {
        let line = |class: &str, name: &str, label: &str, value: &str| {
            html! { label class=(class) { b { (label) } input name=(name) value=(value) autocomplete="off" spellcheck="false"; } }
        };
        html! {
            label { b { (label) } select name="type" autofocus[is_first] {
                @for kind in KINDS { option value=(kind) selected[kind == self.kind] { (kind) } }
            } }
            (line("of-check", "port", texts.check_port(), &self.port))
            (line("of-http", "path", texts.check_path(), &self.path))
            (line("of-http", "status", texts.check_status(), &self.status))
            (line("of-http", "headers", texts.check_headers(), &self.headers))
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct CheckQuestion {
    pub service: ServiceKey,
    pub check: CheckView,
    /// [`CheckView::basis`] of the check as it is.
    pub basis: String,
    pub refused: Option<FormError>,
}

impl CheckQuestion {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let (texts, check) = (frame.texts(), &self.check);
        let fields = html! {
            (key_fields(&self.service))
            input type="hidden" name="cluster" value=(check.cluster);
            input type="hidden" name="basis" value=(self.basis);
            p { (texts.check_is()) }
            (check.fields(texts, texts.kind(), true))
        };
        question(
            frame,
            "check",
            &texts.check_title(&check.cluster),
            self.refused.as_ref(),
            &fields,
            &settings_link(&self.service),
            &html! { button.main { (texts.save()) } },
        )
    }
}
