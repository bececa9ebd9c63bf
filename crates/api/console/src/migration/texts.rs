//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::{sentences, texts};

texts! {
    migration "Migration" "迁移"
    no_migration "No migration is running" "当前没有进行中的迁移"
    no_migration_is "This command shows what a link with Nacos would do:" "以下命令可预览与 Nacos 建立同步的效果："
    nacos_is_unneeded "It is safe to switch Nacos off." "可以安全地关闭 Nacos。"
    nacos_is_needed "Nacos is still needed:" "暂时还不能关闭 Nacos："
    nacos_unreachable "Nacos cannot be read" "无法读取 Nacos"
    missing_unread "services and configurations that are not read yet" "尚未读取的服务和配置"
    missing_instances "instances that are registered at Nacos" "仍注册在 Nacos 的实例"
    missing_clients "clients that use Nacos" "仍在使用 Nacos 的客户端"
    missing_servers "Nacos servers whose clients are unknown" "无法获取客户端列表的 Nacos 节点"
    missing_services "services that differ" "不一致的服务"
    missing_configs "configurations that differ" "不一致的配置"
    missing_accounts "users and roles that differ" "不一致的用户和角色"
    instances_at_nacos "Instances at Nacos" "Nacos 侧实例"
    instances_at_muster "Instances at muster" "muster 侧实例"
    instances_at_eureka "Instances at Eureka" "Eureka 侧实例"
    clients_at_nacos "Clients at Nacos" "Nacos 侧客户端"
    connections_at_muster "gRPC clients at muster" "muster 侧 gRPC 客户端"
    nacos_unasked "The subscribers at the linked Nacos were not asked." "未询问已同步的 Nacos 上的订阅者。"
    link_delay "Delay" "同步延迟"
    client_library "Library" "客户端版本"
    client_hosts "Hosts" "主机"
    link_differs "differs" "不一致"
    link_unread "not read" "未读取"
    link_copying "copying" "同步中"
    link_equal "equal" "一致"
    eureka_servers "Eureka servers" "Eureka 节点"
    eureka_replaced "replaced" "已替换"
    eureka_failed "failed" "失败"
}

sentences! {
    linked_with(version: &str, servers: &str, member: u64) "Nacos {version} at {servers}, read by node {member}" "Nacos {version}（{servers}），由节点 {member} 读取"
    lost_version(version: u64) "Both sides have changed it. Version {version} of muster is in the history." "两侧同时修改了该配置，muster 的版本 {version} 已保留在历史版本中。"
    undecided(count: usize) "Differences that wait for a decision: {count}. muster migrate status lists them, and muster migrate resolve ends them." "等待人工决定的差异：{count} 项。可用 muster migrate status 查看，用 muster migrate resolve 处理。"
    compared_ago(seconds: u64) "All data was compared {seconds} s ago. muster migrate finish compares it again." "全部数据于 {seconds} 秒前完成比对。muster migrate finish 会再次比对。"
    link_conflicts(count: usize) "Conflicts that Nacos has won: {count}. muster migrate diff shows them, and muster migrate resolve ends them." "以 Nacos 为准的冲突：{count} 项。可用 muster migrate diff 查看，用 muster migrate resolve 确认。"
    ldap_users(count: usize) "People who log in to Nacos through LDAP cannot log in to muster without the setting ldap.url: {count}. muster migrate plan names them." "有 {count} 人通过 LDAP 登录 Nacos，未设置 ldap.url 时他们无法登录 muster。可用 muster migrate plan 查看名单。"
    further_rows(count: usize) "{count} more; muster migrate status --output json lists all." "另有 {count} 项，可用 muster migrate status --output json 查看全部。"
}
