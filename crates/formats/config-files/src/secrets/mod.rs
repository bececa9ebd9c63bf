//! Hides passwords and other secrets in a content of any format.
//!
//! A secret is recognized by the name in front of it, as the password in an address, as a credential of HTTP, or as a private key in PEM. In doubt, too much is hidden.

mod addresses;
mod anchors;
mod blocks;
mod credentials;
mod lines;
mod names;
mod values;

use blocks::{Block, BlockLine, Verdict, could_be_secret, entry};
use lines::lines;
use names::{is_below_secret, is_feature, is_in_name, is_secret, is_setting, is_switch_or_amount};
use std::ops::Range;
use values::{Assignment, Extent, is_continued};

pub(crate) use names::{is_harmless, may_tell_secret};

pub(crate) const MASK: &str = "******";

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

/// What ends a line for YAML, beside LF. For properties, a lone CR does too.
pub(crate) const RARE_BREAKS: [char; 4] = ['\r', '\u{85}', '\u{2028}', '\u{2029}'];

/// Returns the content with each secret replaced by stars. The number of lines stays the same.
pub fn mask(content: &str) -> String {
    let mut masked = String::with_capacity(content.len());
    let mut copied = 0;
    for secret in hidden_spans(content) {
        masked.extend([&content[copied..secret.start], MASK]);
        copied = secret.end;
    }
    masked + &content[copied..]
}

/// Returns the places of the secrets in order. They do not touch each other, and contain no line break.
pub(crate) fn hidden_spans(content: &str) -> Vec<Range<usize>> {
    let mut masker = Masker::default();
    let mut spans = Vec::<Range<usize>>::new();
    let mut previous_end = 0;
    for (offset, line) in lines(content) {
        let follows_secret = spans.last().is_some_and(|it| it.end == previous_end);
        previous_end = offset + line.len();
        let found = addresses::passwords(line)
            .into_iter()
            .chain((follows_secret && is_wrapped(line)).then_some(0..line.len()))
            .chain(credentials::credentials(line))
            .chain(masker.secrets(line));
        spans.extend(
            found
                .filter(|it| !it.is_empty())
                .map(|it| offset + it.start..offset + it.end),
        );
    }
    spans.extend(anchors::shared_values(content, &spans));
    spans.sort_unstable_by_key(|span| span.start);
    spans.dedup_by(|next, previous| {
        let touches = next.start <= previous.end;
        if touches {
            previous.end = previous.end.max(next.end);
        }
        touches
    });
    spans
}

/// Whether a line sets nothing, and so can be the rest of a value that was broken when somebody pasted it.
fn is_wrapped(line: &str) -> bool {
    let is_structure = |it: char| it.is_whitespace() || "=:<>".contains(it);
    line.starts_with(char::is_alphanumeric) && !line.trim_suffix("==").contains(is_structure)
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
    /// The number of blocks and the open value before a comment named a secret. That secret goes on only in further comments.
    before_comment: Option<(usize, Option<Open>)>,
}

impl Masker {
    /// Returns the places of the secrets in the next line, except those in addresses.
    fn secrets(&mut self, line: &str) -> Vec<Range<usize>> {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        if !starts_comment(text) {
            self.end_comment();
        }
        let verdict = if self.continues_secret(indent, text) {
            Verdict::HideEnd(text)
        } else if let Some(comment) = text.strip_prefix('#') {
            self.judge_comment(indent, comment)
        } else {
            self.judge_entry(indent, text)
        };
        match verdict {
            Verdict::HideEnd(end) => std::iter::once(line.len() - end.len()..line.len()).collect(),
            Verdict::Scan => self.scan(line),
        }
    }

    fn end_comment(&mut self) {
        let Some((blocks, open)) = self.before_comment.take() else {
            return;
        };
        self.blocks.truncate(blocks);
        // After a backslash or the start of a private key, the next line has the rest of the secret even without a `#`.
        if matches!(self.open, Some(Open::Text(_))) {
            self.open = open;
        }
    }

