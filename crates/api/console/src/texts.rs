//! All texts of the console, in English and Chinese.
//!
//! Each text is one line with both languages, so a missing translation does not compile. The Chinese words are those of Nacos's
//! console.

use crate::number::grouped;
use muster_model::ServiceState;

/// A language of the console. Its methods are the texts.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Texts {
    #[default]
    English,
    Chinese,
}

macro_rules! texts {
    ($($name:ident $english:literal $chinese:literal)*) => {
        impl Texts {
            $(pub(crate) fn $name(self) -> &'static str {
                match self {
                    Texts::English => $english,
                    Texts::Chinese => $chinese,
                }
            })*
        }
    };
}

macro_rules! sentences {
    ($($name:ident($($argument:ident: $kind:ty),*) $english:literal $chinese:literal)*) => {
        impl Texts {
            $(pub(crate) fn $name(self, $($argument: $kind),*) -> String {
                match self {
                    Texts::English => format!($english),
                    Texts::Chinese => format!($chinese),
                }
            })*
        }
    };
}

pub(crate) use {sentences, texts};

texts! {
    skip "Skip to content" "跳到正文"
    pages "Pages" "页面"
    services "Services" "服务"
    changes "Changes" "变更"
    nodes "Nodes" "节点"
    settings "Settings" "设置"
    options "Options" "选项"
    theme "Theme" "主题"
    theme_system "system" "跟随系统"
    theme_light "light" "浅色"
    theme_dark "dark" "深色"
    language "Language" "语言"
    single_keys "Single-key shortcuts" "单键快捷键"
    keys_are "/ search · j k next, previous · x select · g, then a letter: s services, f configurations, c changes, m map, n nodes · . stop updates" "/ 查询 · j k 下一行、上一行 · x 选择 · g 加字母：s 服务、f 配置、c 变更、m 拓扑、n 节点 · . 暂停更新"
    save "Save" "保存"
    cancel "Cancel" "取消"
    sign_in "Sign in" "登录"
    sign_out "Sign out" "退出"
    or_local_user "or with a local user" "或使用本地用户"
    dns_name "DNS name" "DNS 名称"
    sign_in_title "Sign in to muster" "登录 muster"
    no_users "Nobody has an account yet. First create the administrator nacos, on the machine of a node:" "还没有任何用户。请先在节点所在的机器上创建管理员 nacos："
    user "User" "用户名"
    password "Password" "密码"
    change_password "Change password" "修改密码"
    change_password_is "All logins with the old password end, also those of programs. You then sign in again." "使用旧密码的所有登录都会失效，包括程序的登录。之后请重新登录。"
    old_password "Old password" "旧密码"
    new_password "New password" "新密码"
    no_leader "no leader: persistent changes are refused" "没有 Leader：持久化写入被拒绝"

    in_namespace "in" "命名空间"
    namespace "Namespace" "命名空间"
    search "Search" "查询"
    search_services "Search services" "查询服务"
    search_hint "Name, group or 10.0.0.7:8080" "服务名、分组或 10.0.0.7:8080"
    filter_by_state "Filter by state" "按状态筛选"
    all "All" "全部"
    state "State" "状态"
    service "Service" "服务"
    why "Why" "原因"
    serving "Serving" "可用实例"
    none "none" "无"
    subscribers "Subscribers" "订阅者"
    changed "Changed" "最近变更"
    previous "Previous" "上一页"
    next "Next" "下一页"
    rows "Rows" "每页"
    nothing_registered "No service is registered here yet" "这里还没有注册任何服务"
    how_to_register "Point any Nacos client at this node, or try it with curl:" "将任意 Nacos 客户端指向本节点，或用 curl 试一试："
    hello_leaves "This instance leaves the list after 30 s, because curl sends no beats." "curl 不会发送心跳，因此该实例会在 30 秒后从列表中移除。"
    nothing_found "Nothing found" "没有找到"
    none_yet "There are none yet" "暂无"
    clear_search "Show all services" "显示全部服务"
    export "Export" "导出"

    connect "Connect an application" "接入应用"
    needs "Needs" "依赖"
    copy "Copy" "复制"
    address_is_example "The example registers an instance at 127.0.0.1. Use the address at which other applications reach yours." "示例注册的实例地址为 127.0.0.1，请改为其他应用可以访问的地址。"
    login_is_example "USER and PASSWORD are those of your application. It needs permissions for its services." "USER 和 PASSWORD 为应用自己的账号，该账号需要相应服务的权限。"

    namespaces "Namespaces" "命名空间"
    new_namespace "New namespace" "新建命名空间"
    manage "Manage" "管理"
    id "Id" "ID"
    name "Name" "名称"
    description "Description" "描述"
    namespace_id_is "Clients use it. Leave it empty for a random one." "客户端使用该 ID，留空则自动生成。"
    delete_namespace_is "This deletes only name and description. The services stay, and clients find them under the same id." "仅删除名称和描述。其中的服务会保留，客户端仍可通过相同的 ID 访问。"

    not_there "This service is not registered" "该服务未注册"
    instances "Instances" "实例"
    address "Address" "地址"
    cluster "Cluster" "集群"
    weight "Weight" "权重"
    kind "Kind" "类型"
    ephemeral "ephemeral" "临时实例"
    persistent "persistent" "持久化实例"
    metadata "Metadata" "元数据"
    actions "Actions" "操作"
    healthy "healthy" "健康"
    unhealthy "unhealthy" "不健康"
    disabled "disabled" "已下线"
    unhealthy_disabled "unhealthy, disabled" "不健康，已下线"
    changed_is "When it was registered or edited, or when its health has changed" "注册、修改或健康状态变化的时间"
    not_checked "no health check" "无健康检查"
    reported "reported by its client" "由客户端报告"
    enable "Enable" "上线"
    disable "Disable" "下线"
    disable_ask "Disable…" "下线…"
    enable_ask "Enable…" "上线…"
    weight_ask "Weight…" "权重…"
    metadata_ask "Metadata…" "元数据…"
    chosen "Selected instances:" "已选实例："
    choose_all "Select all" "全选"
    edit_ask "Edit…" "编辑…"
    undo "Undo" "撤销"
    deregister "Deregister" "注销"
    deregister_ask "Deregister…" "注销…"
    no_instances "No instances" "没有实例"
    address_is "All instances that are registered here, in all namespaces." "在此注册的全部实例，包括所有命名空间。"
    subscribes_to "Subscribes to" "订阅的服务"
    address_is_cut "There are more instances than this page can show." "实例过多，此处未全部显示。"
    no_subscribers "Nobody subscribes to this service" "没有订阅者"
    application "Application" "应用"
    client "Client" "客户端"
    clusters "Clusters" "集群"
    all_clusters "all" "全部"
    search_instances "Search instances" "查询实例"
    search_instances_hint "Address, zone=a or is:unhealthy" "地址、zone=a 或 is:unhealthy"
    protect_threshold "Protection threshold" "保护阈值"
    threshold_is "If no more than this share of the instances is healthy, clients see all of them as healthy. From 0 to 1." "健康实例占比不高于该值时，客户端会把全部实例视为健康。取值 0 到 1。"
    metadata_is "One key=value on each line, or a JSON object." "每行一个 key=value，或一个 JSON 对象。"
    metadata_is_added "Other metadata stays." "其他元数据保持不变。"
    health_check "Health check of persistent instances" "持久化实例的健康检查"
    check_is "Only persistent instances are checked. Ephemeral ones depend on their beats or connections." "仅检查持久化实例。临时实例由心跳或连接决定。"
    check_port "Port. If empty, the one of each instance" "端口，留空则使用各实例的端口"
    check_path "Path, for HTTP" "路径（HTTP）"
    check_status "Expected status, for HTTP" "期望状态码（HTTP）"
    check_headers "Headers, for HTTP: name:value, separated by |" "请求头（HTTP）：name:value，用 | 分隔"
    group "Group" "分组"
    new_service "New service" "新建服务"
    new_service_is "A service is created when its first instance registers. Create it here to set its protection threshold or metadata before." "首个实例注册时会自动创建服务。如需提前设置保护阈值或元数据，可在此创建。"
    delete_service "Delete service" "删除服务"
    delete_service_is "Only a service without instances can be deleted." "只能删除没有实例的服务。"
    read_only "You may read this service, but not change it." "您可以查看该服务，但不能修改。"

    disable_is "Clients stop calling it within milliseconds. It keeps running and stays registered." "客户端会在几毫秒内停止调用它。实例继续运行并保持注册。"
    disable_them "Clients stop calling them within milliseconds. They keep running and stay registered." "客户端会在几毫秒内停止调用它们。实例继续运行并保持注册。"
    disable_lasts "An instance stays disabled when it reconnects. If it leaves the list and registers again, for example after a restart, it is enabled. A registration with other content enables it, too." "重新连接后仍保持下线。离开列表后再次注册（例如重启后），或以不同内容注册，都会再次上线。"
    deregister_is "It leaves the list of the service. If its client still runs, it may register the instance again." "实例会从服务列表中移除。仍在运行的客户端可能会重新注册它。"
    deregister_them "They leave the list of the service. Clients that still run may register them again." "实例会从服务列表中移除。仍在运行的客户端可能会重新注册它们。"
    unconfirmed "Type the name to confirm." "请输入名称以确认。"
    outdated "This has changed in the meantime. Here is how it is now." "内容已发生变化，以下是当前状态。"
    overtaken "Somebody else has changed this in the meantime. The form has what you typed, and saving it replaces these values:" "其他人已修改了此内容。表单保留了您的输入，保存将覆盖以下当前值："
    last_one "No instance keeps serving." "此后将没有可用实例。"
    subscribers_told "Subscribers to be told" "将通知的订阅者"
    weight_is "Its share of the calls relative to the others. 0 means none." "相对其他实例分到的请求比例，0 表示不分配。"

    version "Version" "版本"
    role "Role" "角色"
    unexpected "This did not work" "操作失败"
    not_found "There is no such page" "页面不存在"
    denied "You have no permission for this" "您没有权限"
    not_serving "This node is not ready" "节点未就绪"
    not_serving_is "The page loads again when it is ready." "就绪后页面会自动刷新。"
    other_user "Sign in as somebody else" "换个账号登录"

    node "Node" "节点"
    ready "ready" "就绪"
    not_ready "not ready" "未就绪"
    silent "no answer" "无响应"
    lag "Lag" "落后条目"
    lag_is "Committed changes that the node has not applied yet" "已提交但该节点尚未应用的变更数"
    skew "Clock" "时钟偏差"
    skew_is "How far its clock is ahead of the clock of this node" "相对本节点时钟的偏差"
    no_quorum "This node cannot reach a majority, so it does not change the health of instances or remove any. The others may work, so look at them too." "本节点无法连接多数成员，因此不会更改实例的健康状态或摘除实例。其他节点可能工作正常，请一并查看。"
    make_leader "Make leader" "设为 Leader"
    make_leader_ask "Make leader…" "设为 Leader…"
    make_leader_is "Persistent changes wait for some milliseconds while the leadership moves. Nothing is lost." "转移期间持久化写入会等待几毫秒，不会丢失数据。"
    add_node "Add node" "添加节点"
    add_node_is "Start the node first. It waits until you add it here, then gets all data, and votes. This can take a minute." "请先启动该节点。它会等待您在此添加，随后获取全部数据并参与投票，可能需要一分钟。"
    node_id "Id" "编号"
    client_address "Address for clients" "客户端地址"
    peer_address "Address for other nodes, usually with the port + 1001" "节点间地址，端口通常为主端口 + 1001"
    remove "Remove" "移除"
    remove_node_is "Stop the node immediately afterwards: until then, it can answer with old data. You cannot use its data folder for another id." "移除后请立即停止该节点：在此之前，它可能返回旧数据。其数据目录不能用于其他编号。"
    switches "Switches" "系统开关"
    switches_are "A change takes effect on all nodes at once." "修改会立即在所有节点生效。"
    switch "Switch" "开关"
    value "Value" "值"
    is_set "changed" "已修改"
    empty_is_default "Leave it empty for the default." "留空则恢复默认值。"
    ephemeral_instances "Ephemeral instances" "临时实例"
    persistent_instances "Persistent instances" "持久化实例"
    changes_a_minute "Changes per minute" "每分钟变更数"
    push_delay "Average push delay" "平均推送延迟"
    subscriptions_here "Subscriptions on this node" "本节点的订阅"
    digest "Digest" "摘要"
    subscriptions "Subscriptions" "订阅数"
    data "Data" "数据"
    data_is "Whether the node lists the same ephemeral instances as the node that shows this page" "与当前节点的临时实例列表是否一致"
    equal "equal" "一致"
    data_equal "data equal" "数据一致"
    data_differs "data differs" "数据不一致"
    compare "Compare lists" "对比列表"
    compare_is "Ephemeral instances that the nodes list differently. Persistent instances differ only by the changes that a node has not applied yet: see its lag." "各节点列表中不一致的临时实例。持久化实例只会因节点尚未应用的变更而不同，请查看落后条目。"
    not_listed "not listed" "未列出"
    other_data "other weight or metadata" "权重或元数据不同"
    travelling "still on its way" "仍在同步"
    digest_is "Equal on all nodes that have the same ephemeral instances" "临时实例一致的节点，摘要相同"

    access "Access" "权限控制"
    users "Users" "用户"
    roles "Roles" "角色"
    permissions "Permissions" "权限"
    clients_of_oauth "OAuth2 clients" "OAuth2 客户端"
    events "Events" "审计事件"
    tokens "Tokens" "令牌"
    tokens_are "What users have allowed OAuth2 clients, and the stored tokens of clients. Logins and other tokens of clients are not stored: a new password or a new secret can end them." "用户对 OAuth2 客户端的授权，以及客户端已存储的令牌。登录令牌和客户端的其他令牌不会存储，可通过修改密码或新建密钥使其失效。"
    search_tokens "Search by user or client" "按用户或客户端查询"
    client_itself "the client itself" "客户端自身"
    valid_for "Valid for" "剩余有效期"
    only_newest "Only the newest ones are shown. Search for a user or a client to see others." "仅显示最新的部分，可按用户或客户端查询其他令牌。"
    search_names "Search by name" "按名称查询"
    only_first "Only the first ones are shown. Search for a part of a name to see others." "仅显示前一部分，可按名称查询其他条目。"
    revoke "Revoke" "吊销"
    revoke_is "All these tokens end on all nodes within a second. The client can ask for new ones." "这些令牌会在一秒内于所有节点失效。客户端可以重新申请。"
    new_user "New user" "新建用户"
    new_role "New role" "新建角色"
    new_client "New client" "新建客户端"
    password_stays "Leave it empty to keep the present one." "留空则保持不变。"
    roles_are "Separated by commas." "用逗号分隔。"
    words_are "Separated by spaces." "用空格分隔。"
    permissions_are "A resource and an action on each line, such as dev-*:*:* rw." "每行一个资源和操作，例如 dev-*:*:* rw。"
    allows "Allows" "允许"
    no_access "nothing" "无"
    may_read "read" "只读"
    may_write "write" "只写"
    may_both "read and write" "读写"
    configs "Configurations" "配置"
    both_kinds "Services and configurations" "服务和配置"
    the_cluster "Nodes, switches and traces" "节点、开关和链路"
    add_permission "Add a permission" "添加权限"
    stars_are "In a group or a name, * stands for any text. To remove a permission, let it allow nothing." "分组和名称中的 * 表示任意文本。要移除权限，请将“允许”设为“无”。"
    more_as_text "More permissions as text" "以文本输入更多权限"
    other_roles "Other roles" "其他角色"
    scopes "Scopes" "作用域"
    audiences "Audiences" "受众"
    delete "Delete" "删除"
    delete_account_is "All its rights end on all nodes within a second." "其所有权限会在一秒内于所有节点失效。"
    secret_is "This is the secret. Copy it now: nobody can read it later." "这是客户端密钥，请立即复制：之后无法再次查看。"
    new_secret "New secret" "新建密钥"
    new_secret_is "The secret before stays valid, so that you can change the application without a pause. If somebody has copied it, end the others: then all tokens of the client end, too." "原密钥仍然有效，您可以不中断地更新应用。如果原密钥已泄露，请使其他密钥失效，该客户端的全部令牌也会随之失效。"
    end_client "New secret, end the others" "新建并使其他密钥失效"
    new_keys "New signing keys" "新建签名密钥"
    new_keys_are "New keys sign all tokens from now on. Tokens of the old keys stay valid until they expire. If somebody has copied the keys, end all tokens: then everybody must log in again, also you." "此后由新密钥签发令牌，旧密钥签发的令牌在到期前仍然有效。如果密钥已泄露，请使全部令牌失效：所有人（包括您）都需要重新登录。"
    end_everybody "New keys, end all tokens" "新建并使全部令牌失效"
    close "Close" "关闭"
    action "Event" "事件"
    outcome "Outcome" "结果"
    who "Who" "操作者"
    time "Time" "时间"

    change "Change" "变更内容"
    told_to "Told" "已通知"
    told_nobody "no subscribers" "没有订阅者"
    no_changes "Nothing has changed yet" "暂无变更"
    search_changes "Search changes" "查询变更"
    search_changes_hint "Service, address or user" "服务、地址或用户"
    earlier_changes "Show earlier changes" "显示更早的变更"
    newest_list "Newest list" "最新列表"
    sent "Sent" "发送耗时"
    confirmed "Confirmed" "已确认"
    not_confirmed "Not confirmed yet" "尚未确认"
    unanswered "Does not answer pushes" "推送无响应"
    too_large "List too large to push" "列表过大，无法推送"
    behind_is "The time since the latest change of the service" "距服务最近一次变更的时间"
    attempts "Attempts" "发送次数"
    covered "The service has changed again since then. Its subscribers get the newest list." "此后服务又有变更，订阅者收到的是最新列表。"
    have_confirmed "Subscribers that have confirmed the new list:" "已确认新列表的订阅者："
    may_return "A subscriber has left without confirming. It has some seconds to come back, because it may still have the old list." "有订阅者未确认就已离开。它可能仍持有旧列表，因此再等待几秒，看它是否重新连接。"
    still_enabled "An instance is enabled, so clients use it. If it was disabled before, it has registered again, for example after a restart." "有实例处于上线状态，客户端仍会使用它。如果此前已将其下线，说明它已重新注册（例如重启）。"
    clients_poll "Eureka clients learn of the change only when they ask again, by default every 30 s." "Eureka 客户端不接收推送，默认每 30 秒查询一次，届时才会得知变更。"
    has_left_list "It is not registered any more" "该实例已不在服务列表中"
    map "Map" "拓扑"
    map_is "Lines lead from subscribers to the services that they subscribe to." "连线由订阅者指向其订阅的服务。"
    map_click "Click a service to see its neighbours." "点击服务可查看其上下游。"
    map_is_observed "Thick lines are calls that traces show. Dotted lines are subscriptions without a call." "粗线为链路数据中出现过的调用，点线为没有调用的订阅。"
    caller "Subscriber" "订阅者"
    relation "Relation" "关系"
    declared "subscribes" "已订阅"
    unused "subscribes, but has not called it" "已订阅，但未调用"
    not_registered "not registered" "未注册"
    whole_namespace "Whole namespace" "整个命名空间"
    farther "Show more steps" "扩大范围"
    nearer "Show fewer steps" "缩小范围"
    subscribers_missing "Some subscribers of other nodes are missing here." "此处缺少其他节点的部分订阅者。"
    no_relations "Nobody subscribes to a service here" "这里没有任何订阅关系"
    traces "Traces" "链路"
    trace "Trace" "链路"
    all_services "all services" "全部服务"
    search_traces "Search traces" "查询链路"
    search_traces_hint "Trace id, error or http.method=POST" "Trace ID、error 或 http.method=POST"
    period "Period" "时间范围"
    shortest "Duration" "耗时"
    any_duration "any duration" "不限耗时"
    failed "failed" "失败"
    succeeded "ok" "成功"
    spans "Spans" "Span 数"
    operation "Operation" "操作"
    timeline "Timeline" "时间线"
    no_traces "No traces" "没有链路数据"
    how_to_send_traces "Send the spans of Zipkin, OpenTelemetry or SkyWalking to this address:" "将 Zipkin、OpenTelemetry 或 SkyWalking 的 Span 发送到以下地址："
    traces_are_kept "muster keeps traces for hours, not for weeks: new ones replace the oldest." "muster 只保存数小时的链路数据，不适合长期存储：新数据会覆盖最旧的数据。"
    all_operations "all operations" "全部操作"
    download_trace "Download JSON" "下载 JSON"
    statistics "Statistics" "统计"
    endpoint "Endpoint" "端点"
    requests "Requests" "请求数"
    per_minute "Per minute" "每分钟"
    errors "Errors" "错误率"

    live "Live" "实时"
    paused "Paused" "已暂停"
    not_live "Not live" "未连接"
    lost "Not live since {}. This is what was known then." "自 {} 起未更新，显示的是当时的数据。"
    signed_out "You are signed out. Sign in in another tab, then send this again." "登录已失效。请在另一个标签页登录后重新提交。"
    done "Done" "操作成功"
    no_answer "The node does not answer." "节点没有响应。"
    outcome_unknown "No answer. It may have happened: reload to see." "没有响应，操作可能已生效：请刷新查看。"
    ages "now| s| min| h| d" "刚刚| 秒| 分钟| 小时| 天"
    it "It " ""
    full_stop "." "。"
    no_details "–" "–"
    order_changed "The list has changed" "列表有变化"
    show "show" "刷新"
    view "Show" "查看"
}

