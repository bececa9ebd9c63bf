//! The texts of the comparison by key.

use crate::html::Texts;
use crate::html::texts::{sentences, texts};
use muster_config_files::{
    Exemption, KeyError, KeyProblem, PossibleSideEffect, ProfileError, Remark, Side, SideEffect,
};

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
    tick_all_keys "Tick all" "全选"
    keys_to_check "New keys to check" "需要确认的新配置项"
    keys_to_check_are "The source's value may be wrong here. Type your own, as in the file, with its quotes." "源端的值可能不适用。可以填入新值，写法与文件中一致，包括引号。"
    longer_lists "Longer lists" "有新增元素的列表"
    longer_lists_are "A tick replaces the whole list, so keep the target's own values in it." "勾选后会替换整个列表，请在其中保留目标端自己的值。"
    missing_keys "New keys" "新配置项"
    missing_keys_are "A tick adds the key." "勾选后新增该配置项。"
    other_spellings "Other spellings" "写法不同"
    other_spellings_are "Placeholders and maps can tell them apart. Rename them in the editor." "占位符和 Map 可能会区分这些写法，可在编辑器中改名。"
    different_values "Different values" "值不同"
    different_values_are "Usually meant. A tick replaces the value. Secrets and addresses need their own tick." "通常符合预期。勾选后替换目标端的值。敏感信息和地址需要逐项勾选。"
    extra_keys "Only in the target" "仅目标端有"
    extra_keys_are "A tick removes the key." "勾选后删除该配置项。"
    is_new_file "new file" "新文件"
    looks_like_secret "Looks like a secret." "疑似敏感信息。"
    looks_like_test_address "Looks like the address of a test system." "疑似测试环境的地址。"
    counts_in_all_profiles "With bootstrap.yml, it also counts outside of its profile." "使用 bootstrap.yml 时，它在其他 profile 中也会生效。"
    chooses_what_loads "Chooses the profiles or files that an application loads." "它决定应用加载哪些 profile 或文件。"
    import_may_be_foreign "Imports a file that may not be meant for the target." "导入的文件可能不适用于目标环境。"
    ticks_are_lost "Some ticked keys are no longer on this page, because the selection or the files have changed. Their ticks and typed values are dropped." "由于筛选条件或文件已变化，部分已勾选的配置项不再显示，其勾选和填写的值已丢弃。"
    value_is_alias "The value comes from an anchor. To change it, type at the key that has the anchor." "该值来自锚点。如需修改，请在定义锚点的配置项处填写。"
    value_has_no_field "This value is inside braces, or spread over several keys. To give it another value, use the editor." "该值位于花括号内，或分散在多个配置项中。如需使用其他值，请使用编辑器。"
    keys_of_all_files "Keys of all files" "所有文件的配置项"
    keys_from_export "Keys from an export" "从导出文件同步配置项"
    the_export "the export" "导出文件"
    export_is "Export the configurations in the other cluster, and choose that zip or an SQL dump here. Only the keys that you tick will change." "请先在另一个集群导出配置，再在此选择该 zip 文件或 SQL 脚本。只有勾选的配置项会变更。"
    only_files "Only Data IDs that contain" "Data ID 包含"
    dumped_namespace "Namespace in the dump" "SQL 脚本中的命名空间"
    choose_dumped "The dump has several namespaces. Choose one, and compare again." "SQL 脚本包含多个命名空间，请选择一个后重新对比。"
    source_profile "Profile of the source" "源端 profile"
    target_profile "Profile of the target" "目标端 profile"
    choose_other_side "Choose another namespace, or two profiles." "请选择另一个命名空间，或填写两个 profile。"
    profiles_are_invalid "Name two different profiles, or none. Use letters, digits, dashes and underscores." "请填写两个不同的 profile，或都留空。只能使用字母、数字、短横线和下划线。"
    tick_a_key "Nothing would change. Tick at least one key." "没有任何变更，请至少勾选一个配置项。"
    has_no_keys "Only properties and mappings in YAML are compared by key." "只有 properties 和 YAML 映射可以按配置项对比。"
    exempt_dubbo "Dubbo's applications write this configuration themselves, so it is not compared." "该配置由 Dubbo 应用自行写入，因此不参与对比。"
    exempt_encrypted "A client has encrypted this content, so its keys cannot be read." "该内容已由客户端加密，无法读取其中的配置项。"
    rare_line_break "This line break is neither LF nor CRLF." "此处的换行符既不是 LF 也不是 CRLF。"
    too_many_keys "There are too many keys to compare, or they are nested too deeply." "配置项过多或嵌套过深，无法对比。"
}

