//! The page with the switches of the cluster, which change all nodes at once.

use crate::html::Texts;
use crate::html::bars::short_id;
use crate::html::format::{action_on, link};
use crate::html::frame::Frame;
use crate::html::notice::FormError;
use crate::html::question::{question, typed_name};
use maud::{Html, html};

/// A switch as it is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SwitchRow {
    /// Its name in Nacos's API.
    pub entry: &'static str,
    pub value: String,
    /// Whether it was set. Otherwise it has its default.
    pub is_set: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct SwitchesPage {
    pub rows: Vec<SwitchRow>,
    /// Whether the visitor may change them.
    pub may_write: bool,
}

impl SwitchesPage {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        let content = html! {
            p.path { a href="nodes" { (texts.nodes()) } }
            div.head { h1 { (texts.switches()) } }
            p.sum.dim { (texts.switches_are()) }
            div.card.first { table.fit {
                thead { tr {
                    th scope="col" { (texts.switch()) }
                    th scope="col" { (texts.value()) }
                    @if self.may_write { th.acts-column scope="col" { span.hidden { (texts.actions()) } } }
                } }
                tbody #rows { @for row in &self.rows {
                    tr id=(short_id('t', &row.entry)) {
                        th scope="row" { b.long { (row.entry) } p.reason.dim { (meaning(texts, row.entry)) } }
                        td.term {
                            (if row.value.is_empty() { texts.no_details() } else { &row.value })
                            @if row.is_set { " " small { (texts.is_set()) } }
                        }
                        @if self.may_write { td.acts-column { div.acts {
                            a.btn.small href=(link("switch", &[("entry", row.entry)])) data-dialog
                                aria-label=(action_on(texts.edit_ask(), row.entry)) { (texts.edit_ask()) }
                        } } }
                    }
                } }
            } }
        };
        frame.live(texts.switches(), &content)
    }
}

/// The form for a new value of a switch.
#[derive(Clone, Debug)]
pub(crate) struct SwitchQuestion {
    pub now: SwitchRow,
    /// The value in the form.
    pub value: String,
    pub refused: Option<FormError>,
}

impl SwitchQuestion {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let (texts, entry) = (frame.texts(), self.now.entry);
        let fields = html! {
            input type="hidden" name="entry" value=(entry);
            input type="hidden" name="basis" value=(self.now.value);
            p { (meaning(texts, entry)) }
            label { b { (texts.value()) }
                input name="value" value=(self.value) autocomplete="off" spellcheck="false" autofocus;
                small { (texts.empty_is_default()) }
            }
            (typed_name(texts, entry, false))
        };
        question(
            frame,
            "switch",
            entry,
            self.refused.as_ref(),
            &fields,
            "switches",
            &html! { button.main.bad { (texts.save()) } },
        )
    }
}

/// What a switch does.
fn meaning(texts: Texts, entry: &str) -> &'static str {
    let (english, chinese) = match entry {
        "balanceConnections" => (
            "Whether nodes with too many gRPC clients ask some to move to other nodes.",
            "gRPC 客户端过多的节点是否请求部分客户端迁移到其他节点。",
        ),
        "check" => (
            "If false, no instance is checked, and none becomes unhealthy or is removed because it sends no beats.",
            "为 false 时不做健康检查，也不会因没有心跳而将实例标记为不健康或移除。",
        ),
        "clientBeatInterval" => (
            "The time between two beats of a client that sets none itself, in milliseconds.",
            "客户端未自行设置时的心跳间隔，单位毫秒。",
        ),
        "defaultCacheMillis" => (
            "How often clients without pushes ask for lists, in milliseconds.",
            "不接收推送的客户端查询列表的间隔，单位毫秒。",
        ),
        "defaultInstanceEphemeral" => (
            "Whether an instance is ephemeral if its registration does not say so.",
            "注册时未指明类型的实例是否为临时实例。",
        ),
        "healthCheckTimes" => (
            "How many equal results of health checks in a row change the health of a persistent instance.",
            "健康检查连续多少次结果相同后，才改变持久化实例的健康状态。",
        ),
        "lightBeatEnabled" => (
            "Whether clients may send beats without the data of their instance.",
            "客户端心跳是否可以不带实例数据。",
        ),
        "overriddenServerStatus" => (
            "UP, DOWN, STARTING or PAUSED. All nodes report this status, and refuse clients unless it is UP.",
            "UP、DOWN、STARTING 或 PAUSED。所有节点都报告该状态，除 UP 外均拒绝客户端请求。",
        ),
        "pushCacheMillis" => (
            "How often clients with pushes ask for lists, in milliseconds.",
            "接收推送的客户端查询列表的间隔，单位毫秒。",
        ),
        "pushEnabled" => (
            "If false, clients learn of changes only when they ask for lists.",
            "为 false 时不推送，客户端只有在查询列表时才能得知变更。",
        ),
        "removalHoldPercent" => (
            "If at least this percentage of the instances becomes silent at the same time, they are removed up to five minutes later than usual. 0 turns this off.",
            "同时失去心跳的实例达到该百分比时，最多推迟五分钟再移除它们。0 表示关闭。",
        ),
        "sites" => (
            "When clients get the instances of other sites, unless the service says otherwise: failover, all or local.",
            "服务未另行指定时，客户端何时获得其他站点的实例：failover、all 或 local。",
        ),
        _ => ("", ""),
    };
    match texts {
        Texts::English => english,
        Texts::Chinese => chinese,
    }
}
