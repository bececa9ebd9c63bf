//! The question before a deletion, and its answer.

use super::options::WriteParams;
use super::parts::{frame, link_in, page};
use super::proposing::{ConfirmButton, Outcome, check_may_change};
use super::selection::{selected_keys, selector};
use crate::html::bars::short_id;
use crate::html::format::hidden_fields;
use crate::html::notice::FormError;
use crate::html::question::question;
use crate::request::failure::form_error;
use crate::request::key::namespace;
use crate::request::visit::Visit;
use maud::html;
use muster_config::{Error, Intent, Plan};
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigKey, Resource};
use muster_wire::Refusal;

pub(crate) async fn ask(call: Visit) -> Result<Reply, Failure> {
    deletion(&call, &WriteParams::default(), None).await
}

fn digest(keys: &[ConfigKey], plan: &Plan) -> String {
    short_id('b', &(keys, plan.versions()))
}

async fn deletion(call: &Visit, options: &WriteParams, refused: Option<&FormError>) -> Result<Reply, Failure> {
    let (namespace, frame) = (namespace(&call.form)?, frame(call));
    let (texts, keys) = (frame.texts(), selected_keys(call, &namespace)?);
    let title = match &*keys {
        [] => return Err(Refusal::Required("key").into()),
        [only] => texts.delete_title(only.id.as_str()),
        _ => texts.delete_title(&texts.some_configs(keys.len())),
    };
    let outcome = Outcome::of(call, &keys);
    let plan = WriteParams::dry_run_store(call)?
        .plan(&call.context, &Intent::Delete(&keys))
        .await?;
    let fields = html! {
        (hidden_fields(&[("ns", namespace.as_str())]))
        @if outcome.is_proposal() { (outcome.notice(texts)) }
        @else if plan.cautions.is_empty() { p { (texts.delete_configs_is()) } }
        ul.facts { @for key in &keys {
            li { input type="hidden" name="key" value=(selector(key)); b.long { (key.id) } span.long.dim { (key.group) } }
        } }
        (options.cautions(texts, &plan))
        (options.note_field(texts))
    };
    let button = ConfirmButton {
        verb: texts.delete(),
        digest: &digest(&keys, &plan),
        is_risky: true,
        has_focus: false,
    };
    let confirm = outcome.buttons(call, texts, &button);
    Ok(page(question(
        &frame,
        "delete-configs",
        &title,
        refused,
        &fields,
        &link_in("configs", &namespace, &[]),
        &confirm,
    )))
}

pub(crate) async fn answer(call: Visit, Params(options): Params<WriteParams>) -> Result<Reply, Failure> {
    let namespace = namespace(&call.form)?;
    check_may_change(&call, Resource::Namespace(&namespace))?;
    let keys = selected_keys(&call, &namespace)?;
    let removal = async {
        let store = options.store(&call, &Outcome::of(&call, &keys))?;
        let plan = store.plan(&call.context, &Intent::Delete(&keys)).await?;
        if options.confirmed().is_some_and(|seen| seen != digest(&keys, &plan)) {
            return Err(Error::Changed.into());
        }
        store
            .apply(&call.context, &Intent::Delete(&keys), &plan.versions())
            .await?;
        options
            .finish(&call, &store, &link_in("configs", &namespace, &[]))
            .await
    };
    match removal.await {
        Ok(reply) => Ok(reply),
        Err(failure) => {
            let (status, refused) = form_error(failure)?;
            Ok(deletion(&call, &options, Some(&refused)).await?.with_status(status))
        }
    }
}
