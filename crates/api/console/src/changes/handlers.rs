//! Handles the page of one change with its deliveries.

use super::deliveries::delivery;
use super::rows::row;
use super::view::{ChangePage, DeliveryRow};
use crate::html::frame::Section;
use crate::request::failure::not_found;
use crate::request::forms::IdForm;
use crate::request::frame::frame;
use crate::request::key::key;
use crate::request::visit::{Visit, page};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::Resource;
use muster_operations::change_progress;
use muster_operations::recent_changes::{CHANGES_MAX, Query};
use muster_operations::subscribers::{self, by_member};

/// Shows one change, and which subscribers have the newest list.
pub(super) async fn show_one(call: Visit) -> Result<Reply, Failure> {
    let key = key(&call.form)?;
    call.naming.check_read(&call.context, Resource::Service(&key))?;
    let IdForm { id } = call.form.parse()?;
    let found = call.latest_changes(Query::of(&key), CHANGES_MAX).await?;
    let place = found.changes.iter().position(|change| change.id().to_string() == id);
    let place = place.ok_or_else(|| not_found("no node remembers this change"))?;
    let newest = if place == 0 { &found.changes[..1] } else { &[] };
    let progress = change_progress::of_newest(&call.operations, &call.naming, newest).await?;
    let change = &found.changes[place];
    let members = by_member(
        &call.operations,
        &call.naming,
        &subscribers::Query::exactly(&key, Vec::new()),
    )
    .await?;
    let mut rows: Vec<DeliveryRow> = members
        .iter()
        .filter_map(|(id, report)| Some((*id, report.as_ref().ok()?)))
        .flat_map(|(id, report)| {
            report
                .subscribers
                .values()
                .map(move |subscriber| delivery(id, report, subscriber))
        })
        .collect();
    rows.sort_by(|a, b| (a.delivery, &a.address).cmp(&(b.delivery, &b.address)));
    let total = rows.len();
    rows.truncate(ChangePage::SIZE);
    let view = ChangePage {
        change: row(change, progress.get(&change.id())),
        is_newest: place == 0,
        subscribers: rows,
        total,
        silent: members
            .iter()
            .filter(|(_, report)| report.is_err())
            .map(|(id, _)| id.0)
            .collect(),
        now_ms: call.server.clock.wall_ms(),
    };
    Ok(page(view.render(&frame(&call, Some(Section::Changes)))))
}