    /// Whether the line belongs to the value of a secret in an earlier line.
    fn continues_secret(&mut self, indent: usize, text: &str) -> bool {
        let (continues, stays_open) = match self.open {
            Some(Open::Text(outer)) if indent > outer => (true, true),
            Some(Open::NextLine) => (true, is_continued(text)),
            Some(Open::Until(end)) => (true, !text.contains(end)),
            Some(Open::Text(_)) | None => (false, false),
        };
        if !stays_open {
            self.open = None;
        }
        continues
    }

    /// In the block of a secret, every value is hidden unless it is a known setting.
    fn judge_entry<'a>(&mut self, indent: usize, text: &'a str) -> Verdict<'a> {
        while self.blocks.pop_if(|block| !block.contains(indent, text)).is_some() {}
        let Some(&block) = self.blocks.last() else {
            return Verdict::Scan;
        };
        match BlockLine::of(text) {
            BlockLine::ClosingBracket => Verdict::Scan,
            BlockLine::Heading { name, comment } => {
                // A list of secrets can be inside a feature.
                if is_secret(name) {
                    let is_feature = block.is_feature && is_feature(name);
                    self.blocks.push(Block { indent, is_feature });
                }
                Verdict::HideEnd(comment)
            }
            BlockLine::Entry { name, value } => {
                self.open = Some(Open::Text(indent));
                Verdict::of_entry(name, value, block.is_feature)
            }
            BlockLine::Element { name, value } if is_setting(name, value, block.is_feature) => Verdict::Scan,
            BlockLine::Element { .. } | BlockLine::Other => {
                self.open = Some(Open::Text(indent));
                Verdict::HideEnd(text)
            }
        }
    }

    /// Judges what follows a `#`. In a block, it can be an earlier secret that was commented out. A comment ends no block.
    fn judge_comment<'a>(&self, indent: usize, comment: &'a str) -> Verdict<'a> {
        let text = comment.trim_start_matches(['#', ' ', '\t']);
        // Editors put the `#` either before the indentation or behind it.
        let text_indent = indent + comment.len() - text.len();
        let is_inside = |block: &Block| indent > block.indent || text_indent > block.indent + 1;
        if !self.blocks.first().is_some_and(is_inside) {
            return Verdict::Scan;
        }
        // A search of all blocks for each comment would be quadratic.
        let innermost = self.blocks.iter().rev().take(2).find(|block| is_inside(block));
        let in_feature = innermost.is_some_and(|block| block.is_feature);
        match entry(text) {
            Some((name, value)) => Verdict::of_entry(name, value, in_feature),
            None if could_be_secret(text, in_feature) => Verdict::HideEnd(text),
            None => Verdict::Scan,
        }
    }

    /// Searches a line that does not belong to an earlier secret.
    fn scan(&mut self, line: &str) -> Vec<Range<usize>> {
        let mut secrets = match secret_after_space(line) {
            Some(secret) => vec![secret],
            None => self.assigned_secrets(line),
        };
        secrets.extend(self.private_key(line));
        secrets
    }

    /// Tries each separator of a line, except those inside a secret.
    fn assigned_secrets(&mut self, line: &str) -> Vec<Range<usize>> {
        let indent = line.len() - line.trim_start_matches([' ', '\t', '-']).len();
        let mut secrets = Vec::new();
        let mut position = 0;
        let comment_start = if line[indent..].starts_with('#') {
            Some(0)
        } else {
            line.find(" #")
        };
        // Behind a quote, a `#` can be a part of a value.
        let sure_comment_start = match starts_comment(line.trim_start()) {
            true => Some(0),
            false => comment_start.filter(|start| !line[..*start].contains(['"', '\''])),
        };
        let first_brace = line.find('{');
        self.in_prose = false;
        while let Some(separator) = line[position..].find([':', '=', '>']) {
            let (head, tail) = line[position..].split_at(separator + 1);
            position += head.len();
            let assignment = Assignment {
                in_comment: comment_start.is_some_and(|start| start < position),
                in_braces: first_brace.is_some_and(|brace| brace < position),
                ..Assignment::new(head, tail)
            };
            if !self.names_secret(&assignment) {
                continue;
            }
            if sure_comment_start.is_some_and(|start| start < position) {
                self.before_comment.get_or_insert((self.blocks.len(), self.open));
            }
            let hidden = self.secret_in(indent, &assignment);
            if !hidden.is_empty() && !is_plain_setting(assignment.name, &assignment.value[hidden.clone()]) {
                let value_start = position + assignment.gap;
                position = value_start + hidden.end;
                secrets.push(value_start + hidden.start..position);
            }
        }
        secrets
    }

    /// Finds the start of a private key in PEM.
    fn private_key(&mut self, line: &str) -> Option<Range<usize>> {
        let start = line.find("PRIVATE KEY-----")?;
        if !line.contains("-----BEGIN") {
            return None;
        }
        if !line.contains("-----END") {
            self.open = Some(Open::Until("-----END"));
        }
        Some(start..line.len())
    }

    /// Whether the value is a secret, by its own name or by an earlier `name="password"`.
    fn names_secret(&mut self, assignment: &Assignment<'_>) -> bool {
        if assignment.name == "value" {
            return std::mem::take(&mut self.is_announced);
        }
        let first_word = assignment
            .value
            .trim_start_matches(['"', '\''])
            .split(|it| !is_in_name(it))
            .next();
        if ["name", "key"].contains(&assignment.name) && first_word.is_some_and(is_secret) {
            self.is_announced = true;
            // The attribute `key="password"` is only a name. In YAML, `key: my-secret` can be the secret itself.
            if assignment.separator == "=" {
                return false;
            }
        }
        let is_closing_tag = assignment.lead.ends_with("</");
        (is_secret(assignment.name) && !is_closing_tag) || is_below_secret(assignment.path, assignment.value)
    }

    /// Returns the part of a secret's value that is hidden, and notes how the value goes on in the next lines.
    fn secret_in(&mut self, indent: usize, assignment: &Assignment<'_>) -> Range<usize> {
        let value = assignment.value;
        let whole = 0..value.len();
        match assignment.extent() {
            Extent::Part(part) => part,
            Extent::TripleQuoted(quotes) => {
                let is_closed = value[quotes.len()..].contains(quotes);
                self.open = if is_closed { None } else { Some(Open::Until(quotes)) };
                whole
            }
            Extent::Block { comment } => {
                let block = self.open_block(indent, assignment.name);
                let Some(comment) = comment else {
                    return 0..0;
                };
                // A comment in place of the value can be an earlier secret.
                if self.in_prose || !describes_feature(block, assignment, comment) {
                    return whole;
                }
                self.in_prose = true;
                0..0
            }
            Extent::Rest if is_continued(value) => {
                self.open = Some(Open::NextLine);
                whole
            }
            Extent::Rest => {
                self.open = Some(Open::Text(indent));
                whole
            }
        }
    }

    fn open_block(&mut self, indent: usize, name: &str) -> Block {
        // Inside a list of secrets, every name stands for a secret.
        let may_be_feature = self.blocks.last().is_none_or(|outer| outer.is_feature);
        let is_feature = may_be_feature && is_feature(name);
        let block = Block { indent, is_feature };
        self.blocks.push(block);
        block
    }
}

