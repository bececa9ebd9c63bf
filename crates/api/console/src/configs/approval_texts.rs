//! The texts about protections and proposals.

use crate::html::Texts;
use crate::html::texts::{sentences, texts};

texts! {
    protections "Protections" "保护规则"
    is_protected "Protected" "受保护"
    reviewers_role "Reviewers' role" "审批角色"
    lacks_reviewers "Nobody has this role" "没有用户具有此角色"
    exempt_roles "Exempt roles" "豁免角色"
    no_protections "No configuration is protected" "没有受保护的配置"
    how_to_protect "An administrator protects configurations with this command:" "管理员可用以下命令保护配置："
    nacos_passes_protections "Changes at the linked Nacos arrive without approval until the migration is finished." "迁移完成之前，在所连接的 Nacos 上做的变更无需审批即可生效。"

    propose "Propose" "提交审批"
    your_proposal "What you propose" "将要提交审批的变更"
    publish_in_emergency "Publish as an emergency" "紧急发布"
    rule_may_be_proposed "Protected: a smaller share takes effect at once, and so does a larger share of an approved version while the main version is unchanged. Any other change becomes a proposal." "配置受保护：缩小比例，或在正式版本未变时扩大已批准版本的比例，会立即生效。其他调整将提交审批。"

    proposal "Proposal" "变更申请"
    proposals "Proposals" "变更申请"
    proposer "Proposed by" "申请人"
    no_proposals "There is no proposal here" "这里没有变更申请"
    proposal_open "Open" "待审批"
    proposal_draft "Draft" "草稿"
    proposal_outdated "Outdated" "已过期"
    proposal_ended "Ended" "已结束"
    proposal_approved "Approved" "已批准"
    proposal_rejected "Rejected" "已驳回"
    proposal_withdrawn "Withdrawn" "已撤回"
    draft_waits "Nothing is published yet. Anybody who may write these configurations can publish this draft." "尚未发布。对这些配置有写权限的用户都可以发布此草稿。"
    proposes_creation "Creates the configuration." "新建该配置。"
    proposes_main "Changes the main version." "修改正式版本。"
    proposes_deletion "Deletes the configuration, with its gray releases." "删除该配置及其灰度版本。"
    data_key_changes "The encrypted data key changes." "加密的数据密钥有变更。"
    approved_gray_is_free "Once it is approved, any writer can give this content to all clients." "批准后，任何有写权限的用户都可以将此内容发布给全部客户端。"
    proposed_text "The whole proposed text" "申请的完整内容"

    approve "Approve" "批准"
    reject "Reject" "驳回"
    withdraw "Withdraw" "撤回"
    approve_is "This publishes all changes of the proposal at once." "申请中的所有变更将立即一并发布。"
    close_proposal_is "This ends the proposal, and publishes nothing." "申请将结束，不会发布任何内容。"
    rollout_percent "Share of the clients, in percent" "灰度比例（百分比）"
    rollout_percent_is "With a share, the change starts as a gray release. Leave it empty to change the main version." "填写比例则先灰度发布，留空则正式发布。"
    decision_note "Note" "备注"
    is_own_proposal "You cannot approve your own proposal. Send the address of this page to a reviewer." "不能批准自己的申请。请将本页地址发给审批人。"
    approval_needs_write "To approve it, you need the permission to write all its configurations." "批准需要对其中所有配置的写权限。"

    approved_earlier "content of an approved proposal" "内容来自已批准的申请"
    by_emergency "emergency, without approval" "紧急发布，未经审批"
    by_exempt_role "exempt from approval" "豁免审批"
    by_undo "undo, without approval" "撤销变更，无需审批"
    by_site_copy "copied from its home site" "复制自归属站点"
    by_nacos_copy "copied from Nacos, without approval" "复制自 Nacos，未经审批"
}

sentences! {
    will_be_proposed(roles: &str) "Protected: this change becomes a proposal. Clients get it only after another person with the role {roles} has approved it." "配置受保护：此变更将提交审批。经另一位具有 {roles} 角色的用户批准后，客户端才会收到。"
    undecided_proposals(count: usize) "{count} undecided" "{count} 个待处理"
    proposal_waits(roles: &str) "Nothing is published yet. The proposal waits for a reviewer with the role {roles}." "尚未发布，正在等待具有 {roles} 角色的用户审批。"
    outdated_by(name: &str) "{name} has changed since, so nobody can approve this proposal. Propose the change again." "{name} 在申请之后已有变更，此申请无法再批准。请重新提交。"
    lacks_reviewers_role(role: &str) "To approve it, you need the role {role}." "批准需要 {role} 角色。"
    proposes_end_of(name: &str) "Ends the gray release {name}. Its clients get the main version." "停止灰度 {name}，其客户端将使用正式版本。"
    described_gray(clients: &str, name: &str, priority: i32) "{clients} ({name}, priority {priority})" "{clients}（{name}，优先级 {priority}）"
    has_syntax_error(line: usize) "The proposed text has a syntax error in line {line}." "申请的内容在第 {line} 行有语法错误。"
    proposes_mask(line: usize) "Line {line} has the stars of a mask in place of a secret." "第 {line} 行的敏感值被写成了掩码星号。"
    proposes_masked_change(line: usize) "A mask hides a part of the change, first in line {line}. Show the secrets to review it." "部分变更被掩码遮盖，最早在第 {line} 行。请显示敏感值后再审核。"
    proposal_overridden_by(name: &str) "The clients of the gray release {name} do not get this change." "灰度 {name} 的客户端不会收到此变更。"
    proposes_priority(from: i32, to: i32) "The priority changes from {from} to {to}." "优先级由 {from} 变为 {to}。"
    approved_by(who: &str) "approved by {who}" "由 {who} 批准"
    draft_published_by(who: &str) "draft, published by {who}" "草稿，由 {who} 发布"
}
