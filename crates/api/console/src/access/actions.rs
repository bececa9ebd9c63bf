//! Translates the events of the audit.

use crate::html::Texts;
use muster_auth::Outcome;
use muster_model::AuditAction;

impl Texts {
    /// The name of a permission, such as `naming:write`, is the same in both languages.
    pub(crate) fn action_of(self, name: &str) -> &str {
        match (self, AuditAction::parse(name)) {
            (Texts::Chinese, Some(action)) => chinese(action),
            _ => name,
        }
    }

    pub(super) fn outcome_of(self, outcome: Outcome) -> &'static str {
        match (self, outcome) {
            (Texts::English, Outcome::Observed) => "would be refused",
            (Texts::English, _) => outcome.as_str(),
            (Texts::Chinese, Outcome::Done) => "成功",
            (Texts::Chinese, Outcome::Refused) => "已拒绝",
            (Texts::Chinese, Outcome::Observed) => "将被拒绝",
            (Texts::Chinese, Outcome::Failed) => "失败",
        }
    }
}

fn chinese(action: AuditAction) -> &'static str {
    match action {
        AuditAction::LogIn => "登录",
        AuditAction::LogOut => "退出登录",
        AuditAction::EndLogins => "终止登录",
        AuditAction::CreateFirstAdministrator => "创建首个管理员",
        AuditAction::RecoverAdministrator => "恢复管理员",
        AuditAction::ManageAccounts => "管理账号",
        AuditAction::ListUsers => "查看用户",
        AuditAction::CreateUser => "创建用户",
        AuditAction::ImportUsers => "导入用户",
        AuditAction::DeleteUser => "删除用户",
        AuditAction::SetPassword => "设置密码",
        AuditAction::AddRole => "添加角色",
        AuditAction::RemoveRole => "移除角色",
        AuditAction::ChangeRoles => "修改角色",
        AuditAction::ListPermissions => "查看权限",
        AuditAction::AddPermission => "添加权限",
        AuditAction::RemovePermission => "移除权限",
        AuditAction::ChangePermissions => "修改权限",
        AuditAction::ListEvents => "查看事件",
        AuditAction::ListClients => "查看客户端",
        AuditAction::CreateClient => "创建客户端",
        AuditAction::ChangeClient => "修改客户端",
        AuditAction::ChangeClientAndSecret => "修改客户端及其密钥",
        AuditAction::DeleteClient => "删除客户端",
        AuditAction::AllowClient => "授权客户端",
        AuditAction::AddSecret => "添加客户端密钥",
        AuditAction::ReplaceSecret => "替换客户端密钥",
        AuditAction::ListAuthorizations => "查看授权",
        AuditAction::RevokeToken => "吊销令牌",
        AuditAction::UseCopiedToken => "使用被复制的令牌",
        AuditAction::RotateKey => "轮换签名密钥",
        AuditAction::ReplaceKey => "替换签名密钥",
        AuditAction::RegisterInstance => "注册实例",
        AuditAction::DeregisterInstance => "注销实例",
        AuditAction::ChangeInstance => "修改实例",
        AuditAction::CreateService => "创建服务",
        AuditAction::ChangeService => "修改服务",
        AuditAction::DeleteService => "删除服务",
        AuditAction::ChangeHealthCheck => "修改健康检查",
        AuditAction::CreateNamespace => "创建命名空间",
        AuditAction::ChangeNamespace => "修改命名空间",
        AuditAction::DeleteNamespace => "删除命名空间",
        AuditAction::PublishConfiguration => "发布配置",
        AuditAction::RemoveConfiguration => "删除配置",
        AuditAction::ImportConfiguration => "导入配置",
        AuditAction::RollBackConfiguration => "回滚配置",
        AuditAction::PublishGrayConfiguration => "发布灰度版本",
        AuditAction::ChangeGrayRule => "修改灰度规则",
        AuditAction::PromoteGrayConfiguration => "灰度转为正式版本",
        AuditAction::EndGrayConfiguration => "停止灰度",
        AuditAction::ProtectConfigurations => "保护配置",
        AuditAction::UnprotectConfigurations => "取消配置保护",
        AuditAction::ProposeChange => "提交变更申请",
        AuditAction::ApproveProposal => "批准变更申请",
        AuditAction::RejectProposal => "驳回变更申请",
        AuditAction::WithdrawProposal => "撤回变更申请",
        AuditAction::SetSwitch => "设置开关",
        AuditAction::SetLogLevel => "设置日志级别",
        AuditAction::FinishUpgrade => "完成升级",
        AuditAction::AddMember => "添加成员",
        AuditAction::RemoveMember => "移除成员",
        AuditAction::TransferLeader => "转移 Leader",
        AuditAction::GiveUpWrites => "放弃缺失的写入",
        AuditAction::BalanceConnections => "均衡连接",
        AuditAction::KeepConnections => "限定连接数",
        AuditAction::MoveConnection => "迁移连接",
        AuditAction::SaveSnapshot => "保存快照",
        AuditAction::RestoreSnapshot => "恢复快照",
        AuditAction::DismissRestore => "忽略未完成的恢复",
        AuditAction::PlanMigration => "规划迁移",
        AuditAction::StartMigration => "开始迁移",
        AuditAction::ChangeLoginOfMigration => "修改迁移所用的账号",
        AuditAction::ShowDifference => "查看差异",
        AuditAction::ResolveDifferences => "处理差异",
        AuditAction::ResolveAccounts => "处理账号的差异",
        AuditAction::MoveClients => "迁移客户端",
        AuditAction::FinishMigration => "完成迁移",
        AuditAction::AddSite => "添加站点",
        AuditAction::RemoveSite => "移除站点",
        AuditAction::FollowSite => "跟随站点",
        AuditAction::UnfollowSite => "取消跟随站点",
        AuditAction::ForgetReader => "移除读取方",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_action_is_translated_and_a_permission_is_not() {
        assert_eq!(Texts::Chinese.action_of("create user"), "创建用户");
        assert_eq!(Texts::English.action_of("create user"), "create user");
        assert_eq!(Texts::Chinese.action_of("naming:write"), "naming:write");
    }
}
