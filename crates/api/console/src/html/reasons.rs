//! Why something was refused, or does not work. The server says it in English.

use super::Texts;

/// Parts of the server's sentences, and what they mean in Chinese. The first one that fits counts.
const REASONS: &[(&str, &str)] = &[
    // Configurations
    ("have conflicting changes", "正式版本与灰度版本的变更有冲突，未发布"),
    (
        "what the gray version began with",
        "历史中已没有灰度所基于的版本，无法合并，未发布",
    ),
    ("cipher texts cannot be merged", "正式版本已变更，密文无法合并，未发布"),
    (
        "too many lines to be merged",
        "正式版本已变更，内容行数过多，无法合并，未发布",
    ),
    ("gives no valid content", "正式版本已变更，合并后的内容无效，未发布"),
    ("would replace it by plain text", "该配置已加密，需要确认才能用明文替换"),
    ("the note must be one line", "变更说明只能有一行，且不能过长"),
    // Sites, and the link with Nacos
    (
        "is a copy: its client uses",
        "该实例是副本，请在其客户端所用的 Nacos 或站点中修改",
    ),
    ("change it at its home", "该配置在本站点只读，请在其归属站点修改"),
    ("leads to muster", "该地址指向 muster，而不是 Nacos"),
    ("cannot reach Nacos", "无法连接 Nacos"),
    ("refuses the login of", "Nacos 拒绝登录，请检查密码"),
    ("Nacos does not list", "Nacos 中缺少该实例的副本"),
    ("Nacos still lists a copy", "Nacos 中仍有已下线实例的副本"),
    ("Nacos does not show the change yet", "变更尚未在 Nacos 中生效"),
    (
        "Nacos's history lacks this change",
        "Nacos 的历史记录中没有这次变更，其数据库可能被恢复或清空，需要人工决定",
    ),
    (
        "it has changed at Nacos while the link was down",
        "同步中断期间在 Nacos 侧发生变化，Nacos 可能丢失了数据，需要人工决定",
    ),
    ("both sides have changed it", "两侧同时修改，需要人工决定"),
    ("a backup was restored in muster", "muster 恢复了备份，需要人工决定"),
    (
        "Nacos has one content in the default namespace",
        "Nacos 的默认命名空间与 ID 为 public 的命名空间中内容不同，请在 Nacos 中统一",
    ),
    ("muster refuses", "muster 不接受该内容"),
    // Logins and permissions
    ("unknown user or wrong password", "用户名或密码错误"),
    ("too many failed logins", "登录失败次数过多，请稍后再试"),
    (
        "has no role; an administrator gives it one",
        "该用户还没有角色，请联系管理员",
    ),
    ("the LDAP directory cannot check passwords", "LDAP 目录暂时无法验证密码"),
    ("there is no such identity provider", "没有该身份提供方"),
    (
        "this browser has not begun this login",
        "此次登录不是由本浏览器发起的，或已超时，请重试",
    ),
    (
        "the identity provider does not answer",
        "身份提供方没有正常响应，请查看节点日志",
    ),
    ("the identity provider has refused", "身份提供方拒绝了登录"),
    ("the ID token of the identity provider", "身份提供方的 ID 令牌无效"),
    ("your account has no role", "您的账号没有角色，请联系管理员"),
    ("too many role rules", "适用于您账号的角色规则过多，请联系管理员"),
    ("has no permission", "没有权限"),
    ("sign in first", "请先登录"),
    ("only administrators may do this", "仅管理员可以执行该操作"),
    ("is the last administrator", "这是最后一个管理员"),
    ("a password or secret must have", "密码长度不符合要求"),
    (
        "web pages of this origin",
        "不接受来自该网页地址的请求，请检查浏览器地址栏中的控制台地址",
    ),
    // What was typed
    ("metadata needs key=value", "元数据的每一行应为 key=value"),
    ("metadata is not a JSON object", "元数据不是有效的 JSON 对象"),
    ("metadata has the key", "元数据中有重复的键"),
    ("the protection threshold is from 0 to 1", "保护阈值应在 0 到 1 之间"),
    ("must not contain", "包含不允许的字符"),
    ("should not exceed", "内容过长"),
    ("For input string", "不是有效的数字"),
    ("is required", "缺少必填内容"),
    ("neither true nor false", "应为 true 或 false"),
    ("the configuration has changed", "配置已被其他人修改"),
    ("still has instances", "服务中仍有实例"),
    ("already exists", "名称已存在"),
    (
        "the instances have changed since then",
        "实例已再次变更，或修改时间过久，无法撤销",
    ),
    // Writes
    ("did not find the Leader node", "没有 Leader，无法进行持久化写入"),
    ("outcome unknown", "结果未知，操作可能已生效"),
    ("disk almost full", "磁盘空间即将耗尽"),
    ("this node is full", "节点已达到上限"),
    ("too many instances", "实例过多，请在各服务的页面中修改"),
    ("too many", "请求过多，请稍后再试"),
    // Nodes
    ("the node is starting", "节点正在启动"),
    ("the node is stopping", "节点正在停止"),
    ("its status is", "节点当前状态"),
    ("ephemeral instances are not loaded", "临时实例尚未加载"),
    ("persistent instances are not loaded", "持久化实例尚未加载"),
    ("the clock of this node is", "节点时钟偏差过大"),
    ("times from before the clock", "列表中仍有时钟校正之前的时间"),
    ("belongs to no raft group yet", "尚未加入 Raft 组"),
    ("not a member of the cluster any more", "已不是集群成员"),
    (
        "other members hold different data",
        "与其他成员的数据不一致，正在等待多数成员确认",
    ),
    (
        "had different data and has reloaded",
        "该节点曾与集群数据不一致，已重新加载；留存的数据中可能有丢失的写入",
    ),
    (
        "a cluster of its own",
        "该节点自建了集群，但其他节点仍视其为成员。若该节点本应独立运行，请更正另一集群中的地址；否则请使用该成员原有的数据目录并设置 members 后启动。仅当该目录丢失时才改用新的空目录，并保留现有目录",
    ),
    (
        "a second node with the id of member",
        "最近十分钟内有一个 ID 重复的节点启动并被拒绝，请检查其 id、members 和 data_dir 设置，并让原有成员继续运行",
    ),
    (
        "the id of this node already runs",
        "已有相同 ID 的成员在运行，请让该成员继续运行；检查本节点的 id、members 和 data_dir 设置，并保留其数据目录",
    ),
    (
        "this node cannot use member",
        "无法使用该成员，请检查其所属集群、集群密钥以及 egress.allowed",
    ),
    ("this node is behind", "该节点已落后于多数成员，暂不提供服务"),
    (
        "this node has caught up",
        "该节点已追上，确认稳定后（最多 15 秒）恢复服务",
    ),
    ("the disk is almost full", "磁盘空间即将耗尽"),
    ("more than a second for a sync", "磁盘同步耗时超过 1 秒"),
    ("too little CPU time", "进程获得的 CPU 时间不足"),
    ("only small packets pass", "链路只能通过小数据包，请检查 MTU"),
    ("for packet loss", "许多调用延迟过高，请检查网络丢包"),
    ("a round trip to member", "与该成员之间的往返延迟过高"),
    ("calls to member", "无法调用该成员，请检查其是否运行以及防火墙设置"),
    ("calls from member", "收不到该成员的调用，请检查防火墙设置"),
    ("raft has stopped", "Raft 已停止"),
    ("overriddenServerStatus is", "系统开关已更改节点状态"),
    (
        "raft log is in doubt",
        "Raft 日志末尾可能已丢失，请启动所有节点并查看该节点的日志",
    ),
    ("no raft leader", "没有 Leader，无法进行持久化写入"),
    ("are not applied yet", "有已提交的变更尚未应用"),
    ("does not answer", "没有响应"),
    ("not found", "未找到"),
    // Limits of names and details
    ("there are more than", "数量超过上限"),
    ("has more than", "内容过长"),
    ("must have at most", "名称过长"),
    ("must not be empty", "名称不能为空"),
    ("is empty", "内容为空"),
];