sentences! {
    nodes_answer(answering: usize, members: usize) "{answering} of {members} nodes" "{answering}/{members} 个节点"
    leader_is(leader: u64) "leader {leader}" "Leader {leader}"
    other_group(group: &str) "exists in group {group}" "存在于分组 {group}"
    other_namespace(namespace: &str) "exists in namespace {namespace}" "存在于命名空间 {namespace}"
    is_unhealthy(address: &str) "{address} is unhealthy" "{address} 不健康"
    beat_was(ago: &str) "last beat: {ago}" "最近心跳：{ago}"
    silent_for(time: &str) "silent for {time}" "已 {time}没有响应"
    connected_to(member: u64) "connected to node {member}" "已连接到节点 {member}"
    no_answer_at(member: u64) "connected to node {member}, no answer" "已连接到节点 {member}，无响应"
    checked_by(protocol: &str) "{protocol} check" "{protocol} 检查"
    is_disabled(address: &str) "{address} is disabled" "{address} 已下线"
    edited_by(who: &str) "changed by {who}" "由 {who} 修改"
    sorted_by(column: &str) "Sort by {column}" "按{column}排序"
    only_in_names(word: &str) "{word} was only compared with names. Words that search elsewhere start with ip:, group:, app:, meta: or is:." "{word} 只与名称进行了匹配。要查询其他内容，请以 ip:、group:、app:、meta: 或 is: 开头。"
    found_in(namespace: &str, services: &str) "{services} in {namespace}" "{namespace} 中有 {services} 个"
    member_silent(member: u64) "Node {member} did not answer: its subscribers are missing." "节点 {member} 没有响应：缺少它的订阅者。"
    last_seen(ago: &str) "last seen: {ago}" "最近响应：{ago}"
    differs_for(time: &str) "different for {time}" "已 {time}不一致"
    safe_to_stop(instances: &str) "Safe to stop {instances}" "可以停止 {instances}"
    not_safe_yet(instances: &str) "Not safe to stop yet: {instances}" "暂时不能停止 {instances}"
    sign_in_with(provider: &str) "Sign in with {provider}" "通过 {provider} 登录"
    member_shows(member: u64) "Node {member} still shows the instance to clients, or its DNS answers with the instance have not expired." "节点 {member} 仍向客户端提供该实例，或包含该实例的 DNS 应答尚未过期。"
    member_crowded(member: u64) "Node {member} has more subscribers than it can name." "节点 {member} 的订阅者过多，无法全部列出。"
    has_left(address: &str) "Subscriber {address} has left without confirming. If it still runs, it may use its old list." "订阅者 {address} 未确认就已离开。如果它仍在运行，可能还在使用旧列表。"
    disable_title(address: &str) "Disable {address}?" "下线 {address}？"
    enable_title(instances: &str) "Enable {instances}?" "上线 {instances}？"
    weight_title(instances: &str) "Weight of {instances}" "{instances} 的权重"
    metadata_title(instances: &str) "Add metadata to {instances}" "为 {instances} 添加元数据"
    choose(address: &str) "Select {address}" "选择 {address}"
    serve_then(some: usize, total: usize) "{some} of {total} instances serve then" "此后 {total} 个实例中有 {some} 个可用"
    changed_of(some: usize, total: usize) "{some} of {total} instances" "{total} 个实例中的 {some} 个"
    everything_at(host: &str) "Everything at {host}" "{host} 上的全部实例"
    lists_are_equal(nodes: usize) "{nodes} nodes list the same instances" "{nodes} 个节点的实例列表一致"
    you_changed(instances: &str) "You have changed {instances}." "您已修改 {instances}。"
    edit_title(address: &str) "Edit {address}" "编辑 {address}"
    deregister_title(address: &str) "Deregister {address}?" "注销 {address}？"
    delete_title(name: &str) "Delete {name}?" "删除 {name}？"
    type_name(name: &str) "Type {name} to confirm" "输入 {name} 以确认"
    stay_serving(some: usize, total: usize) "{some} of {total} instances keep serving" "{total} 个实例中仍有 {some} 个可用"
    this_node(id: u64) "Node {id}, which shows this page" "当前节点 {id}"
    leader_title(id: u64) "Make node {id} the leader?" "将节点 {id} 设为 Leader？"
    new_secret_title(id: &str) "New secret for {id}?" "为 {id} 新建密钥？"
    revoke_title(client: &str) "Revoke the tokens of {client}?" "吊销 {client} 的令牌？"
    check_title(cluster: &str) "Health check of {cluster}" "{cluster} 的健康检查"
    remove_node_title(id: u64) "Remove node {id}?" "移除节点 {id}？"
    voters_then(voters: usize, majority: usize) "Then {voters} nodes vote, and persistent changes need {majority} of them." "此后有 {voters} 个节点参与投票，持久化写入需要其中 {majority} 个。"
    most_in_hour(most: &str) "most in the last hour: {most}" "最近一小时最高：{most}"
    known_since(time: &str) "Known since {time}" "记录始于 {time}"
    told(confirmed: u64, subscribers: u64) "{confirmed} of {subscribers}" "{confirmed}/{subscribers}"
    told_in(confirmed: u64, subscribers: u64, ms: u64) "{confirmed} of {subscribers} in {ms} ms" "{confirmed}/{subscribers}，{ms} 毫秒"
    called(calls: &str) "calls: {calls}" "{calls} 次调用"
    called_unsubscribed(calls: &str) "calls without a subscription: {calls}" "{calls} 次调用，未订阅"
    calls_failed(calls: &str) "failed: {calls}" "{calls} 次失败"
    mostly_within(duration: &str) "95 % within {duration}" "95% 在 {duration} 以内"
    left_out(nodes: &str) "{nodes} more are not shown." "另有 {nodes} 个未显示。"
    spans_of_silent(member: u64) "Node {member} did not answer: its spans are missing." "节点 {member} 没有响应：缺少它的 Span。"
    spans_of_older(member: u64) "Node {member} runs an older release: its spans are missing." "节点 {member} 的版本较旧：缺少它的 Span。"
    spans_of_full(member: u64) "Node {member} has sent only its newest traces." "节点 {member} 只返回了最新的链路数据。"
    counted_since(time: &str) "The figures count the stored requests since {time}. If services send only a sample, the real rates are higher." "统计的是自 {time} 起保存的请求。如果服务只上报采样数据，实际请求量会更高。"
    last_minutes(minutes: u64) "last {minutes} min" "最近 {minutes} 分钟"
    last_hours(hours: u64) "last {hours} h" "最近 {hours} 小时"
    at_least(duration: &str) "at least {duration}" "至少 {duration}"
    instance_actions(address: &str) "Actions for {address}" "{address} 的操作"
}

