//! The forms that change several instances at once.

use super::drain::{self, Serving};
use super::one::weight;
use super::selection::{self, Selection};
use super::undo;
use crate::html::Texts;
use crate::html::frame::{Frame, Section};
use crate::html::notice::FormError;
use crate::html::question::{question, typed_name};
use crate::request::failure::form_error;
use crate::request::forms::Confirmation;
use crate::request::frame::frame;
use crate::request::visit::{Visit, page, see_other};
use crate::service::handlers::metadata;
use crate::service::target::{BatchAction, Target};
use futures_util::future::join_all;
use hyper::StatusCode;
use maud::{Html, html};
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::nacos_error::sentence;
use muster_http::reply::Reply;
use muster_model::{AddressSet, InstanceEdit, MetadataEdit, Resource, Weight};
use muster_operations::selection::{preview, select};
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize, JsonSchema)]
struct BatchForm {
    act: String,
    weight: Option<String>,
}

pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    let (question, _) = read(&call).await?;
    Ok(show(&call, &question))
}

fn show(call: &Visit, question: &BatchQuestion) -> Reply {
    page(question.render(&frame(call, Some(Section::Services))))
}

async fn read(call: &Visit) -> Result<(BatchQuestion, Vec<Selection>), Failure> {
    let (target, chosen) = selection::read(call).await?;
    // All of them first, so that nothing is changed if one is refused.
    for Selection { service, .. } in &chosen {
        call.naming.check_write(&call.context, Resource::Service(service))?;
    }
    let BatchForm { act: text, weight } = call.form.parse()?;
    let act = BatchAction::parse(&text).ok_or_else(|| Refusal::Text(format!("act cannot be {text:?}")))?;
    let question = BatchQuestion {
        act,
        target,
        effects: chosen
            .iter()
            .map(|chosen| effect(call, act, chosen))
            .collect::<Result<_, Failure>>()?,
        weight: weight.unwrap_or_else(|| "1".to_owned()),
        metadata: call.form.verbatim("metadata").unwrap_or_default().to_owned(),
        refused: None,
    };
    Ok((question, chosen))
}

fn set_enabled(enabled: bool) -> InstanceEdit {
    InstanceEdit {
        enabled: Some(enabled),
        ..InstanceEdit::default()
    }
}

fn effect(call: &Visit, act: BatchAction, chosen: &Selection) -> Result<Effect, Failure> {
    let before = call.naming.snapshot(&call.context, &chosen.service)?;
    let selection = select(&before, Some(chosen.addresses.clone()))?;
    let edit = match act {
        // Deregistering leaves as many serving instances as disabling does.
        BatchAction::Disable | BatchAction::Enable | BatchAction::Deregister => set_enabled(act == BatchAction::Enable),
        // The visitor has not entered the new value yet.
        BatchAction::Weight | BatchAction::Metadata => InstanceEdit::default(),
    };
    let after = preview(&call.naming, &before, &selection, &edit)?;
    Ok(Effect {
        serving: Serving {
            service: chosen.service.clone(),
            now: call.naming.serving(before.entries()),
            total: before.instances.len(),
        },
        after: call.naming.serving(after.iter().map(|instance| before.entry(instance))),
        changed: chosen.addresses.len(),
    })
}

/// Does what the form says. If more is at stake now than the visitor has confirmed, the question comes again.
pub(super) async fn act(call: Visit) -> Result<Reply, Failure> {
    let (mut question, chosen) = read(&call).await?;
    let Confirmation { basis, confirm } = call.form.parse()?;
    let (status, refused) = if basis.is_some_and(|basis| question.is_outdated(&basis)) {
        (StatusCode::CONFLICT, FormError::Outdated)
    } else if question.needs_name() && confirm != question.target.name() {
        (StatusCode::CONFLICT, FormError::Unconfirmed)
    } else {
        let _turn = match question.act {
            BatchAction::Disable => selection::turn(&call, &question.target).await?,
            _ => None,
        };
        match change(&call, question.act, &chosen).await {
            Ok(()) if question.act == BatchAction::Disable => return Ok(see_other(&question.target.link("drain"))),
            Ok(()) => return Ok(see_other(&question.target.page())),
            Err(failure) => form_error(failure)?,
        }
    };
    question.refused = Some(refused);
    Ok(show(&call, &question).with_status(status))
}

