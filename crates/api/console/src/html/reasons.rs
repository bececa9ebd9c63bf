//! Translates errors. The English message follows the Chinese text, because it names the details.

use super::Texts;
use muster_admin_model::sentences;
use muster_model::{ErrorKind, ErrorMessage};
use muster_naming::ProbeError;
use std::io;

const DUMP_ADVICE: &str = "请修改或删除该语句，或先将文件导入数据库，再重新导出";

impl Texts {
    pub(crate) fn reason_of(self, message: &ErrorMessage) -> String {
        let meaning = chinese(message.kind);
        match (self, message.dump_line) {
            (Texts::English, _) => message.text.clone(),
            (Texts::Chinese, None) => format!("{meaning}（{message}）"),
            (Texts::Chinese, Some(line)) => format!("第 {line} 行：{meaning}。{DUMP_ADVICE}（{message}）"),
        }
    }

    /// Translates a sentence from the status of a member, a site or the link.
    pub(crate) fn status_of(self, sentence: &str) -> String {
        match sentences::kind_of(sentence) {
            Some(kind) => self.reason_of(&kind.with(sentence)),
            None => sentence.to_owned(),
        }
    }

    /// Why a health check has failed.
    pub(crate) fn check_error_of(self, error: &str) -> &str {
        match self {
            Texts::English => error,
            Texts::Chinese => ProbeError::parse(error).and_then(chinese_of_probe).unwrap_or(error),
        }
    }
}

fn chinese_of_probe(error: ProbeError) -> Option<&'static str> {
    Some(match error {
        ProbeError::Connection(io::ErrorKind::ConnectionRefused) => "连接被拒绝",
        ProbeError::Connection(io::ErrorKind::TimedOut) => "超时",
        ProbeError::Connection(io::ErrorKind::HostUnreachable) => "主机不可达",
        ProbeError::Connection(io::ErrorKind::NetworkUnreachable) => "网络不可达",
        ProbeError::NoAddress => "主机名没有对应的地址",
        ProbeError::Forbidden => "naming.probe_networks 不允许检查该地址",
        ProbeError::Egress => "egress.allowed 未列出该主机",
        ProbeError::NoAnswer => "没有有效的 HTTP 响应",
        ProbeError::InvalidRequest => "检查的路径或请求头无效",
        // Rare errors of the operating system stay in English, and so does `HTTP 500`.
        ProbeError::Connection(_) | ProbeError::Status(_) => return None,
    })
}

