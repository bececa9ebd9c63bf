//! Shows who gets what after a rollback.

use super::difference::{difference, draft_of};
use super::parts::audience;
use crate::html::Texts;
use crate::html::format::link;
use crate::request::visit::Visit;
use maud::{Html, html};
use muster_config::{Entry, Review, Rollback, RollbackChange};

/// Leads to the undo of all its files, if the rollback takes back a part of a proposal.
pub(super) fn whole_proposal(call: &Visit, texts: Texts, rollback: &Rollback) -> Option<Html> {
    let review = rollback
        .steps
        .iter()
        .find_map(|step| step.from.as_ref()?.review.as_ref())?;
    let (Review::Approved { proposal: id, .. } | Review::Draft { proposal: id, .. }) = review else {
        return None;
    };
    let (proposal, _) = call.configs.proposal(&call.context, id).ok()?;
    let count = proposal.keys.len();
    (count > 1).then(|| html! {
        p.note.warn { (texts.came_with_others(count)) " " a href=(link("undo-proposal", &[("id", id)])) { (texts.undo_whole_proposal()) } }
    })
}

pub(super) fn steps(texts: Texts, steps: &[RollbackChange], main: Option<&Entry>, reveal: Option<&Html>) -> Html {
    let main_step = steps.iter().find(|step| !step.is_gray);
    let new_main = main_step.map_or(main, |step| step.to.as_ref());
    let name =
        |entry: Option<&Entry>| entry.map_or_else(|| texts.none().to_owned(), |it| texts.version_number(it.version));
    let clients = |entry: &Option<Entry>| Some(audience(texts, &entry.as_ref()?.gray.as_ref()?.rule));
    html! {
        @for step in steps {
            @let (now, then) = (step.from.as_ref().or(main), step.to.as_ref().or(new_main));
            p.long.add {
                b { @match (clients(&step.from), clients(&step.to)) {
                    _ if !step.is_gray => (texts.clients_of_main()),
                    (Some(old), Some(new)) if old != new => { (texts.gray()) " · " (old) " → " (new) }
                    (old, new) => { (texts.gray()) " · " (new.or(old).unwrap_or_default()) }
                } }
                br; (name(now)) " → " (name(then))
                @if step.is_gray && step.to.is_none() { " · " (texts.gray_ends()) }
                @if !step.is_gray && step.to.is_none() { " · " b.ill { (texts.removed()) } }
            }
            (difference(texts, &draft_of(now), &draft_of(then), reveal))
        }
        @if let Some(main) = main.filter(|_| main_step.is_none()) { p.dim { (texts.others_keep(main.version)) } }
    }
}
