//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::{sentences, texts};

texts! {
    disable "Disable" "下线"
    enable_ask "Enable…" "上线…"
    weight_ask "Weight…" "权重…"
    metadata_ask "Metadata…" "元数据…"
    deregister "Deregister" "注销"
    deregister_ask "Deregister…" "注销…"
    address_is "All instances that are registered here, in all namespaces." "在此注册的全部实例，包括所有命名空间。"
    subscribes_to "Subscribes to" "订阅的服务"
    address_is_cut "There are more instances than this page can show." "实例过多，此处未全部显示。"
    metadata_is_added "Other metadata stays." "其他元数据保持不变。"
    disable_is "Clients stop calling it within milliseconds. It keeps running and stays registered." "客户端会在几毫秒内停止调用它。实例继续运行并保持注册。"
    disable_them "Clients stop calling them within milliseconds. They keep running and stay registered." "客户端会在几毫秒内停止调用它们。实例继续运行并保持注册。"
    disable_lasts "An instance stays disabled when it reconnects. If it leaves the list and registers again, for example after a restart, it is enabled. A registration with other content enables it, too." "重新连接后仍保持下线。离开列表后再次注册（例如重启后），或以不同内容注册，都会再次上线。"
    deregister_is "It leaves the list of the service. If its client still runs, it may register the instance again." "实例会从服务列表中移除。仍在运行的客户端可能会重新注册它。"
    deregister_them "They leave the list of the service. Clients that still run may register them again." "实例会从服务列表中移除。仍在运行的客户端可能会重新注册它们。"
    last_one "No instance keeps serving." "此后将没有可用实例。"
    subscribers_to_notify "Subscribers to be told" "将通知的订阅者"
    weight_is "Its share of the calls relative to the others. 0 means none." "相对其他实例分到的请求比例，0 表示不分配。"
    have_confirmed "Subscribers that have confirmed the new list:" "已确认新列表的订阅者："
    may_return "A subscriber has left without confirming. It has some seconds to come back, because it may still have the old list." "有订阅者未确认就已离开。它可能仍持有旧列表，因此再等待几秒，看它是否重新连接。"
    still_enabled "An instance is enabled, so clients use it. If it was disabled before, it has registered again, for example after a restart." "有实例处于上线状态，客户端仍会使用它。如果此前已将其下线，说明它已重新注册（例如重启）。"
    clients_poll "Eureka clients learn of the change only when they ask again, by default every 30 s. So do the clients of a node that has just started or left." "Eureka 客户端不接收推送，默认每 30 秒查询一次，届时才会得知变更。刚启动或刚移除的节点上的客户端也是如此。"
    has_left_list "It is not registered any more" "该实例已不在服务列表中"
}

sentences! {
    safe_to_stop(instances: &str) "Safe to stop {instances}" "可以停止 {instances}"
    not_safe_yet(instances: &str) "Not safe to stop yet: {instances}" "暂时不能停止 {instances}"
    member_shows(member: u64) "Node {member} still shows the instance to clients, its DNS answers have not expired, or its clients are moving." "节点 {member} 仍向客户端展示该实例，或其 DNS 应答尚未过期，或其客户端正在迁移。"
    member_crowded(member: u64) "Node {member} has more subscribers than it can name." "节点 {member} 的订阅者过多，无法全部列出。"
    has_left(address: &str) "Subscriber {address} has left without confirming. If it still runs, it may use its old list." "订阅者 {address} 未确认就已离开。如果它仍在运行，可能还在使用旧列表。"
    disable_title(address: &str) "Disable {address}?" "下线 {address}？"
    enable_title(instances: &str) "Enable {instances}?" "上线 {instances}？"
    weight_title(instances: &str) "Weight of {instances}" "{instances} 的权重"
    metadata_title(instances: &str) "Add metadata to {instances}" "为 {instances} 添加元数据"
    serve_then(some: usize, total: usize) "{some} of {total} instances serve then" "此后 {total} 个实例中有 {some} 个可用"
    changed_of(some: usize, total: usize) "{some} of {total} instances" "{total} 个实例中的 {some} 个"
    deregister_title(address: &str) "Deregister {address}?" "注销 {address}？"
    stay_serving(some: usize, total: usize) "{some} of {total} instances keep serving" "{total} 个实例中仍有 {some} 个可用"
}