fn starts_comment(text: &str) -> bool {
    ["#", "!", ";", "//", "<!--"]
        .iter()
        .any(|sign| text.trim_start_matches('\u{feff}').starts_with(sign))
}

/// `text` is a value with its comment.
fn is_plain_setting(name: &str, text: &str) -> bool {
    /// The search goes on inside a text that is shown, which would be quadratic for long ones.
    const BYTES_MAX: usize = 200;
    text.len() <= BYTES_MAX && is_switch_or_amount(name, text.split(" #").next().unwrap_or_default().trim_end())
}

/// Whether the comment behind the name of a block is prose, as in `sa-token: # how users log in`.
fn describes_feature(block: Block, assignment: &Assignment<'_>, comment: &str) -> bool {
    let is_sentence = comment.contains(' ') || !comment.is_ascii();
    is_sentence && block.is_feature && assignment.separator == ":"
}

/// Finds the secret in `password hunter2`: properties can have a space in place of `=`.
fn secret_after_space(line: &str) -> Option<Range<usize>> {
    let (name, value) = line.trim_start().split_once([' ', '\t'])?;
    let has_separator = value.trim_start().starts_with([':', '=']);
    if has_separator
        || !name.chars().all(|it| is_in_name(it) || "[]".contains(it))
        || !(is_secret(name) || is_below_secret(name, value))
    {
        return None;
    }
    Some(line.len() - value.len()..line.len())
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
            "db.password=§\n§\n§\nport=1\nflag",
            "tokens.ann: §\napi-keys.partner=§\ntokens[bob]=§\nkeys[0].a §\ntokens.eu:\n  eve: §\nport: 1",
            "sa-token.timeout=30\nsa-token.http-basic=§\nurl=http://token.example.com:80/a",
            "db.password=§\rdb.url=a",
            "db: {password: §, url: a}",
            "a: https://open.feishu.cn/open-apis/bot/v2/hook/§ # ops\nb: https://open.feishu.cn/open-apis/bot/v2/hook/${BOT}",
            "a: 'https://hooks.slack.com/services/§'\nb: https://shop.example.com/hook/paid",
            "- AddRequestHeader=Authorization, §\n- SetRequestHeader=X-Api-Key,§\n- AddRequestHeader=X-Zone, eu",
            "a: Authorization, Bearer §\nb: 'bearer §'\nallowed-headers: Authorization, Accept\nprefix: Bearer # a Bearer token",
            "apiKeyV3: §\nprivate-key-content: §\nkey-base64: §\nAPI_KEY_2=§\napi-key-eu: §\nprivate-key-path: /a\n_genkey_0: /a",
            "db:\n#  password: §\n  pool: 20\n# tokens:\n#   ann: §\n  url: a\nmq: # pwd: §\n  size: 1",
            "passwords:\n# pwd: §\n  ann: §",
            "routing-key-v2: orders\ncacheKeyData: a\npwd: §",
            "filters:\n- \"AddRequestHeader=Authorization, Bearer ${JWT}\"\npwd: §",
            "{\n// pwd: §\n  \"pool\": 20\n}",
            "max-tokens: 100 # each\nallow-credentials: true # pwd: §",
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
    fn a_mask_covers_the_value_of_a_secret_and_not_the_next_key() {
        for (content, masked) in [
            (
                r#"{"keys":["a],\"b\":",{"c":1,"d":2}],"url":"u"}"#,
                r#"{"keys":§,"url":"u"}"#,
            ),
            ("pwd=a\\\\\nurl=u", "pwd=§\nurl=u"),
            ("keys=a=ann\n  b=bob\n  YQ==", "keys=§\n  §\n  §"),
            ("pwd=a\u{85}b", "pwd=§"),
            ("pwd: a, old: b", "pwd: §"),
            ("- {key: root, value: a}", "- {key: §"),
            ("{<key: a, k: <key: a, k: b", "{<key: §"),
            ("pwd: a,b:c # d, old: e", "pwd: §"),
            ("# pwd: a, old: b", "# pwd: §"),
            ("passwords: {ann: a, bob: b}", "passwords: §"),
            ("passwords: ann: a, bob: b", "passwords: §"),
            ("a: &p x\nb: &q y\npwd: *p", "a: &p §\nb: &q y\npwd: §"),
        ] {
            assert_eq!(mask(content), masked.replace('§', MASK));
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
