//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::{sentences, texts};

texts! {
    notified "Told" "已通知"
    notified_nobody "no subscribers" "没有订阅者"
    search_changes "Search changes" "查询变更"
    search_changes_hint "Name, address or user" "名称、地址或用户"
    earlier_changes "Show earlier changes" "显示更早的变更"
    only_newest_changes "Only the newest changes are shown." "仅显示最新的变更。"
    sent "Sent" "发送耗时"
    confirmed "Confirmed" "已确认"
    only_polls "Only polls: check UDP" "仅靠轮询，请检查 UDP"
    unanswered "Does not answer pushes" "推送无响应"
    too_large "List too large to push" "列表过大，无法推送"
    loses_fragments "Large pushes are lost: check IP fragments" "较大的推送丢失，请检查 IP 分片"
    attempts "Attempts" "发送次数"
    covered "The service has changed again since then. Its subscribers get the newest list." "此后服务又有变更，订阅者收到的是最新列表。"
    service_or_config "Service or configuration" "服务或配置"
    address_or_version "Address or version" "地址或版本"
    instances_known_since "Known since {} for instances. A node keeps their latest changes until it restarts." "实例变更的记录始于 {}。节点只保留最近的实例变更，重启后清空。"
    known_since "Known since {}. A node keeps the latest changes until it restarts." "记录始于 {}。节点只保留最近的变更，重启后清空。"
}

sentences! {
    changes_of_silent(member: u64) "Node {member} did not answer: who has asked for changes there, and its subscribers, are missing." "节点 {member} 没有响应：缺少在该节点发起变更的用户及其订阅者。"
    confirmed_of(confirmed: u64, subscribers: u64) "{confirmed} of {subscribers}" "{confirmed}/{subscribers}"
    confirmed_within(confirmed: u64, subscribers: u64, ms: u64) "{confirmed} of {subscribers} in {ms} ms" "{confirmed}/{subscribers}，{ms} 毫秒"
}
