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
    still_enabled "An instance is enabled, so clients use it. If it was disabled before, it has registered again, for example after a restart." "有实例处于上线状态，客户端仍会使用它。如果此前已将其下线，说明它已重新注册（例如重启）。"
    drain_waits_for "Still waiting for" "仍在等待"
    drain_gave_up_on "Not confirmed, and no longer waited for" "未确认，且不再等待"
    time_left "Time left" "剩余时间"
    does_not_answer "It does not answer, so its clients are unknown." "该节点没有响应，无法得知其客户端的情况。"
    still_listed "It still shows the instance to clients." "该节点仍向客户端展示此实例。"
    clients_lost "A node has restarted or left, and its clients may not have asked again." "有节点刚重启或被移除，其客户端可能尚未重新查询。"
    clients_moving "It has just asked subscribers to move." "该节点刚要求订阅者迁移。"
    clients_unknown "It has not recorded all its clients, because it runs an older version or has too many." "该节点版本较旧或客户端过多，未能记录全部客户端。"
    answer_cached "Resolvers may have cached its DNS answer." "解析器可能仍缓存着它的 DNS 应答。"
    not_asked_again "It polls, and learns of the change only when it asks again." "它通过轮询获取列表，再次查询时才会得知变更。"
    has_left "It has left without confirming. If it still runs, it may use its old list." "它未确认就已离开。如果仍在运行，可能还在使用旧列表。"
    site_unconfirmed "This site has not confirmed. Its clients may still use the instance." "该站点尚未确认，其客户端可能仍在使用此实例。"
    site_clients_left "Clients at this site have left without confirming." "该站点有客户端未确认就已离开。"
    has_left_list "It is not registered any more" "该实例已不在服务列表中"
}

sentences! {
    safe_to_stop(instances: &str) "Safe to stop {instances}" "可以停止 {instances}"
    not_safe_yet(instances: &str) "Not safe to stop yet: {instances}" "暂时不能停止 {instances}"
    disable_title(address: &str) "Disable {address}?" "下线 {address}？"
    enable_title(instances: &str) "Enable {instances}?" "上线 {instances}？"
    weight_title(instances: &str) "Weight of {instances}" "{instances} 的权重"
    metadata_title(instances: &str) "Add metadata to {instances}" "为 {instances} 添加元数据"
    serve_then(some: usize, total: usize) "{some} of {total} instances serve then" "此后 {total} 个实例中有 {some} 个可用"
    changed_of(some: usize, total: usize) "{some} of {total} instances" "{total} 个实例中的 {some} 个"
    deregister_title(address: &str) "Deregister {address}?" "注销 {address}？"
    stay_serving(some: usize, total: usize) "{some} of {total} instances keep serving" "{total} 个实例中仍有 {some} 个可用"
}
