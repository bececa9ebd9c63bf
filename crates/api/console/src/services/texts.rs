//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::{sentences, texts};

texts! {
    weightless "weight 0" "权重为 0"
    search_hint "Name, group or 10.0.0.7:8080" "服务名、分组或 10.0.0.7:8080"
    filter_by_state "Filter by state" "按状态筛选"
    serving "Serving" "可用实例"
    rows "Rows" "每页"
    nothing_registered "No service is registered here yet" "这里还没有注册任何服务"
    how_to_register "Point any Nacos client at this node, or try it with curl:" "将任意 Nacos 客户端指向本节点，或用 curl 试一试："
    hello_leaves "This instance leaves the list after 30 s, because curl sends no beats." "curl 不会发送心跳，因此该实例会在 30 秒后从列表中移除。"
    clear_search "Show all services" "显示全部服务"
    manage "Manage" "管理"
    new_service "New service" "新建服务"
    new_service_is "A service is created when its first instance registers. Create it here to set its protection threshold or metadata before." "首个实例注册时会自动创建服务。如需提前设置保护阈值或元数据，可在此创建。"
}

sentences! {
    other_group(group: &str) "exists in group {group}" "存在于分组 {group}"
    other_namespace(namespace: &str) "exists in namespace {namespace}" "存在于命名空间 {namespace}"
    is_unhealthy(address: &str) "{address} is unhealthy" "{address} 不健康"
    is_disabled(address: &str) "{address} is disabled" "{address} 已下线"
    is_withheld(address: &str, pod: &str) "{address} is withheld: {pod}" "{address} 已摘除：{pod}"
    is_kept(address: &str, pod: &str) "{address} stays listed because no other instance is usable: {pod}" "{address} 因没有其他可用实例而保留：{pod}"
    sorted_by(column: &str) "Sort by {column}" "按{column}排序"
    only_in_names(word: &str) "{word} was only compared with names. Words that search elsewhere start with ip:, group:, app:, meta: or is:." "{word} 只与名称进行了匹配。要查询其他内容，请以 ip:、group:、app:、meta: 或 is: 开头。"
    found_in(namespace: &str, services: &str) "{services} in {namespace}" "{namespace} 中有 {services} 个"
}