/// Changes the instances of each service, also if others fail.
async fn change(call: &Visit, act: BatchAction, chosen: &[Selection]) -> Result<(), Failure> {
    let edit = match act {
        BatchAction::Enable => set_enabled(true),
        BatchAction::Disable | BatchAction::Deregister => InstanceEdit::default(),
        BatchAction::Weight => InstanceEdit {
            weight: Some(weight(&call.form)?),
            ..InstanceEdit::default()
        },
        BatchAction::Metadata => {
            let added = metadata(&call.form)?.filter(|added| !added.is_empty());
            InstanceEdit {
                metadata: Some(MetadataEdit::Merge(added.ok_or(Refusal::Required("metadata"))?)),
                ..InstanceEdit::default()
            }
        }
    };
    let all: Vec<_> = chosen.iter().map(|one| change_one(call, act, &edit, one)).collect();
    let results = chosen.iter().zip(join_all(all).await);
    let failed = results.filter_map(|(one, result)| Some((one, result.err()?)));
    joined(failed.collect(), chosen.len()).map_or(Ok(()), Err)
}

async fn change_one(call: &Visit, act: BatchAction, edit: &InstanceEdit, chosen: &Selection) -> Result<(), Failure> {
    match act {
        BatchAction::Disable => drain::disable(call, chosen).await,
        BatchAction::Deregister => deregister(call, chosen).await,
        BatchAction::Enable | BatchAction::Weight | BatchAction::Metadata => undo::edit(call, chosen, edit).await,
    }
}

async fn deregister(call: &Visit, Selection { service, addresses }: &Selection) -> Result<(), Failure> {
    let present = call.naming.snapshot(&call.context, service)?;
    let addresses = AddressSet::from_iter(addresses);
    let leaving = present
        .instances
        .iter()
        .filter(|instance| addresses.contains(&instance.key));
    for instance in leaving {
        let left = call
            .naming
            .deregister_by_operator(&call.context, service, &instance.key, instance.kind);
        left.await?;
    }
    Ok(())
}

/// Merges the failures of several services into one that names them. `total` is the number of all services.
fn joined(mut failed: Vec<(&Selection, Failure)>, total: usize) -> Option<Failure> {
    if total == 1 {
        return failed.pop().map(|(_, failure)| failure);
    }
    let (status, first) = sentence(&failed.first()?.1);
    let mut reasons: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (chosen, failure) in &failed {
        let services = reasons.entry(sentence(failure).1.text).or_default();
        services.push(chosen.service.name().as_str());
    }
    let reasons = reasons
        .into_iter()
        .map(|(reason, services)| format!("{}: {reason}", services.join(", ")));
    let text = format!(
        "{} of {total} services were not changed: {}",
        failed.len(),
        reasons.collect::<Vec<_>>().join("; ")
    );
    Some(Failure::of_kind(status, Code::Server, first.kind.with(text)))
}

/// What a change does to a service.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Effect {
    /// As it is before.
    pub serving: Serving,
    /// How many instances get requests after it.
    pub after: usize,
    /// How many instances are changed.
    pub changed: usize,
}

/// A question about several instances, with what would follow.
#[derive(Clone, Debug)]
pub(crate) struct BatchQuestion {
    pub act: BatchAction,
    pub target: Target,
    /// One for each service.
    pub effects: Vec<Effect>,
    /// The weight in the form.
    pub weight: String,
    /// The metadata in the form.
    pub metadata: String,
    pub refused: Option<FormError>,
}

impl BatchQuestion {
    /// Whether fewer instances serve after the act.
    fn ends_some(&self) -> bool {
        matches!(self.act, BatchAction::Disable | BatchAction::Deregister)
    }

    /// Whether the name of the service or of the host must be typed: after the act nobody serves, or perhaps nothing registers the
    /// instances again.
    pub(crate) fn needs_name(&self) -> bool {
        let is_last = |effect: &Effect| effect.serving.now > 0 && effect.after == 0;
        self.act == BatchAction::Deregister || (self.ends_some() && self.effects.iter().any(is_last))
    }

    /// The state that the visitor confirms. The form sends it back, so that a concurrent change is noticed.
    fn basis(&self) -> String {
        let after = self.effects.iter().map(|effect| effect.after.to_string());
        after.collect::<Vec<_>>().join(",")
    }

