//! Handles the form for the health check of a cluster of a service.

use crate::html::Texts;
use crate::html::bars::short_id;
use crate::html::frame::{Frame, Section};
use crate::html::notice::FormError;
use crate::html::question::question;
use crate::request::failure::form_error;
use crate::request::forms::Confirmation;
use crate::request::frame::frame;
use crate::request::key::{key, key_fields, settings_link};
use crate::request::visit::{Visit, page, see_other};
use hyper::StatusCode;
use maud::{Markup, html};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ClusterName, ClusterSettings, HealthChecker, ServiceKey};
use muster_wire::{Refusal, parse_checker};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

/// The cluster that a form is about.
struct Cluster {
    service: ServiceKey,
    name: ClusterName,
    /// The stored settings.
    settings: ClusterSettings,
}

#[derive(Deserialize, JsonSchema)]
struct ClusterForm {
    cluster: String,
}

fn read_cluster(call: &Visit) -> Result<Cluster, Failure> {
    let service = key(&call.form)?;
    // Checks the permission, so it comes before what else can be wrong.
    let mut clusters = call.naming.snapshot(&call.context, &service)?.clusters();
    let name = ClusterName::parse(&call.form.parse::<ClusterForm>()?.cluster).map_err(Refusal::from)?;
    Ok(Cluster {
        settings: clusters.remove(&name).unwrap_or_default(),
        service,
        name,
    })
}

fn present(cluster: &Cluster) -> CheckView {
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
        let now = FormError::Conflict(vec![
            (Texts::kind, now.kind),
            (Texts::check_port, now.port),
            (Texts::check_path, now.path),
            (Texts::check_status, now.status),
            (Texts::check_headers, now.headers),
        ]);
        (StatusCode::CONFLICT, now)
    } else {
        match set(&call, &cluster, &typed).await {
            Ok(()) => return Ok(see_other(&settings_link(&cluster.service))),
            Err(failure) => form_error(failure)?,
        }
    };
    Ok(show(&call, cluster.service, typed, basis, Some(refused)).with_status(status))
}

async fn set(call: &Visit, cluster: &Cluster, typed: &CheckView) -> Result<(), Failure> {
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
    let settings = ClusterSettings {
        // With the same checks as for Nacos's API.
        checker: parse_checker(&checker.to_string())?,
        use_instance_port: port.is_none(),
        check_port: port.unwrap_or(cluster.settings.check_port),
        metadata: cluster.settings.metadata.clone(),
    };
    let (naming, context) = (&call.naming, &call.context);
    Ok(naming
        .set_cluster(context, &cluster.service, &cluster.name, settings)
        .await?)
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
    pub(crate) fn render(&self, frame: &Frame) -> Markup {
        let (texts, check) = (frame.texts(), &self.check);

        let line = |name: &str, label: &str, value: &str| {
            html! { label { b { (label) } input name=(name) value=(value) autocomplete="off" spellcheck="false"; } }
        };
        let fields = html! {
            (key_fields(&self.service))
            input type="hidden" name="cluster" value=(check.cluster);
            input type="hidden" name="basis" value=(self.basis);
            p { (texts.check_is()) }
            label { b { (texts.kind()) } select name="type" autofocus {
                @for kind in KINDS { option value=(kind) selected[kind == check.kind] { (kind) } }
            } }
            (line("port", texts.check_port(), &check.port))
            (line("path", texts.check_path(), &check.path))
            (line("status", texts.check_status(), &check.status))
            (line("headers", texts.check_headers(), &check.headers))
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
