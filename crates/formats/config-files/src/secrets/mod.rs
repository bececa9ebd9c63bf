//! Hides passwords and other secrets in a content of any format.
//!
//! A secret is recognized by the name in front of it, as the password in an address, or as a private key in PEM. In doubt, too much is hidden.

mod addresses;
mod names;

use names::{is_feature, is_in_name, is_secret, is_setting};
use std::ops::Range;

pub(crate) const MASK: &str = "******";

/// The entries below the name of a secret: lines that are indented more, and lists with the same indentation.
///
/// Their names stay visible, and so do the values of known settings.
#[derive(Clone, Copy)]
struct Block {
    indent: usize,
    is_feature: bool,
}

/// Where the value of a secret goes on in the next lines.
#[derive(Clone, Copy)]
enum Open {
    /// In lines that are indented more than this.
    Text(usize),
    /// In the next line, after a backslash.
    NextLine,
    /// Up to the line that contains this.
    Until(&'static str),
}

/// Returns the content with each secret replaced by stars. The number of lines stays the same.
pub fn mask(content: &str) -> String {
    let (mut masker, mut masked) = (Masker::default(), String::with_capacity(content.len()));
    for line in content.split_inclusive('\n') {
        let text = line.trim_end_matches(['\r', '\n']);
        let mut secrets = addresses::passwords(text);
        secrets.extend(masker.secrets(text));
        secrets.retain(|secret| !secret.is_empty());
        secrets.sort_unstable_by_key(|secret| secret.start);
        let mut end = None;
        for secret in secrets {
            if end.is_none_or(|end| end < secret.start) {
                masked.extend([&line[end.unwrap_or(0)..secret.start], MASK]);
            }
            end = end.max(Some(secret.end));
        }
        masked.push_str(&line[end.unwrap_or(0)..]);
    }
    masked
}

#[derive(Default)]
struct Masker {
    /// The innermost is the last.
    blocks: Vec<Block>,
    open: Option<Open>,
    /// Set by `name="password"`. The next `value` is the secret.
    is_announced: bool,
    /// The rest of the line is a comment that is shown. A second one in it is hidden, because judging each would be quadratic.
    in_prose: bool,
}

impl Masker {
    /// Returns the places of the secrets in the next line, except those in addresses.
    fn secrets(&mut self, line: &str) -> Vec<Range<usize>> {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        let shown = match self.open {
            _ if text.is_empty() => return Vec::new(),
            Some(Open::Text(outer)) if indent > outer => Some(0),
            Some(Open::NextLine) => {
                self.open = self.open.filter(|_| text.ends_with('\\'));
                Some(0)
            }
            Some(Open::Until(end)) => {
                self.open = self.open.filter(|_| !text.contains(end));
                Some(0)
            }
            _ => {
                self.open = None;
                match text.strip_prefix('#') {
                    Some(comment) => self.shown_of_comment(indent, comment).map(|length| length + 1),
                    None => self.shown_of_entry(indent, text),
                }
            }
        };
        match shown {
            Some(length) => std::iter::once(indent + length..line.len()).collect(),
            None => self.scan(line),
        }
    }

    /// Returns how many bytes of a line in a block can be shown, or `None` if the block hides nothing of it.
    fn shown_of_entry(&mut self, indent: usize, text: &str) -> Option<usize> {
        let is_outside = |block: &mut Block| indent < block.indent || indent == block.indent && !text.starts_with("- ");
        while self.blocks.pop_if(is_outside).is_some() {}
        let block = *self.blocks.last()?;
        if ["}", "},", "]", "],"].contains(&text) {
            return None;
        }
        let Some((name, value)) = entry(text) else {
            let element = text.strip_prefix('<').and_then(|it| it.split_once('>'));
            let is_shown = element.is_some_and(|(name, rest)| {
                let value = rest.strip_suffix(&format!("</{name}>"));
                name.chars().all(is_in_name) && value.is_some_and(|it| is_setting(name, it, block.is_feature))
            });
            if !is_shown {
                self.open = Some(Open::Text(indent));
            }
            return (!is_shown).then_some(0);
        };
        let is_comment = value.starts_with('#');
        if is_comment || ["", "{", "["].contains(&value) {
            // A list of secrets can be inside a feature.
            if is_secret(name) {
                let is_feature = block.is_feature && is_feature(name);
                self.blocks.push(Block { indent, is_feature });
            }
            return Some(text.len() - if is_comment { value.len() } else { 0 });
        }
        self.open = Some(Open::Text(indent));
        (!is_setting(name, value, block.is_feature)).then_some(text.len() - value.len())
    }

