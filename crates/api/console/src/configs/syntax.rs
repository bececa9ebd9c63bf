//! The messages of the syntax check in Chinese.

use crate::html::Texts;

/// Parts of the messages, and what the whole message means. The first one that fits counts.
#[rustfmt::skip]
const MISTAKES: &[(&str, &str)] = &[
    // Several formats
    ("byte order mark", "文本不能以 BOM 开头"),
    ("nested too deeply", "嵌套层级过深"),
    ("unknown escape", "无法识别的转义；反斜杠请写成 \\\\"),
    ("four hexadecimal digits", "\\u 后面需要四位十六进制数字；反斜杠请写成 \\\\"),
    ("control character", "不允许使用控制字符；字符串中的换行和制表符需要转义"),
    ("this key occurs twice", "该键重复出现"),
    // YAML
    ("a tab is not allowed", "此处不能使用制表符（Tab），请改用空格"),
    ("expected a colon and a space", "该键后面缺少冒号和空格"),
    ("does not fit here", "此处的内容不符合结构，请检查缩进和引号"),
    ("a colon is not allowed", "此处不能出现冒号，请检查缩进，或给值加上引号"),
    ("a list cannot start", "列表不能从此处开始，请给值加上引号"),
    ("quote is not closed", "该引号没有闭合"),
    ("a text after | or >", "| 或 > 之后的文本须从下一行开始；其他值请加上引号"),
    ("invalid anchor or alias", "锚点或别名无效；以 & 或 * 开头的值需要加引号"),
    ("no anchor with this name", "前面没有已结束的同名锚点；以 * 开头的值需要加引号"),
    ("unknown tag", "标签未知，或值与标签不符；以 ! 开头的值需要加引号"),
    ("invalid directive", "指令无效；以 % 开头的键需要加引号"),
    ("or the closing bracket", "缺少逗号或右括号；含有 []{}?, 的值需要加引号"),
    ("<< needs a mapping", "<< 的值须为映射或映射的列表"),
    ("starts with this character", "以该字符开头的值需要加引号"),
    ("this value needs quotes", "该值需要加引号"),
    ("inside a list, Spring", "在列表中，404、on、null 这类键需要加引号，否则 Spring 无法加载"),
    ("expected a value", "此处缺少值"),
    // XML
    ("an element is not closed", "有元素没有闭合"),
    ("no root element", "缺少根元素"),
    ("invalid declaration", "<? 与 ?> 之间的声明无效"),
    ("invalid document type", "DOCTYPE 声明无效"),
    ("a comment must end", "注释须以 --> 结束，且中间不能含有 --"),
    ("invalid tag", "标签无效；< 请写成 &lt;"),
    ("expected the end of the tag", "此处应为标签的结尾，或不含 < 的属性 name=\"value\""),
    ("CDATA section", "该文本含有无效的字符或 CDATA 段"),
    ("only one root element", "此处不应有内容；根元素只能有一个，XML 声明须位于最开头"),
    ("attribute occurs twice", "该属性重复出现"),
    ("no xmlns declares", "该前缀没有用 xmlns 声明"),
    ("end tag does not match", "结束标签与开始标签不匹配"),
    ("unknown entity", "无法识别的实体；& 请写成 &amp;"),
    // TOML
    ("must end in its line", "内联表须在同一行结束"),
    ("must not end with a comma", "内联表不能以逗号结尾"),
    ("this number is too large", "数字过大，或时间缺少秒"),
    ("so many tables", "表、数组或值过多，无法检查"),
    ("duplicate key", "该键重复出现"),
    ("cannot extend value", "该键已有值，不能再作为表使用"),
    ("must be quoted", "此处应为值；字符串需要加引号"),
    ("missing escaped value", "无法识别的转义；反斜杠请写成 \\\\"),
    ("key with no value", "该键后面缺少 = 和值"),
    ("missing value", "此处缺少值"),
    ("missing comma", "缺少逗号"),
    ("extra comma", "逗号多余"),
    ("unclosed", "括号没有闭合"),
    ("missing opening quote", "缺少左引号"),
    ("basic string", "字符串没有闭合，或含有无效字符"),
    ("literal string", "字符串没有闭合，或含有无效字符"),
    ("unquoted key", "键为空，或需要加引号"),
    ("unexpected key or value", "此处应换行"),
    ("leading zero", "数字不能以 0 开头"),
    ("invalid float", "数字无效；字符串需要加引号"),
    // JSON
    ("EOF while parsing", "内容不完整，缺少值、引号或右括号"),
    ("expected `:`", "缺少冒号"),
    ("expected `,` or", "缺少逗号或右括号"),
    ("expected value", "此处应为值；字符串需要加双引号，最后一项之后不能有逗号"),
    ("expected ident", "此处应为值；字符串需要加双引号"),
    ("key must be a string", "此处应为带双引号的键；最后一项之后不能有逗号"),
    ("trailing comma", "最后一项之后不能有逗号"),
    ("trailing characters", "结尾有多余的内容"),
    ("escape", "无法识别的转义；反斜杠请写成 \\\\"),
    ("number", "数字无效"),
];

impl Texts {
    /// Translates the message of a syntax error. A rare one of a library follows in English.
    pub(super) fn mistake_of(self, message: &str) -> String {
        match (self, MISTAKES.iter().find(|(english, _)| message.contains(english))) {
            (Texts::English, _) => message.to_owned(),
            (Texts::Chinese, Some((_, chinese))) => (*chinese).to_owned(),
            (Texts::Chinese, None) => format!("此处的写法无效（{message}）"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_config_files::check_syntax;

    #[test]
    fn a_mistake_in_each_format_is_explained_in_the_language_of_the_console() {
        for (format, content, chinese) in [
            ("yaml", "a: 1\n\t\n", "此处不能使用制表符"),
            ("yaml", "a: !b", "标签未知"),
            ("properties", "a=\\user", "\\u 后面"),
            ("json", "{\"a\" 1}", "缺少冒号"),
            ("xml", "<a></b>", "结束标签"),
            ("toml", "[a]\n[a]", "该键重复出现"),
        ] {
            let message = check_syntax(format, content).unwrap_err().message;
            assert!(Texts::Chinese.mistake_of(&message).starts_with(chinese), "{message}");
            assert_eq!(Texts::English.mistake_of(&message), message);
        }
    }
}
