//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::{sentences, texts};

texts! {
    not_ready "not ready" "未就绪"
    silent "no answer" "无响应"
    encrypted_with "Encrypted with key" "已加密，密钥指纹"
    not_encrypted "The data folder is not encrypted" "数据目录未加密"
    newest_backup "Newest backup:" "最新备份："
    no_backup "No verified backup" "没有已验证的备份"
    backups_fail "Backups fail. The log of the node gives the reason." "备份失败，原因见该节点的日志。"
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
    ephemeral_instances "Ephemeral instances" "临时实例"
    changes_a_minute "Changes per minute" "每分钟变更数"
    push_delay "Average push delay" "平均推送延迟"
    subscriptions_here "Subscriptions on this node" "本节点的订阅"
    subscriptions "Subscriptions" "订阅数"
    data "Data" "数据"
    data_is "Whether the node lists the same ephemeral instances as the node that shows this page" "与当前节点的临时实例列表是否一致"
    equal "equal" "一致"
    compare "Compare lists" "对比列表"
    compare_is "Ephemeral instances that the nodes list differently. Persistent instances differ only by the changes that a node has not applied yet: see its lag." "各节点列表中不一致的临时实例。持久化实例只会因节点尚未应用的变更而不同，请查看落后条目。"
    not_listed "not listed" "未列出"
    other_data "other weight or metadata" "权重或元数据不同"
    travelling "still on its way" "仍在同步"
    digest_is "Equal on all nodes that have the same ephemeral instances" "临时实例一致的节点，摘要相同"
}

sentences! {
    last_seen(ago: &str) "last seen: {ago}" "最近响应：{ago}"
    differs_for(time: &str) "different for {time}" "已 {time}不一致"
    lists_are_equal(nodes: usize) "{nodes} nodes list the same instances" "{nodes} 个节点的实例列表一致"
    this_node(id: u64) "Node {id}, which shows this page" "当前节点 {id}"
    leader_title(id: u64) "Make node {id} the leader?" "将节点 {id} 设为 Leader？"
    remove_node_title(id: u64) "Remove node {id}?" "移除节点 {id}？"
    voters_then(voters: usize, majority: usize) "Then {voters} nodes vote, and persistent changes need {majority} of them." "此后有 {voters} 个节点参与投票，持久化写入需要其中 {majority} 个。"
    most_in_hour(most: &str) "most in the last hour: {most}" "最近一小时最高：{most}"
}