    /// The same for what follows a `#`. It can be an entry with an earlier secret. A comment ends no block.
    fn shown_of_comment(&self, indent: usize, comment: &str) -> Option<usize> {
        let text = comment.trim_start_matches(['#', ' ', '\t']);
        let start = comment.len() - text.len();
        let is_inside = |block: &&Block| indent > block.indent || indent + start > block.indent + 1;
        self.blocks.first().filter(is_inside)?;
        // A search of all blocks for each comment would be quadratic.
        let innermost = self.blocks.iter().rev().take(2).find(is_inside);
        let in_feature = innermost.is_some_and(|block| block.is_feature);
        if let Some((name, value)) = entry(text) {
            return (!is_setting(name, value, in_feature)).then_some(comment.len() - value.len());
        }
        let is_word = |word: &str| word.is_ascii() && word.contains(|it: char| it.is_ascii_alphanumeric());
        let could_be_secret = match in_feature {
            true => text.starts_with("- ") || is_word(text) && !text.contains(' '),
            false => text.contains(|it: char| it.is_ascii_alphanumeric()),
        };
        could_be_secret.then_some(start)
    }

    /// Searches a line that does not belong to an earlier secret.
    fn scan(&mut self, line: &str) -> Vec<Range<usize>> {
        let mut secrets = Vec::new();
        // Properties can have a space in place of `=`.
        if let Some((name, value)) = line.trim_start().split_once([' ', '\t'])
            && name.chars().all(is_in_name)
            && is_secret(name)
            && !value.trim_start().starts_with([':', '='])
        {
            secrets.push(line.len() - value.len()..line.len());
            return secrets;
        }
        let indent = line.len() - line.trim_start_matches([' ', '\t', '-']).len();
        let mut rest = line;
        self.in_prose = false;
        while let Some(at) = rest.find([':', '=', '>']) {
            let (head, tail) = rest.split_at(at + 1);
            let (start, length) = self.secret_in(indent, head, tail).unwrap_or_default();
            rest = tail;
            if length > 0 {
                rest = &tail[start + length..];
                secrets.push(line.len() - rest.len() - length..line.len() - rest.len());
            }
        }
        if let Some(pem) = line.find("PRIVATE KEY-----").filter(|_| line.contains("-----BEGIN")) {
            secrets.push(pem..line.len());
            if !line.contains("-----END") {
                self.open = Some(Open::Until("-----END"));
            }
        }
        secrets
    }

