//! Handles the form for the health check of a cluster of a service.

use super::failure::why_refused;
use super::service::key;
use super::visit::{frame, page, see_other};
use crate::{CheckQuestion, CheckView, Refused, Section, Texts, page_of};
use hyper::StatusCode;
use muster_http::call::Call;
use muster_http::extract::Authorized;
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

fn asked(call: &Call<'_>) -> Result<Asked, Failure> {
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

pub(super) async fn ask(call: Authorized) -> Result<Reply, Failure> {
    let asked = asked(&call)?;
    let now = present(&asked);
    let basis = now.basis();
    Ok(question(&call, asked.service, now, basis, None))
}

fn question(call: &Call<'_>, service: ServiceKey, check: CheckView, basis: String, refused: Option<Refused>) -> Reply {
    let view = CheckQuestion {
        service,
        check,
        basis,
        refused,
    };
    page(view.render(&frame(call, Some(Section::Services))))
}

/// Changes how the persistent instances of a cluster are checked.
pub(super) async fn save(call: Authorized) -> Result<Reply, Failure> {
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
    Ok(question(&call, asked.service, check, basis, Some(refused)).with_status(status))
}

async fn set(call: &Call<'_>, asked: &Asked) -> Result<(), Failure> {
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
