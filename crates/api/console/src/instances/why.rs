//! The page that says whether clients use an instance, and why.

use crate::changes::rows::list;
use crate::changes::view::ChangeList;
use crate::html::Texts;
use crate::html::format::age;
use crate::html::frame::{Frame, Section};
use crate::html::icons::icon;
use crate::request::failure::not_found;
use crate::request::frame::frame;
use crate::request::key::{key, link_about, service_link};
use crate::request::visit::{Visit, may, page};
use crate::service::basis;
use crate::service::handlers::{instance_row, read};
use crate::service::instance_row::{InstanceRow, instance_fields, instance_link, kind_of, pairs};
use crate::service::target::Target;
use hyper::StatusCode;
use maud::{Html, html};
use muster_http::endpoint::WRITE;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Kind, Resource, ServiceKey, instance_at};
use muster_naming::{PodEffect, PodState};
use muster_operations::failed_checks;
use muster_operations::recent_changes::{CHANGES_MAX, Query};
use muster_operations::why::{Basis, Why};
use schemars::JsonSchema;
use serde::Deserialize;

/// The changes of one instance on its page.
const OF_INSTANCE: usize = 20;

#[derive(Deserialize, JsonSchema)]
struct AddressForm {
    address: String,
}

/// Shows whether clients use an instance, why, and what has happened to it.
pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let key = key(&call.form)?;
    let shown = read(&call, &key).await?;
    let address = &*call.form.parse::<AddressForm>()?.address;
    let snapshot = &shown.overview.snapshot;
    let asked = muster_operations::selection::address(address);
    let listed = match asked
        .as_ref()
        .and_then(|key| instance_at(snapshot.instances.iter(), key))
    {
        Some(instance) => {
            let lease = call.naming.lease(&call.context, &key, &instance.key)?;
            let checks = failed_checks::of_instance(&call.operations, &call.naming, snapshot, instance).await?;
            let why = muster_operations::why::why(&call.naming, snapshot, instance, lease.as_ref(), &checks);
            Some((instance_row(snapshot.entry(instance)), why))
        }
        None => None,
    };
    let mut changes = list(&call, Query::of(&key), CHANGES_MAX).await?;
    changes
        .rows
        .retain(|row| asked.as_ref().is_some_and(|key| key.is_at(&row.change.record.address)));
    if changes.rows.len() > OF_INSTANCE {
        changes.rows.truncate(OF_INSTANCE);
        changes.is_cut = true;
        // The page does not show all since then.
        changes.known_since_ms = None;
    }
    if listed.is_none() && changes.rows.is_empty() {
        return Err(not_found(format!("service {key} has no instance {address}")));
    }
    // The page of an instance that has left says when and why.
    let status = match listed {
        Some(_) => StatusCode::OK,
        None => StatusCode::NOT_FOUND,
    };
    let view = WhyPage {
        may_write: may(&call, WRITE, Resource::Service(&key)),
        service: key,
        address: address.to_owned(),
        listed,
        changes,
    };
    Ok(page(view.render(&frame(&call, Some(Section::Services)))).with_status(status))
}

/// The reason as a sentence without a full stop.
fn sentence(why: &Why, texts: Texts) -> String {
    match texts {
        Texts::English => why.to_string(),
        Texts::Chinese => in_chinese(why),
    }
}

fn in_chinese(why: &Why) -> String {
    match why {
        Why::Disabled(Some(operator)) => format!("客户端看不到它：{operator} 已将其下线"),
        Why::Disabled(None) => "客户端看不到它：它注册时即为下线状态".to_owned(),
        Why::Pod(verdict, listed) => {
            let state = match verdict.state {
                PodState::NotReady => "未就绪",
                PodState::Terminating => "正在终止",
                PodState::Gone => "已不存在",
            };
            let pod = format!("其 Pod {} {state}", verdict.pod);
            match listed.as_deref().map(in_chinese) {
                None => format!("客户端看不到它：{pod}"),
                Some(why) if verdict.effect == PodEffect::Kept => format!("{why}；{pod}，但该服务没有其他可用实例"),
                Some(why) => format!("{why}；{pod}，pods.mode 为 on 时它会被摘除"),
            }
        }
        Why::NoWeight(operator) => {
            let who = operator.as_deref().unwrap_or("其客户端");
            format!("客户端不会向它发送请求：{who} 已将权重设为 0")
        }
        Why::Healthy(basis) => format!("客户端正在使用它：{}", basis::in_chinese(basis)),
        Why::Unhealthy(basis) => format!("客户端不会使用它：{}", basis::in_chinese(basis)),
        Why::Protected { http, grpc, basis } => {
            let clients = match (http, grpc) {
                (true, false) => "仅 HTTP 客户端",
                (false, true) => "仅 gRPC 客户端",
                _ => "客户端",
            };
            format!("健康实例过少，{clients}仍会使用它，尽管{}", basis::in_chinese(basis))
        }
    }
}

/// An instance, whether clients use it, and what has happened to it.
#[derive(Clone, Debug)]
pub(crate) struct WhyPage {
    pub service: ServiceKey,
    pub address: String,
    /// `None` if the instance has left.
    pub listed: Option<(InstanceRow, Why)>,
    pub changes: ChangeList,
    /// Whether the visitor may change the service.
    pub may_write: bool,
}