    /// Returns the offset and length of the secret in `tail`. `head` is the text before it, and ends with a separator.
    fn secret_in(&mut self, indent: usize, head: &str, tail: &str) -> Option<(usize, usize)> {
        let before = head[..head.len() - 1].trim_end();
        let named = before.trim_end_matches(|it: char| it.is_ascii_digit() || "\"'[]\\".contains(it));
        let lead = named.trim_end_matches(is_in_name);
        let (name, value) = (&named[lead.len()..], tail.trim_start());
        let start = tail.len() - value.len();
        let word = value.trim_start_matches(['"', '\'']).split(|it| !is_in_name(it)).next();
        let announces = ["name", "key"].contains(&name) && word.is_some_and(is_secret);
        self.is_announced |= announces;
        let is_named = match name {
            "value" => std::mem::take(&mut self.is_announced),
            _ => is_secret(name) && !lead.ends_with("</") && !(announces && head.ends_with('=')),
        };
        if !is_named {
            return None;
        }
        let until = |ends: &[char]| Some((start, value.find(ends).unwrap_or(value.len())));
        if let Some(quotes) = ["\"\"\"", "'''"].into_iter().find(|it| value.starts_with(it)) {
            self.open = Some(Open::Until(quotes)).filter(|_| !value[3..].contains(quotes));
            return until(&[]);
        }
        if let Some(length) = quoted_length(value) {
            return Some((start + 1, length));
        }
        match lead.chars().last() {
            Some('?' | '&') => return Some((start, parameter_length(value, '&'))),
            Some(';') => return Some((start, parameter_length(value, ';'))),
            Some('<') if value.contains("</") => return Some((start, value.find("</")?)),
            Some('"') if value.starts_with(|it: char| it.is_ascii_alphanumeric()) => return until(&[',', '}']),
            _ => {}
        }
        let is_yaml = head.ends_with(':') && start > 0 && !value.ends_with('\\');
        let comment = value.strip_prefix("# ").or(value.strip_prefix('#').filter(|_| is_yaml));
        if comment.is_some() || ["", "{", "["].contains(&value) {
            let is_feature = is_feature(name) && self.blocks.last().is_none_or(|outer| outer.is_feature);
            self.blocks.push(Block { indent, is_feature });
            let is_prose = comment.is_some_and(|it| it.contains(' ') || !it.is_ascii());
            self.in_prose = !self.in_prose && is_prose && is_feature && head.ends_with(':');
            return until(&[]).filter(|_| comment.is_some() && !self.in_prose);
        }
        self.open = Some(match value.ends_with('\\') {
            true => Open::NextLine,
            false => Open::Text(indent),
        });
        until(&[])
    }
}

/// Splits `name: value`. The name can be in quotes.
fn entry(text: &str) -> Option<(&str, &str)> {
    let (name, value) = text
        .split_once(": ")
        .or(text.strip_suffix(':').map(|name| (name, "")))?;
    let name = name.trim_matches('"');
    name.chars().all(is_in_name).then_some((name, value.trim_start()))
}

/// Returns the length of a parameter's value in an address. It can contain the separator, so only a following `name=` ends it.
fn parameter_length(value: &str, separator: char) -> usize {
    let mut in_braces = value.starts_with('{');
    let end = value.char_indices().find(|&(at, character)| {
        in_braces &= character != '}';
        let rest = &value[at + character.len_utf8()..];
        let next = || rest.strip_prefix("amp;").unwrap_or(rest).trim_start_matches(' ');
        match character {
            _ if in_braces => false,
            '"' => rest.is_empty() || rest.starts_with([',', ' ', '}', '/', '>']),
            '&' | ';' if character == separator || rest.starts_with("amp;") => {
                rest.is_empty() || next().trim_start_matches(is_in_name).starts_with('=')
            }
            _ => false,
        }
    });
    end.map_or(value.len(), |(at, _)| at)
}

/// Returns the length of the text between the quotes that `value` starts with.
fn quoted_length(value: &str) -> Option<usize> {
    let quote = value.bytes().next().filter(|it| b"\"'".contains(it))?;
    let mut bytes = value.bytes().skip(1).enumerate().peekable();
    while let Some((at, byte)) = bytes.next() {
        let is_doubled = byte == quote && bytes.peek().is_some_and(|(_, next)| *next == quote);
        if byte == b'\\' || is_doubled {
            bytes.next();
        } else if byte == quote {
            return Some(at);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_masked_and_their_surroundings_stay() {
        for template in [
            "db:\r\n  password: §\r\n  user: root\r\n",
            "  - loginPassword: §\n    user: root",
            "#  secret-key: '§'",
            "a.access_token = §\nb.api-key §\nc.passwords[0]=§\nport=1",
            "{\"user\":\"root\",\"pwd\":\"§\",\"token\":§,\"port\":1}",
            "<password>§</password><user>root</user>",
            "<property name=\"password\" value=\"§\"/><property name=\"a\" value=\"b\"/>",
            "- name: DB_PASSWORD\n  value: §\n- name: A\n  value: b",
            "url: jdbc:mysql://db:3306/a?password=§&ssl=true",
            "url: redis://:§@cache:6379/0",
            "credentials:\n  ann: §\n  §\nport: 1",
            "passwords:\n§\nport: 1",
        ] {
            let secret = if template.starts_with("passwords") {
                "- hunter2"
            } else {
                "hunter2"
            };
            assert_eq!(mask(&template.replace('§', secret)), template.replace('§', MASK));
        }
    }

    #[test]
    fn a_secret_with_quotes_or_several_lines_is_masked_completely() {
        for content in [
            "password: |\n  hunter2: x\n\n  hunter2\nport: 1",
            "password: 'a''hunter2'\nport: 1",
            "password: \"a\\\"hunter2\"\nport: 1",
            "password: \"a\n  hunter2\"\nport: 1",
            "password=a\\\nhunter2\\\nhunter2\nport: 1",
            "secret = \"\"\"\nhunter2\n\"\"\"\nport: 1",
            "<password>\n  hunter2\n</password>\nport: 1",
            "<password><![CDATA[hunter2]]></password>\nport: 1",
            "-----BEGIN RSA PRIVATE KEY-----\nhunter2\n-----END RSA PRIVATE KEY-----\nport: 1",
            "pem=-----BEGIN PRIVATE KEY-----hunter2==-----END PRIVATE KEY-----\nport: 1",
            "token:\n  pem: |\n    timeout: hunter2\n    name: hunter2\nport: 1",
            "token:\n  name: a\n    hunter2\n  header: Bearer hunter2\nport: 1",
            "token:\n  - a: b\n    name: hunter2\nport: 1",
            "password: # hunter2\n  ann: hunter2\nport: 1",
            "amqp://ann:a@hunter2@broker\nport: 1",
        ] {
            let masked = mask(content);
            assert!(!masked.contains("hunter2") && masked.ends_with("\nport: 1"), "{masked}");
            assert_eq!(masked.lines().count(), content.lines().count());
        }
    }

    #[test]
    fn a_block_shows_its_comments_and_settings_and_hides_the_rest() {
        for template in [
            "sa-token: # 登录 配置\n  # token 有效期（单位：秒）\n  timeout: 2592000 # 30 days\n  # the name of the cookie\n  \
             token-name: satoken\n  active-timeout: -1\n  is-share: true\n  jwt-secret-key: §\n  http-basic: §\n  \
             # http-basic: §\n  alone-redis:\n    host: cache\n    port: 6379\n    database: 2\n    password: §\n    \
             url: redis://:§@cache\n  secrets:\n    host: §\n  token-style: uuid\nport: 1",
            "sa-token: #配置\n  timeout: 30\n  secret: §",
            "token:\n  header: Authorization\n  secret: §\n  expireTime: 30\n  value: §\n  storage: §\n  # §",
            "password:\n  # 密码最大错误次数\n  maxRetryCount: 5\n  lockTime: 10m\n  name: §\n  time: §",
            "passwords:\n  ann: §\n#  bob: §\n# Others\n  eve: §\n  # §\n# Server\nport: 1",
            "\"sa-token\": {\n  \"timeout\": 30,\n  \"sign\": {\n    \"a\": §\n  }\n}",
            "<sa-token>\n  <timeout>30</timeout>\n  §\n</sa-token>",
        ] {
            for secret in ["hunter2", "123456"]
                .into_iter()
                .take(if template.contains(" time: ") { 1 } else { 2 })
            {
                assert_eq!(mask(&template.replace('§', secret)), template.replace('§', MASK));
            }
        }
    }

    #[test]
    fn only_the_first_comment_of_a_line_is_searched() {
        let line = "key: # ".repeat(1_000);
        let masked = format!("key: # key: {MASK}\n");
        assert_eq!(mask(&format!("{line}\n{line}\n")), masked.repeat(2));
    }

    #[test]
    fn a_password_in_an_address_is_masked_whatever_it_contains() {
        for template in [
            "uri: mongodb://app:§@db",
            "uri: mongodb+srv://ann@example.com:§@a:1,b:2/c?ssl=true # primary",
            "uri=mongodb\\://app\\:§@db",
            "uri: ${URI:r2dbc:mysql://app:§@db/a}",
            "{\"a\":\"amqp:\\/\\/app:§@mq\",\"b\":\"redis://:§@cache\",\"mail\":\"a@b\"}",
            "<url>oracle://app/§@db</url>",
            "url: jdbc:oracle:thin:app/§@db",
            "url=jdbc\\:oracle\\:oci\\:app/§@//db\\:1521/a",
            "url: jdbc:p6spy:oracle:thin:app/§@tcps://db:1522/a",
            "<a url=\"jdbc:oracle:thin:app/§@(DESCRIPTION=(HOST=db))\"/>",
            "run: sqlplus app/§@db",
            "source: app:§@tcp(db:3306)/a",
            "{\"source\":\"app:§@/a\"}",
            "url: jdbc:mysql://db:3306/a?password=§&ssl=true",
            "url: jdbc:sqlserver://db;password=§;encrypt=true",
        ] {
            for password in ["Pw1/x", "1/x", "p@w", "p:w", "p#w?", "p;w", "p&w", "p\"w", "/ü="] {
                let masked = mask(&template.replace('§', password));
                assert_eq!(masked, template.replace('§', MASK), "{password}");
            }
        }
        for (content, masked) in [
            ("a: ftp://app:p w@db", "a: ftp://app:§@db"),
            ("a: redis://hunter2@db", "a: redis://§@db"),
            ("a: https://hunter2@git/a@b", "a: https://§@git/a@b"),
            ("a: mysql://app:p@db/a?password=p@w", "a: mysql://app:§"),
            ("a: db;password={p;w=1};b=2", "a: db;password=§;b=2"),
        ] {
            assert_eq!(mask(content), masked.replace('§', MASK));
        }
    }

    #[test]
    fn an_address_without_a_password_stays() {
        for content in [
            "url: jdbc:oracle:thin:@//db:1521/a",
            "url: jdbc:mysql://db:3306/a?user=ann@example.com",
            "url: redis://cache:6379 # ask ann@example.com",
            "git: ssh://git@host/a git@host:a/b",
            "image: a/b:1@sha256:00",
        ] {
            assert_eq!(mask(content), content);
        }
    }

    #[test]
    fn a_content_without_secrets_stays() {
        let content = "token-timeout: 30\npassword:\nurl: http://ü:80/a@b\nsecret: \"\"\n\n<a b=\"c\">d</a>";
        assert_eq!(mask(content), content);
    }
}
