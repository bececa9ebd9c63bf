//! The texts about other sites.

use crate::html::Texts;
use crate::html::texts::{sentences, texts};

texts! {
    sites "Sites" "站点"
    no_sites "This cluster reads no other site" "本集群未读取其他站点"
    no_sites_is "This command adds one:" "以下命令可添加站点："
    site_connected "connected" "已连接"
    site_unread "not read" "无法读取"
    site_silence "Last read" "上次读取"
    failed_over "failed over" "已故障转移"
    uses_its_instances "uses its instances" "正在使用其实例"
    health_unknown "unknown" "未知"
    site_rule "Instances of other sites" "其他站点的实例"
    site_rule_default "As the switch sites says" "跟随开关 sites"
    site_rule_failover "Only if too few are usable here" "仅在本站点可用实例不足时"
    site_rule_all "Always" "始终"
    site_rule_local "Never" "从不"
    site_minimum "Usable instances that are enough" "足够的可用实例数"
    site_minimum_is "With fewer usable instances at this site, the service fails over. If empty, 1." "本站点可用实例少于该值时进行故障转移。留空为 1。"
    filter_hides_all "Its filter by cluster name hides all usable instances" "其集群名过滤条件排除了所有可用实例"
    services_using_site "Services that use it" "正在使用它的服务"
    followed_configs "Followed configurations" "跟随的配置"
}

sentences! {
    uses_site(name: &str) "uses the site {name}" "正在使用站点 {name}"
    at_silent_site(name: &str) "at the site {name}, which does not answer" "位于站点 {name}，该站点没有响应"
    uses_silent_site(name: &str) "has only old copies from the site {name}, which does not answer" "只有来自站点 {name} 的旧副本，该站点没有响应"
    at_site(name: &str) "at the site {name}" "位于站点 {name}"
    site_differences(count: usize) "Configurations that differ from their home: {count}. This command shows the differences:" "与归属站点不一致的配置：{count} 项。以下命令可查看差异："
}
