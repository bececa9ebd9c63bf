//! The texts of the comparison by key.

use crate::html::Texts;
use crate::html::texts::{sentences, texts};
use muster_config_files::{Exemption, KeyError, KeyProblem, Side};
use muster_model::ConfigKey;

texts! {
    config_key "Key" "配置项"
    config_keys "Keys" "配置项"
    add_key "add" "新增"
    replace_key "replace" "替换"
    remove_key "remove" "删除"
    key_is_absent "absent" "不存在"
    same_keys "same keys and values" "配置项和值均相同"
    compare_texts "Compare texts" "对比文本"
    swap_sides "Swap sides" "交换方向"
    secret_value_is "Secret: type one, or leave empty to copy" "敏感信息：请输入新值，留空则复制原值"
    tick_a_key "Nothing would change. Tick at least one key." "没有任何变更，请至少勾选一个配置项。"
    has_no_keys "Only properties and mappings in YAML are compared by key." "只有 properties 和 YAML 映射可以按配置项对比。"
    exempt_dubbo "Dubbo's applications write this group themselves, so it is not compared." "该分组由 Dubbo 应用自行写入，因此不参与对比。"
    exempt_encrypted "A client has encrypted this content, so its keys cannot be read." "该内容已由客户端加密，无法读取其中的配置项。"
    rare_line_break "This line break is neither LF nor CRLF." "此处的换行符既不是 LF 也不是 CRLF。"
    too_many_keys "There are too many keys to compare, or they are nested too deeply." "配置项过多或嵌套过深，无法对比。"
}

sentences! {
    keys_title(from: &str, into: &str) "Keys from {from} to {into}" "从 {from} 同步配置项到 {into}"
    keys_are(into: &str) "Only the ticked keys change in {into}. Write values as in the file, with their quotes." "{into} 中只有勾选的配置项会变更。值的写法与文件中一致，包括引号。"
    value_from(namespace: &str) "From {namespace}" "来自 {namespace}"
    value_in(namespace: &str) "Now in {namespace}" "{namespace} 的当前值"
    value_of_key(key: &str) "Value of {key}" "{key} 的值"
    more_keys(count: &str) "Further keys, which stay as they are: {count}. The command muster config clone has no such limit." "另有 {count} 个配置项未显示，将保持不变。命令 muster config clone 没有此限制。"
    keys_lack(namespace: &str, count: usize) "keys that {namespace} lacks: {count}" "{namespace} 缺少 {count} 个配置项"
    keys_differ(count: usize) "keys that differ: {count}" "{count} 个配置项不同"
    equal_keys(count: usize) "Equal keys: {count}" "{count} 个配置项相同"
    gray_is_ignored(namespace: &str, name: &str) "{namespace} has the gray release {name}. Only the main versions are compared." "{namespace} 存在灰度发布 {name}，此处只对比正式版本。"
    problem_in_line(namespace: &str, line: usize, problem: &str) "Line {line} in {namespace}: {problem}" "{namespace} 第 {line} 行：{problem}"
    key_in_anchor(key: &str) "{key} is part of an anchor, an alias or a merge, which other keys can share. Use the editor." "{key} 属于锚点、别名或合并，可能被其他配置项共用。请使用编辑器修改。"
    key_is_inline(key: &str) "{key} is inside braces or behind a question mark. Use the editor." "{key} 位于花括号内或问号之后。请使用编辑器修改。"
    key_has_two_shapes(key: &str) "{key} has a value on one side, and keys below it on the other." "{key} 在一侧是值，在另一侧却包含下级配置项。"
    profile_is_unpaired(profile: &str) "The target needs exactly one document for the profile {profile}." "目标中必须恰好有一个 profile 为 {profile} 的文档。"
    key_overrides(key: &str) "{key} would override the value of a profile, whose document comes first in the target. Use the editor." "{key} 会覆盖目标中位于它之前的 profile 的值。请使用编辑器修改。"
    key_is_misread(key: &str) "An application would not read the secret {key} as it is typed. Use single quotes in YAML, and two backslashes for one in properties." "应用读到的 {key} 将与输入的内容不同。在 YAML 中请使用单引号，在 properties 中请将反斜杠写两次。"
    unreadable_in(namespace: &str) "you may not read it in {namespace}" "无权在 {namespace} 中读取"
    key_is_not_one_value(key: &str) "The new text of {key} is not one value. Check its quotes and its indentation." "{key} 的新内容不是单个值，请检查引号和缩进。"
    key_is_unmasked(key: &str) "The secret {key} would not be masked in the target. Use the editor." "敏感信息 {key} 在目标中将无法隐藏。请使用编辑器修改。"
    key_is_unverified(key: &str) "After the edit, {key} would not have the intended value. Use the editor." "修改后 {key} 的值将与预期不符。请使用编辑器修改。"
}

impl Texts {
    pub(super) fn exemption(self, exemption: Exemption) -> &'static str {
        match exemption {
            Exemption::Dubbo => self.exempt_dubbo(),
            Exemption::Encrypted => self.exempt_encrypted(),
        }
    }

    pub(super) fn key_error(self, error: &KeyError, source: &ConfigKey, target: &ConfigKey) -> String {
        let namespace = match error.side {
            Side::Source => &source.namespace,
            Side::Target => &target.namespace,
        };
        let problem = match &error.problem {
            KeyProblem::Syntax(mistake) => self.mistake_of(mistake),
            KeyProblem::LineBreak => self.rare_line_break().to_owned(),
            KeyProblem::NoKeys => self.has_no_keys().to_owned(),
            KeyProblem::TooLarge => self.too_many_keys().to_owned(),
            KeyProblem::Anchor { key } => self.key_in_anchor(key),
            KeyProblem::Inline { key } => self.key_is_inline(key),
            KeyProblem::Shape { key } => self.key_has_two_shapes(key),
            KeyProblem::Unpaired { profile } => self.profile_is_unpaired(profile),
            KeyProblem::Overrides { key } => self.key_overrides(key),
            // The mistake is in a field of the form, and not in a line of either side.
            KeyProblem::NotOneValue { key } => return self.key_is_not_one_value(key),
            KeyProblem::Misread { key } => return self.key_is_misread(key),
            KeyProblem::Unmasked { key } => self.key_is_unmasked(key),
            KeyProblem::Unverified { key } => self.key_is_unverified(key),
        };
        self.problem_in_line(namespace.as_str(), error.line, &problem)
    }
}
