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
    lists_all_sites "lists all sites" "列出所有站点"
    services_using_site "Services that use it" "正在使用它的服务"
    followed_configs "Followed configurations" "跟随的配置"
}

sentences! {
    uses_site(name: &str) "uses the site {name}" "正在使用站点 {name}"
    at_site(name: &str) "at the site {name}" "位于站点 {name}"
    site_differences(count: usize) "Configurations that differ from their home: {count}. This command shows the differences:" "与归属站点不一致的配置：{count} 项。以下命令可查看差异："
}