impl WhyPage {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        frame.live(&self.address, &self.content(frame))
    }

    fn content(&self, frame: &Frame) -> Html {
        let (texts, service) = (frame.texts(), &self.service);
        html! {
            p.path {
                a href=(frame.link("services")) { (texts.services()) } " / "
                a href=(service_link(service)) { (service.name()) }
            }
            div.head {
                h1.long { (self.address) }
                @if let Some((instance, _)) = &self.listed { (self.buttons(texts, instance)) }
            }
            @match &self.listed {
                Some((instance, why)) => (self.instance(texts, instance, why)),
                None => p.sum { span.badge.off { (icon("empty", 14)) } span { (texts.has_left_list()) (texts.full_stop()) } },
            }
            @if let Some((host, _)) = self.address.rsplit_once(':') {
                p.sum { a href=(Target::AtHost(host.to_owned()).page()) { (texts.everything_at(host)) } }
            }
            h2.part { (texts.changes()) }
            (self.changes.render(texts))
        }
    }

    fn buttons(&self, texts: Texts, instance: &InstanceRow) -> Html {
        if !self.may_write || instance.is_copy {
            return html! {};
        }
        let ask = |act| instance_link(&self.service, instance, act);
        html! {
            a.btn href=(ask("deregister")) data-dialog { (texts.deregister_ask()) }
            @if instance.kind == Kind::Persistent {
                a.btn href=(link_about("check", &self.service, &[("cluster", &instance.cluster)])) data-dialog { (texts.check_ask()) }
            }
            @if instance.enabled { a.btn href=(ask("disable")) data-dialog { (texts.disable_ask()) } } @else {
                form method="post" action="instance" {
                    (instance_fields(&self.service, &instance.address, instance.kind))
                    button name="act" value="enable" { (texts.enable()) }
                }
            }
            a.btn.main href=(ask("edit")) data-dialog { (texts.edit_ask()) }
        }
    }

    fn instance(&self, texts: Texts, instance: &InstanceRow, why: &Why) -> Html {
        let (tone, shape) = match why {
            Why::Healthy(Basis::Site { is_silent: true, .. }) => ("warn", "degraded"),
            Why::Healthy(_) => ("well", "healthy"),
            Why::Protected { .. } | Why::Pod(_, Some(_)) => ("warn", "protected"),
            Why::Unhealthy(_) => ("ill", "down"),
            Why::Disabled(_) | Why::NoWeight(_) | Why::Pod(_, None) => ("off", "draining"),
        };
        html! {
            p.sum { span.badge.(tone) { (icon(shape, 14)) } span { (capitalized(sentence(why, texts))) (texts.full_stop()) } }
            @if let Some((who, at_ms)) = &instance.edited {
                p.sum.dim { span { (texts.edited_by(who)) " · " (age(texts, *at_ms, self.changes.now_ms)) } }
            }
            dl.card.figures.first {
                div { dt { (texts.cluster()) } dd { (instance.cluster) } }
                div { dt { (texts.weight()) } dd { (instance.weight) } }
                div { dt { (texts.kind()) } dd { (kind_of(texts, instance.kind)) } }
            }
            @if !instance.metadata.is_empty() { p.sum.long { (pairs(&instance.metadata, usize::MAX)) } }
        }
    }
}

/// Begins with a capital letter, if the language has them.
fn capitalized(mut sentence: String) -> String {
    if let Some(first) = sentence.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    sentence
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_begins_with_a_capital_letter_in_english() {
        let sentences = ["clients use it", "客户端", ""].map(|text| capitalized(text.to_owned()));
        assert_eq!(sentences, ["Clients use it", "客户端", ""]);
    }

    #[test]
    fn a_reason_is_a_sentence_in_both_languages() {
        let late = Basis::NoBeats {
            seconds: 17,
            allowed: 15,
            removed: 30,
        };
        assert_eq!(
            sentence(&Why::Unhealthy(late.clone()), Texts::English),
            "clients do not use it: it has sent no beat for 17 s, and 15 s are allowed; after 30 s it is removed"
        );
        assert_eq!(
            sentence(&Why::Unhealthy(late), Texts::Chinese),
            "客户端不会使用它：已 17 秒没有心跳，上限为 15 秒；满 30 秒将被移除"
        );
        let refused = Basis::FailedCheck {
            protocol: "TCP",
            member: 3,
            seconds: 4,
            error: "connection refused".to_owned(),
        };
        assert_eq!(
            sentence(&Why::Unhealthy(refused.clone()), Texts::English),
            "clients do not use it: its TCP health check by member 3 failed 4 s ago: connection refused"
        );
        assert_eq!(
            sentence(&Why::Unhealthy(refused), Texts::Chinese),
            "客户端不会使用它：节点 3 在 4 秒前的 TCP 健康检查失败：连接被拒绝"
        );
        assert_eq!(
            sentence(&Why::NoWeight(None), Texts::English),
            "clients send it no requests: its client has set its weight to 0"
        );
    }
}
