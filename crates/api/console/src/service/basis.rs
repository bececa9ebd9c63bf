//! What the health of an instance is based on.

use crate::html::Texts;
use crate::html::format::{time_ago, time_span};
use muster_naming::SiteUse;
use muster_operations::why::Basis;

/// Translates the text of [`Basis`].
pub(crate) fn in_chinese(basis: &Basis) -> String {
    match basis {
        Basis::Check {
            protocol,
            healthy: true,
        } => format!("在 {protocol} 健康检查失败之前视为健康"),
        Basis::Check {
            protocol,
            healthy: false,
        } => format!("{protocol} 健康检查失败"),
        Basis::FailedCheck {
            protocol,
            member,
            seconds,
            error,
        } => {
            let error = Texts::Chinese.check_error_of(error);
            format!("节点 {member} 在 {seconds} 秒前的 {protocol} 健康检查失败：{error}")
        }
        Basis::Set { healthy: true } => "已被设为健康".to_owned(),
        Basis::Set { healthy: false } => "已被设为不健康".to_owned(),
        Basis::Connected(member) => format!("其客户端已连接到节点 {member}"),
        Basis::LastBeat { seconds } => format!("最近一次心跳在 {seconds} 秒前"),
        Basis::NoBeats {
            seconds,
            allowed,
            removed,
        } => format!("已 {seconds} 秒没有心跳，上限为 {allowed} 秒；满 {removed} 秒将被移除"),
        Basis::Held { seconds, held } => {
            format!("已 {seconds} 秒没有响应，许多其他实例也是如此；其移除最多推迟 {held} 秒")
        }
        Basis::NoAnswer(member) => format!("其客户端已连接到节点 {member}，但没有响应"),
        Basis::Site {
            name, is_silent: true, ..
        } => format!("它是最后的选择，可能已下线：其所在的站点 {name} 没有响应"),
        Basis::Site {
            name,
            used,
            usable_here,
            cluster,
            ..
        } => {
            let filtered = cluster
                .as_ref()
                .map(|name| format!("；它属于集群 {name}，按其他集群名过滤的客户端看不到它"));
            let text = match used {
                Some(SiteUse::Always) => format!("它运行在站点 {name}，该服务列出所有站点的实例"),
                Some(SiteUse::Needed) => {
                    format!("它运行在站点 {name}，本站点有 {usable_here} 个可用实例，服务已故障转移")
                }
                Some(SiteUse::OnlyThere) => format!("它运行在站点 {name}，本站点没有该服务的实例"),
                Some(SiteUse::Ending(_)) => format!("它运行在站点 {name}，故障转移将在 10 秒内结束"),
                Some(SiteUse::Ended(_)) | None => format!("它运行在站点 {name}"),
            };
            text + &filtered.unwrap_or_default()
        }
        Basis::Reported { healthy: true } => "其客户端报告为健康".to_owned(),
        Basis::Reported { healthy: false } => "其客户端报告为不健康".to_owned(),
    }
}

/// The basis in a few words, for a row of a table.
pub(crate) fn short(basis: &Basis, texts: Texts) -> String {
    match *basis {
        Basis::Check { protocol, .. } | Basis::FailedCheck { protocol, .. } => texts.checked_by(protocol),
        Basis::Set { .. } => texts.not_checked().to_owned(),
        Basis::Connected(member) => texts.connected_to(member),
        Basis::NoAnswer(member) => texts.no_answer_at(member),
        Basis::LastBeat { seconds } => texts.beat_was(&time_ago(texts, seconds)),
        Basis::NoBeats { seconds, .. } | Basis::Held { seconds, .. } => texts.silent_for(&time_span(texts, seconds)),
        Basis::Site {
            ref name,
            is_silent: true,
            ..
        } => texts.at_silent_site(name),
        Basis::Site { ref name, .. } => texts.at_site(name),
        Basis::Reported { .. } => texts.reported().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_shows_why_an_instance_stays_registered() {
        for (basis, english, chinese) in [
            (Basis::LastBeat { seconds: 2 }, "last beat: now", "最近心跳：刚刚"),
            (Basis::Connected(2), "connected to node 2", "已连接到节点 2"),
            (
                Basis::NoBeats {
                    seconds: 17,
                    allowed: 15,
                    removed: 30,
                },
                "silent for 17 s",
                "已 17 秒没有响应",
            ),
        ] {
            assert_eq!(short(&basis, Texts::English), english);
            assert_eq!(short(&basis, Texts::Chinese), chinese);
        }
    }
}
