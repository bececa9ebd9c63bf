//! Handles the form for the health check of a cluster of a service.

use super::handlers::key;
use crate::html::Texts;
use crate::html::bars::short_id;
use crate::html::format::hidden_fields;
use crate::html::frame::{Frame, Section};
use crate::html::notice::Refused;
use crate::html::question::question;
use crate::instances::target::{names, page_of};
use crate::request::failure::why_refused;
use crate::request::visit::{Visit, frame, page, see_other};
use crate::services::view::{link_about, parameters_of};
use hyper::StatusCode;
use maud::{Markup, html};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ClusterName, ClusterSettings, HealthChecker, ServiceKey};
use muster_wire::{Form, Refusal, parse_checker};
use serde_json::json;

/// The cluster that a form is about.
struct Asked {
    service: ServiceKey,
    cluster: ClusterName,
    /// As they are.
    settings: ClusterSettings,
}

fn cluster(form: &Form<'_>) -> Result<ClusterName, Refusal> {
    Ok(ClusterName::parse(form.required("cluster")?)?)
}

fn asked(call: &Visit) -> Result<Asked, Failure> {
    let service = key(&call.form)?;
    // Checks the permission, so it comes before what else can be wrong.
    let mut clusters = call.naming.snapshot(&call.context, &service)?.clusters();
    let cluster = cluster(&call.form)?;
    Ok(Asked {
        settings: clusters.remove(&cluster).unwrap_or_default(),
        service,
        cluster,
    })
}

fn present(asked: &Asked) -> CheckView {
    let (kind, path, headers, status) = match &asked.settings.checker {
        HealthChecker::Tcp => ("TCP", "", "", 200),
        HealthChecker::Http {
            path,
            headers,
            expected_code,
        } => ("HTTP", path.as_str(), headers.as_str(), *expected_code),
        HealthChecker::None => ("NONE", "", "", 200),
    };
    CheckView {
        cluster: asked.cluster.to_string(),
        kind: kind.to_owned(),
        path: path.to_owned(),
        status: status.to_string(),
        headers: headers.to_owned(),
        port: if asked.settings.use_instance_port {
            String::new()
        } else {
            asked.settings.check_port.to_string()
        },
    }
}

pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    let asked = asked(&call)?;
    let now = present(&asked);
    let basis = now.basis();
    Ok(show(&call, asked.service, now, basis, None))
}

fn show(call: &Visit, service: ServiceKey, check: CheckView, basis: String, refused: Option<Refused>) -> Reply {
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
    let asked = asked(&call)?;
    let now = present(&asked);
    let basis = now.basis();
    let (status, refused) = if call.form.optional("basis").is_some_and(|seen| seen != basis) {
        let now = Refused::Overtaken(vec![
            (Texts::kind, now.kind),
            (Texts::check_port, now.port),
            (Texts::check_path, now.path),
            (Texts::check_status, now.status),
            (Texts::check_headers, now.headers),
        ]);
        (StatusCode::CONFLICT, now)
    } else {
        match set(&call, &asked).await {
            Ok(()) => return Ok(see_other(&format!("{}&tab=settings", page_of(&asked.service)))),
            Err(failure) => why_refused(failure)?,
        }
    };
    let typed = |name: &str| call.form.optional(name).unwrap_or_default().to_owned();
    let check = CheckView {
        cluster: now.cluster,
        kind: typed("type"),
        path: typed("path"),
        status: typed("status"),
        headers: typed("headers"),
        port: typed("port"),
    };
    Ok(show(&call, asked.service, check, basis, Some(refused)).with_status(status))
}

async fn set(call: &Visit, asked: &Asked) -> Result<(), Failure> {
    let typed = |name| call.form.optional(name).unwrap_or_default();
    let checker = json!({
        "type": typed("type"),
        "path": typed("path"),
        "headers": typed("headers"),
        "expectedResponseCode": typed("status"),
    });
    let port = match typed("port") {
        "" => None,
        text => Some(text.parse::<u16>().ok().filter(|port| *port > 0).ok_or(Refusal::Port)?),
    };
    let settings = ClusterSettings {
        // With the same checks as for Nacos's API.
        checker: parse_checker(&checker.to_string())?,
        use_instance_port: port.is_none(),
        check_port: port.unwrap_or(asked.settings.check_port),
        metadata: asked.settings.metadata.clone(),
    };
    let (naming, context) = (&call.naming, &call.context);
    Ok(naming
        .set_cluster(context, &asked.service, &asked.cluster, settings)
        .await?)
}

/// The types of health checks, as in Nacos's API.
const KINDS: [&str; 3] = ["TCP", "HTTP", "NONE"];

/// How the persistent instances of a cluster are checked.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct CheckView {
    pub cluster: String,
    /// `TCP`, `HTTP` or `NONE`.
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
    pub refused: Option<Refused>,
}

impl CheckQuestion {
    pub(crate) fn render(&self, frame: &Frame) -> Markup {
        let (texts, check) = (frame.texts(), &self.check);
        let service = names(&self.service);
        let line = |name: &str, label: &str, value: &str| {
            html! { label { b { (label) } input name=(name) value=(value) autocomplete="off" spellcheck="false"; } }
        };
        let fields = html! {
            (hidden_fields(&parameters_of(service)))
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
            &link_about("service", service, &[("tab", "settings")]),
            &html! { button.main { (texts.save()) } },
        )
    }
}
