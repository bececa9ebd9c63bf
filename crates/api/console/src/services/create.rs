//! Handles the form that creates a service before its first instance registers.

use crate::html::format::{hidden_fields, link};
use crate::html::frame::{Frame, Section};
use crate::html::notice::FormError;
use crate::html::question::question;
use crate::request::failure::show_again;
use crate::request::frame::frame;
use crate::request::key::{KeyForm, key, namespace, namespace_parameter, service_link};
use crate::request::visit::{Visit, page, see_other};
use maud::{Html, html};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Resource, ServiceKey, ServiceSettings};

pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    show(&call, None)
}

fn show(call: &Visit, refused: Option<FormError>) -> Result<Reply, Failure> {
    let namespace = namespace(&call.form)?;
    call.naming
        .check_write(&call.context, Resource::Namespace(&namespace))?;
    let KeyForm { group, name, .. } = call.form.parse()?;
    let view = NewService {
        namespace: namespace.to_string(),
        group,
        name,
        refused,
    };
    Ok(page(view.render(&frame(call, Some(Section::Services)))))
}

/// Creates the service, or shows the form again with the reason why it cannot be created.
pub(super) async fn create(call: Visit) -> Result<Reply, Failure> {
    match create_named(&call).await {
        Ok(service) => Ok(see_other(&service_link(&service))),
        Err(failure) => show_again(failure, |refused| show(&call, Some(refused))),
    }
}

async fn create_named(call: &Visit) -> Result<ServiceKey, Failure> {
    let service = key(&call.form)?;
    let settings = ServiceSettings::default();
    call.naming.create_service(&call.context, &service, settings).await?;
    Ok(service)
}

/// A service that the visitor wants to create.
#[derive(Clone, Debug)]
pub(crate) struct NewService {
    pub namespace: String,
    /// If empty, the usual one.
    pub group: String,
    pub name: String,
    /// Why it was not created.
    pub refused: Option<FormError>,
}

impl NewService {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        let namespace = [namespace_parameter(&self.namespace)];
        let fields = html! {
            (hidden_fields(&namespace))
            p { (texts.new_service_is()) }
            label { b { (texts.service()) }
                input name="name" value=(self.name) autocomplete="off" spellcheck="false" required autofocus;
            }
            label { b { (texts.group()) }
                input name="group" value=(self.group) placeholder="DEFAULT_GROUP" autocomplete="off" spellcheck="false";
            }
        };
        question(
            frame,
            "new-service",
            texts.new_service(),
            self.refused.as_ref(),
            &fields,
            &link("services", &namespace),
            &html! { button.main { (texts.save()) } },
        )
    }
}