/// The same for imports. Their sentences can contain parts of [`REASONS`].
const IMPORT_REASONS: &[(&str, &str)] = &[
    // Files
    (
        "too many imports, exports",
        "正在进行的导入、导出、查询或比较过多，请稍后再试",
    ),
    ("there is no configuration in it", "文件中没有配置"),
    ("the import is too large", "导入的内容过大，请分批导入或使用命令行"),
    (
        "the zip file cannot be read",
        "无法读取 zip 文件，文件可能已损坏或已加密",
    ),
    ("the list of configurations is invalid", "zip 文件中的配置清单无效"),
    (
        "is neither an SQL dump nor a CSV file",
        "文件既不是 zip，也不是 SQL 脚本或 CSV 文件",
    ),
    ("save the file as UTF-8", "编码无法识别，请将文件保存为 UTF-8"),
    ("starts as UTF-16", "UTF-16 文件不完整或已损坏"),
    ("is compressed with gzip", "文件经过 gzip 压缩，请先解压"),
    (
        "is an archive of pg_dump",
        "文件是 pg_dump 的归档，请先用 pg_restore -f 转换",
    ),
    ("is an Office document", "文件是 Office 文档，请另存为 CSV"),
    ("is in UTF-32", "文件的编码是 UTF-32，请保存为 UTF-8"),
    // Statements
    ("cannot be applied:", "无法执行该 UPDATE 或 DELETE 语句"),
    ("but only inserts are read", "该语句会修改已读取的数据，无法执行"),
    ("is the file cut off?", "文本或注释没有结束，文件可能不完整"),
    ("only inserts with VALUES", "仅支持带 VALUES 的 INSERT 语句"),
    ("dump only one database", "文件包含多个数据库，请只导出一个"),
    (
        "dump it with CREATE TABLE",
        "缺少列名，导出时请包含 CREATE TABLE 或使用 --complete-insert",
    ),
    (" values for ", "值的数量与列的数量不一致"),
    ("is an expression, not a value", "该字段是表达式，而不是值"),
    ("is not valid UTF-8", "该字段不是有效的 UTF-8"),
    ("the file has more than", "文件中的数据过多"),
    (DUMP_WAY_OUT.0, "无法读取该语句"),
    // Entries
    ("the path is not", "路径不是“分组/Data ID”的形式"),
    ("it is not listed in", "配置清单中没有该文件"),
    ("but the zip has no such file", "配置清单中有该项，但 zip 中没有该文件"),
    ("another entry has the same key", "存在同名配置，已改用另一项"),
    ("gray versions are not imported", "灰度版本不会导入，请重新发布"),
    ("must not be . or ..", "分组和 Data ID 不能是 . 或 ..，请改名后发布"),
    ("the content is blank", "内容为空"),
    ("bytes, more than", "内容过大"),
    ("the encrypted data key", "加密数据密钥无效"),
    ("has reached its limit of", "已达到上限"),
];
/// What the error about any statement of a dump ends with.
const DUMP_WAY_OUT: (&str, &str) = (
    "import a new dump of it",
    "。请修改或删除该语句，或先将文件导入数据库，再重新导出",
);

