//! Handles the form that creates a service before its first instance registers.

use super::failure::why_refused;
use super::service::key;
use super::switcher::namespace;
use super::visit::{frame, page, see_other};
use crate::{NewService, Refused, Section, page_of};
use muster_http::call::Call;
use muster_http::extract::Authorized;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Resource, ServiceKey, ServiceSettings};

pub(super) async fn ask(call: Authorized) -> Result<Reply, Failure> {
    show(&call, None)
}

fn show(call: &Call<'_>, refused: Option<Refused>) -> Result<Reply, Failure> {
    let namespace = namespace(&call.form)?;
    call.naming
        .check_write(&call.context, Resource::Namespace(&namespace))?;
    let typed = |name: &str| call.form.optional(name).unwrap_or_default().to_owned();
    let view = NewService {
        namespace: namespace.to_string(),
        group: typed("group"),
        name: typed("name"),
        refused,
    };
    Ok(page(view.render(&frame(call, Some(Section::Services)))))
}

/// Creates the service, or shows the form again with the reason why it cannot be created.
pub(super) async fn create(call: Authorized) -> Result<Reply, Failure> {
    match create_named(&call).await {
        Ok(service) => Ok(see_other(&page_of(&service))),
        Err(failure) => {
            let (status, refused) = why_refused(failure)?;
            Ok(show(&call, Some(refused))?.with_status(status))
        }
    }
}

async fn create_named(call: &Call<'_>) -> Result<ServiceKey, Failure> {
    let service = key(&call.form)?;
    let settings = ServiceSettings::default();
    call.naming.create_service(&call.context, &service, settings).await?;
    Ok(service)
}
