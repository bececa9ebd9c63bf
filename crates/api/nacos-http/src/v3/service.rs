//! `/v3/admin/ns/service`, where it differs from v2.

use crate::result;
use crate::state::Call;
use crate::v1::service::{pattern, subscribed};
use crate::v2::parameters::{
    AGGREGATION, GROUP_PATTERN, IGNORE_EMPTY, NAME_PATTERN, PAGE, PAGE_SIZE_100, WITH_INSTANCES,
};
use crate::v2::service::existing;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_naming::ServiceFilter;
use muster_operations::subscribers::{SubscriberInfo, SubscriberKey, Subscribers};
use muster_wire::{Refusal, v1, v2, v3};
use schemars::JsonSchema;
use serde::Serialize;

/// The requested page.
pub(crate) struct PageRequest {
    number: usize,
    pub(crate) size: usize,
}

impl PageRequest {
    /// Number and size have to be positive, as in Nacos.
    pub(crate) fn read(call: &Call<'_>) -> Result<Self, Refusal> {
        Ok(Self::as_asked(call)?.of_at_most(call.page_rows(usize::MAX)))
    }

    /// The same without the limit on rows. The caller has to limit the answer.
    pub(crate) fn as_asked(call: &Call<'_>) -> Result<Self, Refusal> {
        let form = &call.form;
        let positive = |value: Option<i32>, name: &str| {
            let value = value.unwrap_or(1);
            let message = || format!("Required parameter '{name}' should be positive integer, current is {value}");
            usize::try_from(value)
                .ok()
                .filter(|value| *value > 0)
                .ok_or_else(|| Refusal::Text(message()))
        };
        Ok(Self {
            number: positive(PAGE.int(form)?, "pageNo")?,
            size: positive(PAGE_SIZE_100.int(form)?, "pageSize")?,
        })
    }

    /// The same page, with at most `rows_max` rows.
    pub(crate) fn of_at_most(self, rows_max: usize) -> Self {
        Self {
            size: self.size.min(rows_max),
            ..self
        }
    }

    /// The number of rows before the page.
    pub(crate) fn offset(&self) -> usize {
        (self.number - 1).saturating_mul(self.size)
    }

    pub(crate) fn of<'a, T>(&self, all: impl Iterator<Item = T> + 'a) -> impl Iterator<Item = T> + 'a {
        all.skip(self.offset()).take(self.size)
    }

    pub(crate) fn answer<T>(&self, total: usize, items: Vec<T>) -> v3::Page<T> {
        v3::Page::new(total, self.number, self.size, items)
    }
}

pub(crate) fn detail(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(result::success(&v3::ServiceDetail::new(&*existing(call)?, false)))
}

/// Lists services as rows, or with `withInstances` in detail.
pub(crate) fn list(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let page = PageRequest::read(call)?;
    let (name, group) = (pattern(NAME_PATTERN.read(form)?)?, pattern(GROUP_PATTERN.read(form)?)?);
    let hide_empty = IGNORE_EMPTY.truth(form)?.unwrap_or(false);
    let with_instances = WITH_INSTANCES.truth(form)?.unwrap_or(false);
    let filter = ServiceFilter {
        namespace: v2::namespace(form)?,
        group: None,
    };
    let mut keys = call.naming.services(&call.context, &filter, 0, usize::MAX)?.services;
    keys.retain(|key| name.matches(key.name().as_str()) && group.matches(key.group().as_str()));
    if hide_empty {
        let found = call.naming.snapshots(&call.context, &keys)?;
        let used = found.iter().filter(|snapshot| !snapshot.instances.is_empty());
        keys = used.map(|snapshot| snapshot.key.clone()).collect();
    }
    let total = keys.len();
    crate::pages::check(call, total)?;
    let shown = call.naming.snapshots(&call.context, page.of(keys.iter()))?;
    let shown = shown.iter();
    if with_instances {
        let items = shown.map(|snapshot| v3::ServiceDetail::new(snapshot, true)).collect();
        return Ok(result::success(&page.answer(total, items)));
    }
    let items = shown.map(|snapshot| v1::CatalogRow::new(snapshot)).collect();
    Ok(result::success(&page.answer(total, items)))
}

/// Lists the subscribers of a service on all members or, with `aggregation=false`, on this node.
pub(crate) async fn subscribers(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = v2::service(&call.form)?;
    let page = PageRequest::read(call)?;
    let of_all_members = AGGREGATION.truth(&call.form)?.unwrap_or(true);
    let answer = |found: Subscribers| {
        crate::pages::check(call, found.len())?;
        let items: Vec<_> = page.of(found.iter()).map(subscriber).collect();
        Ok(result::success(&page.answer(found.len(), items)))
    };
    subscribed(call, &service, of_all_members, answer).await
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "V3ServiceSubscriber")]
pub(crate) struct Subscriber<'a> {
    agent: &'a str,
    app_name: &'a str,
    group_name: &'a str,
    ip: String,
    namespace_id: &'a str,
    port: u16,
    service_name: &'a str,
}

fn subscriber<'a>((key, info): (&'a SubscriberKey, &'a SubscriberInfo)) -> Subscriber<'a> {
    Subscriber {
        agent: &info.agent,
        app_name: &info.app,
        group_name: key.service.group().as_str(),
        ip: key.target.ip().to_string(),
        namespace_id: key.service.namespace().as_str(),
        port: key.target.port(),
        service_name: key.service.name().as_str(),
    }
}