#[allow(clippy::too_many_lines, reason = "a table with a row for each kind")]
fn chinese(kind: ErrorKind) -> &'static str {
    match kind {
        // Any request
        ErrorKind::Invalid => "请求的内容无效",
        ErrorKind::Required => "缺少必填内容",
        ErrorKind::Empty => "内容为空",
        ErrorKind::TooLong => "内容过长",
        ErrorKind::TooLarge => "内容过大",
        ErrorKind::TooManyValues => "数量超过上限",
        ErrorKind::IllegalCharacter => "包含不允许的字符",
        ErrorKind::NotANumber => "不是有效的数字",
        ErrorKind::NotABoolean => "应为 true 或 false",
        ErrorKind::NameEmpty => "名称不能为空",
        ErrorKind::NameTooLong => "名称过长",
        ErrorKind::NotFound => "未找到",
        ErrorKind::AlreadyExists => "名称已存在",
        ErrorKind::Conflict => "当前状态下无法执行该操作",
        ErrorKind::NotOffered => "不支持该操作",
        ErrorKind::Busy => "请求过多，请稍后再试",
        ErrorKind::TransfersBusy => "正在进行的导入、导出、查询或比较过多，请稍后再试",
        ErrorKind::NoRequestMemory => "节点没有足够的内存处理较大的请求",
        ErrorKind::LimitReached => "已达到上限",
        ErrorKind::NodeFull => "节点已达到上限",
        ErrorKind::NotReady => "节点当前状态",
        ErrorKind::NoLeader => "没有 Leader，无法进行持久化写入",
        ErrorKind::OutcomeUnknown => "结果未知，操作可能已生效",
        ErrorKind::DiskFull => "磁盘空间即将耗尽",
        ErrorKind::UpgradeNeeded => "需要先升级所有成员",
        ErrorKind::Internal => "操作失败",
        // Logins and permissions
        ErrorKind::LoginRequired => "请先登录",
        ErrorKind::WrongPassword => "用户名或密码错误",
        ErrorKind::TokenInvalid => "令牌无效或已被吊销，请重新登录",
        ErrorKind::TokenExpired => "令牌已过期，请重新登录",
        ErrorKind::ExternalTokenRefused => "外部签发的令牌无效",
        ErrorKind::TooManyLogins => "登录失败次数过多，请稍后再试",
        ErrorKind::NoRole => "该用户还没有角色，请联系管理员",
        ErrorKind::LdapUnavailable => "LDAP 目录暂时无法验证密码",
        ErrorKind::NoPermission => "没有权限",
        ErrorKind::AdminOnly => "仅管理员可以执行该操作",
        ErrorKind::LastAdmin => "这是最后一个管理员",
        ErrorKind::PasswordLength => "密码长度不符合要求",
        ErrorKind::ForeignOrigin => "不接受来自该网页地址的请求，请检查浏览器地址栏中的控制台地址",
        // Services
        ErrorKind::ServiceNotEmpty => "服务中仍有实例",
        ErrorKind::InstanceIsCopy => "该实例是副本，请在其客户端所用的 Nacos 或站点中修改",
        ErrorKind::TooManyInstances => "实例过多，请在各服务的页面中修改",
        ErrorKind::NotSafeToStop => "实例已下线，但还不能安全停止",
        ErrorKind::InvalidHealthCheck => "健康检查的设置无效，或包含不允许的字符",
        ErrorKind::InvalidSwitch => "开关不存在，或其值无效；布尔值应为 true 或 false",
        // Configurations
        ErrorKind::ConfigChanged => "配置已被其他人修改",
        ErrorKind::ConfigReadOnly => "该配置在本站点只读，请在其归属站点修改",
        ErrorKind::ConfigEncrypted => "该配置已加密，需要确认才能用明文替换",
        ErrorKind::HistoryExceeded => "被替换的内容过大，历史记录无法全部保留",
        ErrorKind::SyntaxError => "配置内容有语法错误，或可能属于另一个配置，需要确认才能发布",
        ErrorKind::PastedMask => "配置内容中的敏感信息是掩码，需要确认才能发布",
        ErrorKind::ReachesNobody => "灰度发布仍在进行：没有客户端会收到该内容，或该内容仍在试用中",
        ErrorKind::OverrulesOthers => "该操作会撤销他人的决定，需要确认才能发布",
        ErrorKind::OtherNamespace => "导入会覆盖其他命名空间中的配置",
        ErrorKind::EntriesUnreadable => "部分配置无法读取，需要确认才能导入其余配置",
        ErrorKind::VersionNeeded => "最近一次变更本身就是回退，或者没有改变内容，请指定要回滚到的版本",
        ErrorKind::InvalidNote => "变更说明只能有一行，且不能过长",
        ErrorKind::InvalidDataKey => "加密数据密钥无效",
        ErrorKind::DotsAsName => "分组和 Data ID 不能是 . 或 ..，请改名后发布",
        ErrorKind::MergeConflict => "正式版本与灰度版本的变更有冲突，未发布",
        ErrorKind::MergeBaseUnknown => "历史中已没有灰度所基于的版本，无法合并，未发布",
        ErrorKind::MergeEncrypted => "正式版本已变更，密文无法合并，未发布",
        ErrorKind::MergeTooLong => "正式版本已变更，内容行数过多，无法合并，未发布",
        ErrorKind::MergeInvalid => "正式版本已变更，合并后的内容无效，未发布",
        // Protections and proposals
        ErrorKind::ConfigProtected => "该配置受保护，变更需要审批",
        ErrorKind::ProtectionNeedsAdmin => "只有管理员可以修改保护规则或进行紧急变更",
        ErrorKind::ProtectionNeedsLogins => "保护配置需要将访问控制设为 enforced 模式",
        ErrorKind::ProtectionRoleUnused => "还没有人拥有该角色",
        ErrorKind::EmergencyWithoutNote => "紧急变更必须填写说明",
        ErrorKind::OwnProposal => "不能批准自己的变更申请",
        ErrorKind::ProposalWithoutAuthor => "该申请是在未登录时提交的，请重新提交",
        ErrorKind::NotReviewer => "你没有审批所需的角色",
        ErrorKind::NotAuthor => "只有申请人可以撤回",
        ErrorKind::ProposalOutdated => "配置在申请之后已被修改，请重新提交",
        ErrorKind::ProposalEnded => "该申请已被批准、驳回或撤回",
        ErrorKind::ProposalNotForRollout => "该申请不能按比例灰度发布",
        // The link with Nacos
        ErrorKind::NacosAbsent | ErrorKind::NacosUnreachable => "无法连接 Nacos",
        ErrorKind::NacosIsMuster => "该地址指向 muster，而不是 Nacos",
        ErrorKind::NacosDenied => "Nacos 拒绝登录，请检查密码",
        ErrorKind::NacosRefused => "Nacos 拒绝了请求",
        ErrorKind::NacosBehind => "变更尚未在 Nacos 中生效",
        ErrorKind::Undecided => "两侧的内容不同，需要人工决定",
        // Forms of the console
        ErrorKind::ProviderUnknown => "没有该身份提供方",
        ErrorKind::ProviderLoginNotBegun => "此次登录不是由本浏览器发起的，或已超时，请重试",
        ErrorKind::ProviderUnavailable => "身份提供方没有正常响应，请查看节点日志",
        ErrorKind::ProviderRefused => "身份提供方拒绝了登录",
        ErrorKind::ProviderTokenRefused => "身份提供方的 ID 令牌无效",
        ErrorKind::ProviderGivesNoRole => "您的账号没有角色，请联系管理员",
        ErrorKind::TooManyRoleRules => "适用于您账号的角色规则过多，请联系管理员",
        ErrorKind::MetadataNotPairs => "元数据的每一行应为 key=value",
        ErrorKind::MetadataNotJson => "元数据不是有效的 JSON 对象",
        ErrorKind::MetadataKeyTwice => "元数据中有重复的键",
        ErrorKind::InvalidThreshold => "保护阈值应在 0 到 1 之间",
        ErrorKind::UndoOutdated => "实例已再次变更，或修改时间过久，无法撤销",
        // Imported files
        ErrorKind::FileUnreadable => "无法读取该文件",
        ErrorKind::ImportEmpty => "文件中没有配置",
        ErrorKind::ImportTooLarge => "导入的内容过大，请分批导入或使用命令行",
        ErrorKind::ZipDamaged => "无法读取 zip 文件，文件可能已损坏或已加密",
        ErrorKind::ZipListInvalid => "zip 文件中的配置清单无效",
        ErrorKind::UnknownFileFormat => "文件既不是 zip，也不是 SQL 脚本或 CSV 文件",
        ErrorKind::UnknownEncoding => "编码不符。请将文件保存为 UTF-8，或填写文件的编码，例如 GBK",
        ErrorKind::DamagedUtf16 => "UTF-16 文件不完整或已损坏",
        ErrorKind::FileIsGzip => "文件经过 gzip 压缩，请先解压",
        ErrorKind::FileIsPgArchive => "文件是 pg_dump 的归档，请先用 pg_restore -f 转换",
        ErrorKind::FileIsOfficeDocument => "文件是 Office 文档，请另存为 CSV",
        ErrorKind::FileIsUtf32 => "文件的编码是 UTF-32，请保存为 UTF-8",
        ErrorKind::StatementUnreadable => "无法读取该语句",
        ErrorKind::StatementNotApplied => "无法执行该 UPDATE 或 DELETE 语句",
        ErrorKind::StatementChangesRows => "该语句会修改已读取的数据，无法执行",
        ErrorKind::DumpCutOff => "文本或注释没有结束，文件可能不完整",
        ErrorKind::InsertWithoutValues => "仅支持带 VALUES 的 INSERT 语句",
        ErrorKind::SecondDatabase => "文件包含多个数据库，请只导出一个",
        ErrorKind::ColumnsUnknown => "缺少列名，导出时请包含 CREATE TABLE 或使用 --complete-insert",
        ErrorKind::WrongValueCount => "值的数量与列的数量不一致",
        ErrorKind::ValueIsExpression => "该字段是表达式，而不是值",
        ErrorKind::ValueIsBinary => "该字段不是有效的 UTF-8",
        ErrorKind::DumpTooLarge => "文件中的数据过多",
        ErrorKind::EntryPathInvalid => "路径不是“分组/Data ID”的形式",
        ErrorKind::EntryNotListed => "配置清单中没有该文件",
        ErrorKind::EntryMissing => "配置清单中有该项，但 zip 中没有该文件",
        ErrorKind::EntryGarbled => "内容丢失了字符，且与该行的 MD5 不符；请使用 utf8mb4 字符集重新导出",
        ErrorKind::EntryTwice => "存在同名配置，已改用另一项",
        ErrorKind::GrayNotImported => "灰度版本不会导入，请重新发布",
        // The status of the link
        ErrorKind::CopyMissingAtNacos => "Nacos 中缺少该实例的副本",
        ErrorKind::CopyLeftAtNacos => "Nacos 中仍有已下线实例的副本",
        ErrorKind::NotInNacosHistory => "Nacos 的历史记录中没有这次变更，其数据库可能被恢复或清空，需要人工决定",
        ErrorKind::ChangedWhileUnlinked => "同步中断期间在 Nacos 侧发生变化，Nacos 可能丢失了数据，需要人工决定",
        ErrorKind::ChangedOnBothSides => "两侧同时修改，需要人工决定",
        ErrorKind::BackupRestored => "muster 恢复了备份，需要人工决定",
        ErrorKind::DefaultNamespacesDiffer => {
            "Nacos 的默认命名空间与 ID 为 public 的命名空间中内容不同，请在 Nacos 中统一"
        }
        ErrorKind::NacosCacheStale => "Nacos 下发的内容与其数据库不一致，请在 Nacos 重新发布正确的内容",
        ErrorKind::BetaLeftAtNacos => "该 Beta 发布已在 muster 结束或变更，但 Nacos 仍在下发，请在 Nacos 停止 Beta",
        ErrorKind::CopyRefused => "muster 不接受该内容",
        // The status of a node
        ErrorKind::Starting => "节点正在启动",
        ErrorKind::Stopping => "节点正在停止",
        ErrorKind::EphemeralNotLoaded => "临时实例尚未加载",
        ErrorKind::PersistentNotLoaded => "持久化实例尚未加载",
        ErrorKind::ClockWrong => "节点时钟偏差过大",
        ErrorKind::TimesWrong => "列表中仍有时钟校正之前的时间",
        ErrorKind::NoRaftGroup => "尚未加入 Raft 组",
        ErrorKind::MemberRemoved => "已不是集群成员",
        ErrorKind::DataDisputed => "与其他成员的数据不一致，正在等待多数成员确认",
        ErrorKind::DataReloaded => "该节点曾与集群数据不一致，已重新加载；留存的数据中可能有丢失的写入",
        ErrorKind::SecondCluster => {
            "该节点自建了集群，但其他节点仍视其为成员。若该节点本应独立运行，请更正另一集群中的地址；否则请使用该成员原有的数据目录并设置 members 后启动。仅当该目录丢失时才改用新的空目录，并保留现有目录"
        }
        ErrorKind::DuplicateRefused => {
            "最近十分钟内有一个 ID 重复的节点启动并被拒绝，请检查其 id、members 和 data_dir 设置，并让原有成员继续运行"
        }
        ErrorKind::DuplicateMember => {
            "已有相同 ID 的成员在运行，请让该成员继续运行；检查本节点的 id、members 和 data_dir 设置，并保留其数据目录"
        }
        ErrorKind::MemberUnusable => "无法使用该成员，请检查其所属集群、集群密钥以及 egress.allowed",
        ErrorKind::Behind => "该节点已落后于多数成员，暂不提供服务",
        ErrorKind::CaughtUp => "该节点已追上，确认稳定后（最多 15 秒）恢复服务",
        ErrorKind::SlowDisk => "磁盘同步耗时超过 400 毫秒",
        ErrorKind::CpuStarved => "进程获得的 CPU 时间不足",
        ErrorKind::SmallPacketsOnly => "链路只能通过小数据包，请检查 MTU",
        ErrorKind::PacketLoss => "许多调用延迟过高，请检查网络丢包",
        ErrorKind::LongRoundTrip => "与该成员之间的往返延迟过高",
        ErrorKind::CallsFail => "无法调用该成员，请检查其是否运行以及防火墙设置",
        ErrorKind::CallsDoNotArrive => "收不到该成员的调用，请检查防火墙设置",
        ErrorKind::RaftStopped => "Raft 已停止",
        ErrorKind::StatusOverridden => "系统开关已更改节点状态",
        ErrorKind::LogInDoubt => "Raft 日志末尾可能已丢失，请启动所有节点并查看该节点的日志",
        ErrorKind::WritesNotApplied => "有已提交的变更尚未应用",
        ErrorKind::NoAnswer => "没有响应",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_config_files::{Limits, read};
    use muster_model::HasKind;

    #[test]
    fn a_reworded_error_keeps_its_translation() {
        let message = ErrorKind::ConfigChanged.with("not found");
        assert_eq!(Texts::Chinese.reason_of(&message), "配置已被其他人修改（not found）");
        assert_eq!(Texts::English.reason_of(&message), "not found");
    }

    #[test]
    fn the_error_of_an_imported_file_is_translated_with_its_line() {
        for (file, start) in [
            (&b"\x1f\x8b"[..], "文件经过 gzip 压缩"),
            (b"\nINSERT INTO config_info SELECT 1;", "第 2 行：仅支持带 VALUES"),
            (b"INSERT INTO config_info VALUES (1);", "第 1 行：缺少列名"),
        ] {
            let error = read(file, Limits::UPLOAD).unwrap_err();
            let shown = Texts::Chinese.reason_of(&error.to_message());
            assert!(shown.starts_with(start), "{shown}");
        }
    }
}
