//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::{sentences, texts};

texts! {
    settings "Settings" "设置"
    dns_name "DNS name" "DNS 名称"
    not_there "This service is not registered" "该服务未注册"
    persistent "persistent" "持久化实例"
    healthy "healthy" "健康"
    unhealthy "unhealthy" "不健康"
    disabled "disabled" "已下线"
    withheld "withheld" "已摘除"
    unhealthy_disabled "unhealthy, disabled" "不健康，已下线"
    changed_is "When it was registered or edited, or when its health has changed" "注册、修改或健康状态变化的时间"
    not_checked "no health check" "无健康检查"
    reported "reported by its client" "由客户端报告"
    register_instance "Register instance" "注册实例"
    no_instances_is "Applications register themselves. Register an instance here if it has no client library, such as a database." "应用会自行注册。没有客户端库的实例（例如数据库）可在此注册。"
    undo "Undo" "撤销"
    clusters "Clusters" "集群"
    all_clusters "all" "全部"
    search_instances "Search instances" "查询实例"
    search_instances_hint "Address, zone=a or is:unhealthy" "地址、zone=a 或 is:unhealthy"
    protect_threshold "Protection threshold" "保护阈值"
    threshold_is "If no more than this share of the instances is healthy, clients see all of them as healthy. From 0 to 1." "健康实例占比不高于该值时，客户端会把全部实例视为健康。取值 0 到 1。"
    health_check "Health check of persistent instances" "持久化实例的健康检查"
    check_is "Only persistent instances are checked. Ephemeral ones depend on their beats or connections." "仅检查持久化实例。临时实例由心跳或连接决定。"
    check_port "Port. If empty, the one of each instance" "端口，留空则使用各实例的端口"
    check_path "Path, for HTTP" "路径（HTTP）"
    check_status "Expected status, for HTTP" "期望状态码（HTTP）"
    check_headers "Headers, for HTTP: name:value, separated by |" "请求头（HTTP）：name:value，用 | 分隔"
    delete_service "Delete service" "删除服务"
    delete_service_is "Only a service without instances can be deleted." "只能删除没有实例的服务。"
    read_only "You may read this service, but not change it." "您可以查看该服务，但不能修改。"
    behind_is "The latest change of the service" "服务最近一次变更的时间"
    it "It " ""
}

sentences! {
    beat_was(ago: &str) "last beat: {ago}" "最近心跳：{ago}"
    silent_for(time: &str) "silent for {time}" "已 {time}没有响应"
    connected_to(member: u64) "connected to node {member}" "已连接到节点 {member}"
    no_answer_at(member: u64) "connected to node {member}, no answer" "已连接到节点 {member}，无响应"
    checked_by(protocol: &str) "{protocol} check" "{protocol} 检查"
    you_changed(instances: &str) "You have changed {instances}." "您已修改 {instances}。"
    check_title(cluster: &str) "Health check of {cluster}" "{cluster} 的健康检查"
    instance_actions(address: &str) "Actions for {address}" "{address} 的操作"
}