sentences! {
    keys_title(from: &str, into: &str) "Keys from {from} to {into}" "从“{from}”同步配置项到“{into}”"
    place_with_profile(place: &str, profile: &str) "{place} ({profile})" "{place}（{profile}）"
    value_from(namespace: &str) "From {namespace}" "来自“{namespace}”"
    value_in(namespace: &str) "Now in {namespace}" "“{namespace}”的当前值"
    value_of_key(key: &str) "Value of {key}" "{key} 的值"
    more_keys(count: &str) "Further keys, which stay as they are: {count}. Publish these first, or compare fewer files." "另有 {count} 个配置项未显示，将保持不变。请先发布当前的配置项，或减少对比的文件。"
    more_files(count: &str) "Files that were not compared, because there are too many: {count}. Compare fewer at a time." "文件过多，有 {count} 个未对比，请分批对比。"
    about_file(id: &str, sentence: &str) "{id}: {sentence}" "{id}：{sentence}"
    no_file_has(part: &str) "No Data ID contains {part}." "没有包含 {part} 的 Data ID。"
    profile_is(example: &str) "optional: {example} for pay-{example}.yml" "可选，如 pay-{example}.yml 填 {example}"
    profile_is_unused(profile: &str) "No configuration of the source is named after the profile {profile}, as pay-{profile}.yml would be." "源端没有以 profile {profile} 命名的配置（例如 pay-{profile}.yml）。"
    profile_is_not_paired(profile: &str) "The profile {profile} is not paired, so this file is not created. Pair that profile, or compare without profiles." "profile {profile} 未配对，因此不会创建该文件。请配对该 profile，或在不填写 profile 的情况下对比。"
    neighbour_is_unreadable(id: &str) "New keys can change the values of {id}, which you may not read, or whose keys cannot be compared." "新配置项可能改变 {id} 中的值，但无权读取该文件，或无法对比其中的配置项。"
    paired_name_is_too_long(id: &str) "The Data ID {id} would be too long." "Data ID {id} 过长。"
    likely_partner(id: &str, partner: &str) "The target has {partner}, which is probably meant instead of {id}." "目标端已有 {partner}，要修改的可能是它，而不是 {id}。"
    whole_file_is_missing(target: &str) "This file is missing in {target}. It has no keys to tick, so create it with Import or Clone." "“{target}”缺少该文件。它没有可勾选的配置项，请通过导入或克隆创建。"
    if_shared_file_is_loaded(effect: &str) "{effect} This applies if the application loads that shared file." "{effect}前提是应用加载了该共享文件。"
    pair_profiles(from: &str, to: &str) "Pair {from} with {to}" "将 {from} 与 {to} 配对"
    typed_but_unticked(keys: &str) "Your values for these keys are not used, because they are not ticked: {keys}" "以下配置项未勾选，填写的值不会生效：{keys}"
    copied_as_they_are(keys: &str) "These keys to check get the values of the source: {keys}" "以下需要确认的配置项将使用源端的值：{keys}"
    can_override(key: &str) "Can override {key}." "可能覆盖 {key}。"
    fills_placeholder(key: &str) "Changes {key} through a placeholder." "会通过占位符改变 {key}。"
    may_fill_placeholder(key: &str) "May change {key}, whose placeholders are too many or too complex to check." "可能改变 {key}：其占位符过多或过于复杂，无法检查。"
    shares_value(key: &str) "Has the source's value of {key} through an alias." "通过别名使用了源端 {key} 的值。"
    list_is_longer(source: usize, target: usize) "{source} items instead of {target}." "源端有 {source} 个元素，目标端有 {target} 个。"
    is_spelled(target: &str) "The target has {target}." "目标端写作 {target}。"
    lists_are_longer(side: &str, count: usize) "lists that are longer in {side}: {count}" "“{side}”有 {count} 个列表新增了元素"
    test_address_in_line(line: usize) "Line {line} has a new address, which may be that of a test system." "第 {line} 行新增的地址可能属于测试环境。"
    line_breaks_become(name: &str) "Line breaks change to {name}." "换行符变为 {name}。"
    keys_lack(namespace: &str, count: usize) "keys that {namespace} lacks: {count}" "“{namespace}”缺少 {count} 个配置项"
    keys_differ(count: usize) "keys that differ: {count}" "{count} 个配置项不同"
    equal_keys(count: usize) "Equal keys: {count}" "{count} 个配置项相同"
    gray_is_ignored(namespace: &str, name: &str) "{namespace} has the gray release {name}. Only the main versions are compared." "{namespace} 存在灰度发布 {name}，此处只对比正式版本。"
    problem_in_line(namespace: &str, line: usize, problem: &str) "Line {line} in {namespace}: {problem}" "“{namespace}”第 {line} 行：{problem}"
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
    pub(super) fn side_effect(self, effect: &SideEffect) -> String {
        match effect {
            SideEffect::Overrides(key) => self.can_override(key),
            SideEffect::Fills(key) => self.fills_placeholder(key),
            SideEffect::Shares(key) => self.shares_value(key),
            SideEffect::Loads => self.chooses_what_loads().to_owned(),
        }
    }

    pub(super) fn key_remark(self, remark: &Remark) -> String {
        match remark {
            Remark::TestAddress => self.looks_like_test_address().to_owned(),
            Remark::TestProfile => self.counts_in_all_profiles().to_owned(),
            Remark::SharedFile(effect) => self.if_shared_file_is_loaded(&self.side_effect(effect)),
            Remark::PossibleSideEffect(PossibleSideEffect::Import) => self.import_may_be_foreign().to_owned(),
            Remark::PossibleSideEffect(PossibleSideEffect::Placeholder(key)) => self.may_fill_placeholder(key),
            Remark::LongerList {
                source_items,
                target_items,
            } => self.list_is_longer(*source_items, *target_items),
            Remark::Spelling { in_target, .. } => self.is_spelled(in_target),
        }
    }

    pub(super) fn profile_error(self, error: &ProfileError) -> String {
        match error {
            ProfileError::Invalid => self.profiles_are_invalid().to_owned(),
            ProfileError::Unused(profile) => self.profile_is_unused(profile),
            ProfileError::TooLong(id) => self.paired_name_is_too_long(id),
        }
    }

    pub(super) fn exemption(self, exemption: Exemption) -> &'static str {
        match exemption {
            Exemption::Dubbo => self.exempt_dubbo(),
            Exemption::Encrypted => self.exempt_encrypted(),
        }
    }

    pub(super) fn key_error(self, error: &KeyError, [source, target]: &[String; 2]) -> String {
        let side = match error.side {
            Side::Source => source,
            Side::Target => target,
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
        self.problem_in_line(side, error.line, &problem)
    }
}