impl Texts {
    pub fn code(self) -> &'static str {
        match self {
            Texts::English => "en",
            Texts::Chinese => "zh",
        }
    }

    pub(crate) fn language_name(self) -> &'static str {
        match self {
            Texts::English => "English",
            Texts::Chinese => "中文",
        }
    }

    /// Finds the language by its code, such as `en` or `zh-CN`.
    pub fn of_code(code: &str) -> Option<Self> {
        let start = code.split(['-', '_']).next().unwrap_or_default();
        [Texts::English, Texts::Chinese]
            .into_iter()
            .find(|texts| start.eq_ignore_ascii_case(texts.code()))
    }

    /// Finds the first known language of `Accept-Language`. Browsers send the preferred one first.
    pub fn accepted(header: &str) -> Option<Self> {
        header
            .split(',')
            .find_map(|entry| Self::of_code(entry.split(';').next().unwrap_or_default().trim()))
    }

    pub(crate) fn state_of(self, state: ServiceState) -> &'static str {
        if self == Texts::English {
            return state.as_str();
        }
        match state {
            ServiceState::Missing => "缺失",
            ServiceState::Down => "不可用",
            ServiceState::Protected => "保护中",
            ServiceState::Degraded => "部分异常",
            ServiceState::Draining => "部分下线",
            ServiceState::Healthy => "健康",
            ServiceState::Empty => "空服务",
        }
    }

    pub(crate) fn role_of(self, role: &'static str) -> &'static str {
        match (self, role) {
            (Texts::English, _) => role,
            (_, "leader") => "Leader",
            (_, "follower") => "Follower",
            (_, "candidate") => "候选",
            (_, "learner") => "Learner",
            (_, "stopped") => "已停止",
            _ => "未知",
        }
    }

    /// What has happened to an instance.
    pub(crate) fn event_of(self, event: &str) -> &str {
        match (self, event) {
            (Texts::English, "weight") => "weight changed",
            (Texts::English, "metadata") => "metadata changed",
            (Texts::Chinese, "joined") => "已注册",
            (Texts::Chinese, "left") => "已移除",
            (Texts::Chinese, "healthy") => "恢复健康",
            (Texts::Chinese, "unhealthy") => "变为不健康",
            (Texts::Chinese, "enabled") => "已上线",
            (Texts::Chinese, "disabled") => "已下线",
            (Texts::Chinese, "weight") => "权重已变更",
            (Texts::Chinese, "metadata") => "元数据已变更",
            _ => event,
        }
    }

    /// Why something has happened to an instance.
    pub(crate) fn cause_of<'a>(self, cause: &'a str, event: &str) -> &'a str {
        let (english, chinese) = match (cause, event) {
            ("request", "left") => ("deregistered", "主动注销"),
            ("request", _) => ("registered", "注册"),
            ("edit", _) => ("edited", "人工修改"),
            ("lease", "healthy") => ("beats again", "心跳恢复"),
            ("lease", _) => ("no beats", "没有心跳"),
            ("connection", _) => ("connection ended", "连接断开"),
            ("health_check", _) => ("health check", "健康检查"),
            _ => (cause, cause),
        };
        match self {
            Texts::English => english,
            Texts::Chinese => chinese,
        }
    }

    /// The outcome of an event of access control.
    pub(crate) fn outcome_of(self, outcome: &'static str) -> &'static str {
        match (self, outcome) {
            (Texts::English, "observed") => "would be refused",
            (Texts::English, _) => outcome,
            (Texts::Chinese, "done") => "成功",
            (Texts::Chinese, "refused") => "已拒绝",
            (Texts::Chinese, "observed") => "将被拒绝",
            (Texts::Chinese, _) => "失败",
        }
    }

    /// What a state means, in a sentence.
    pub(crate) fn state_means(self, state: ServiceState) -> &'static str {
        let (english, chinese) = match state {
            ServiceState::Missing => (
                "Applications subscribe to it, but it has no instances.",
                "有订阅者，但没有任何实例。",
            ),
            ServiceState::Down => ("No instance is both healthy and enabled.", "没有既健康又上线的实例。"),
            ServiceState::Protected => (
                "So few instances are healthy that clients see all of them as healthy.",
                "健康实例过少，客户端会把全部实例视为健康。",
            ),
            ServiceState::Degraded => ("Some instances are unhealthy.", "部分实例不健康。"),
            ServiceState::Draining => ("Some instances are disabled.", "部分实例已下线。"),
            ServiceState::Healthy => ("All instances serve.", "所有实例均可用。"),
            ServiceState::Empty => ("It has no instances.", "没有实例。"),
        };
        match self {
            Texts::English => english,
            Texts::Chinese => chinese,
        }
    }

    pub(crate) fn some_unhealthy(self, count: usize) -> String {
        match self {
            Texts::English => format!("{} instances are unhealthy", grouped(count)),
            Texts::Chinese => format!("{} 个实例不健康", grouped(count)),
        }
    }

    pub(crate) fn some_disabled(self, count: usize) -> String {
        match self {
            Texts::English => format!("{} instances are disabled", grouped(count)),
            Texts::Chinese => format!("{} 个实例已下线", grouped(count)),
        }
    }

    pub(crate) fn page_of(self, from: usize, to: usize, total: usize) -> String {
        let (from, to, total) = (grouped(from), grouped(to), grouped(total));
        match self {
            Texts::English => format!("{from}–{to} of {total}"),
            Texts::Chinese => format!("第 {from}–{to} 个，共 {total} 个"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_known_language_of_a_browser_is_chosen() {
        assert_eq!(Texts::accepted("zh-CN,zh;q=0.9,en;q=0.8"), Some(Texts::Chinese));
        assert_eq!(Texts::accepted("de-DE, en-GB;q=0.7"), Some(Texts::English));
        assert_eq!(Texts::accepted("de"), None);
        assert_eq!(Texts::accepted(""), None);
    }
}