impl Texts {
    /// Translates why something was refused or does not work. The sentence of the server follows, because it names the details.
    pub(crate) fn reason_of(self, reason: &str) -> String {
        let mut all = IMPORT_REASONS.iter().chain(REASONS);
        let known = all.find(|(english, _)| reason.contains(english));
        match known.filter(|_| self == Texts::Chinese) {
            Some((_, chinese)) if reason.ends_with(DUMP_WAY_OUT.0) => {
                let line = reason.split([' ', ':']).nth(1).unwrap_or_default();
                format!("第 {line} 行：{chinese}{}（{reason}）", DUMP_WAY_OUT.1)
            }
            Some((_, chinese)) => format!("{chinese}（{reason}）"),
            None => reason.to_owned(),
        }
    }

    /// Why a health check has failed. `HTTP 500` is the same in both languages.
    pub(crate) fn check_error_of(self, error: &str) -> &str {
        match (self, error) {
            (Texts::Chinese, "connection refused") => "连接被拒绝",
            (Texts::Chinese, "timed out") => "超时",
            (Texts::Chinese, "host unreachable") => "主机不可达",
            (Texts::Chinese, "network unreachable") => "网络不可达",
            (Texts::Chinese, "the host has no address") => "主机名没有对应的地址",
            (Texts::Chinese, "egress.allowed or naming.probe_networks forbids checks of this address") => {
                "egress.allowed 或 naming.probe_networks 不允许检查该地址"
            }
            (Texts::Chinese, "no valid HTTP answer") => "没有有效的 HTTP 响应",
            (Texts::Chinese, "the path or a header of the check is not valid") => "检查的路径或请求头无效",
            _ => error,
        }
    }
}