    /// Whether fewer instances remain than the visitor has seen when it answered.
    pub(crate) fn is_outdated(&self, basis: &str) -> bool {
        let seen: Vec<usize> = basis.split(',').filter_map(|after| after.parse().ok()).collect();
        let are_fewer = seen
            .iter()
            .zip(&self.effects)
            .any(|(seen, effect)| effect.after < *seen);
        self.ends_some() && (are_fewer || seen.len() != self.effects.len())
    }

    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let (texts, instances) = (frame.texts(), self.target.title());
        let (title, word) = match self.act {
            BatchAction::Disable => (texts.disable_title(&instances), texts.disable()),
            BatchAction::Enable => (texts.enable_title(&instances), texts.enable()),
            BatchAction::Weight => (texts.weight_title(&instances), texts.save()),
            BatchAction::Metadata => (texts.metadata_title(&instances), texts.save()),
            BatchAction::Deregister => (texts.deregister_title(&instances), texts.deregister()),
        };
        let needs_name = self.needs_name();
        let fields = html! {
            (self.target.fields())
            input type="hidden" name="basis" value=(self.basis());
            @if self.act == BatchAction::Disable { p { (texts.disable_them()) " " span.dim { (texts.disable_lasts()) } } }
            @if self.act == BatchAction::Deregister { p { (texts.deregister_them()) } }
            @if self.act == BatchAction::Weight {
                label { b { (texts.weight()) }
                    input type="number" name="weight" min="0" max=(Weight::MAX) step="any" required value=(self.weight) autofocus;
                    small { (texts.weight_is()) }
                }
            }
            @if self.act == BatchAction::Metadata {
                label { b { (texts.metadata()) }
                    textarea name="metadata" rows="5" spellcheck="false" required autofocus { (self.metadata) }
                    small { (texts.metadata_is()) " " (texts.metadata_is_added()) }
                }
            }
            ul.facts { @for effect in &self.effects {
                li { b.long { (effect.serving.service.name().as_str()) } (self.consequence(texts, effect)) }
            } }
            @if needs_name { (typed_name(texts, self.target.name(), true)) }
        };
        let is_first = !needs_name && !matches!(self.act, BatchAction::Weight | BatchAction::Metadata);
        let confirm = html! {
            button.main .bad[needs_name] name="act" value=(self.act.as_str()) autofocus[is_first] { (word) }
        };
        question(
            frame,
            "instances",
            &title,
            self.refused.as_ref(),
            &fields,
            &self.target.page(),
            &confirm,
        )
    }

    fn consequence(&self, texts: Texts, effect: &Effect) -> Html {
        let total = effect.serving.total;
        html! {
            @match self.act {
                BatchAction::Disable | BatchAction::Deregister if effect.after == 0 => span.ill { (texts.last_one()) },
                BatchAction::Disable | BatchAction::Deregister => span { (texts.stay_serving(effect.after, total)) },
                BatchAction::Enable => span { (texts.serve_then(effect.after, total)) },
                BatchAction::Weight | BatchAction::Metadata => span { (texts.changed_of(effect.changed, total)) },
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{GroupName, NamespaceId, ServiceKey, ServiceName};

    fn disable(remaining: &[usize]) -> BatchQuestion {
        let effect = |after: &usize| Effect {
            serving: Serving {
                service: ServiceKey::new(
                    NamespaceId::public(),
                    GroupName::default_group(),
                    ServiceName::parse("orders").unwrap(),
                ),
                now: 3,
                total: 3,
            },
            after: *after,
            changed: 1,
        };
        BatchQuestion {
            act: BatchAction::Disable,
            target: Target::AtHost("10.0.0.1".to_owned()),
            effects: remaining.iter().map(effect).collect(),
            weight: String::new(),
            metadata: String::new(),
            refused: None,
        }
    }

    #[test]
    fn a_confirmation_is_outdated_if_fewer_instances_remain_or_the_services_differ() {
        let basis = disable(&[2, 1]).basis();
        let cases: [(&[usize], bool); 5] = [
            (&[2, 1], false),
            (&[2, 2], false),
            (&[1, 1], true),
            (&[2], true),
            (&[2, 1, 1], true),
        ];
        for (now, is_outdated) in cases {
            assert_eq!(disable(now).is_outdated(&basis), is_outdated, "{now:?}");
        }
        assert!(disable(&[2, 0]).needs_name() && !disable(&[2, 1]).needs_name());
    }
}
