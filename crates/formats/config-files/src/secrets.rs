//! Hides passwords and other secrets in a content of any format.
//!
//! A secret is recognized by the name in front of it, as the password of a URL, or as a private key in PEM. In doubt, too much is hidden.

const MASK: &str = "******";
const NAME_PARTS: [&str; 5] = ["password", "passwd", "passphrase", "secret", "credential"];
const NAME_ENDS: [&str; 9] = [
    "token",
    "tokens",
    "key",
    "keys",
    "pwd",
    "pass",
    "salt",
    "authorization",
    "dsn",
];

/// Where the value of a secret goes on in the next lines.
#[derive(Clone, Copy)]
enum Open {
    /// In lines that are indented more than this, and in lists with this indentation. The names of nested values stay visible.
    Nested(usize),
    /// In lines that are indented more than this.
    Text(usize),
    /// In the next line, after a backslash.
    NextLine,
    /// Up to the line that contains this.
    Until(&'static str),
}

/// Returns the content with each secret replaced by stars. The number of lines stays the same.
pub fn mask(content: &str) -> String {
    let mut masker = Masker::default();
    for line in content.split_inclusive('\n') {
        let text = line.trim_end_matches(['\r', '\n']);
        masker.line(text);
        masker.masked.push_str(&line[text.len()..]);
    }
    masker.masked
}

#[derive(Default)]
struct Masker {
    masked: String,
    open: Option<Open>,
    /// Set by `name="password"`. The next `value` is the secret.
    is_announced: bool,
}

impl Masker {
    fn line(&mut self, line: &str) {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        let kept = match self.open {
            _ if text.is_empty() => return self.masked.push_str(line),
            Some(Open::Nested(outer)) if indent > outer || indent == outer && text.starts_with("- ") => {
                let name = text.split_once(": ").map(|(name, _)| name);
                match name.filter(|name| name.trim_matches('"').chars().all(is_in_name)) {
                    Some(name) => name.len() + 2,
                    None => 0,
                }
            }
            Some(Open::Text(outer)) if indent > outer => 0,
            Some(Open::NextLine) => {
                self.open = self.open.filter(|_| text.ends_with('\\'));
                0
            }
            Some(Open::Until(end)) => {
                self.open = self.open.filter(|_| !text.contains(end));
                0
            }
            _ => {
                self.open = None;
                return self.scan(line);
            }
        };
        self.masked.extend([&line[..indent + kept], MASK]);
    }

    /// Copies a line that does not belong to an earlier secret.
    fn scan(&mut self, line: &str) {
        let mut rest = line;
        // Properties can have a space in place of `=`.
        if let Some((name, value)) = line.trim_start().split_once([' ', '\t'])
            && name.chars().all(is_in_name)
            && is_secret(name)
            && !value.trim_start().starts_with([':', '='])
        {
            return self.masked.extend([&line[..line.len() - value.len()], MASK]);
        }
        let pem = line.find("PRIVATE KEY-----").filter(|_| line.contains("-----BEGIN"));
        while let Some(at) = rest.find([':', '=', '>']) {
            let (head, tail) = rest.split_at(at + 1);
            if pem.is_some_and(|pem| line.len() - tail.len() > pem) {
                break;
            }
            self.masked.push_str(head);
            let (start, length) = self.secret_in(line, head, tail).unwrap_or_default();
            if length > 0 {
                self.masked.extend([&tail[..start], MASK]);
                rest = &tail[start + length..];
            } else {
                rest = tail;
            }
        }
        match rest.split_once("PRIVATE KEY-----").filter(|_| pem.is_some()) {
            Some((before, _)) => self.masked.extend([before, MASK]),
            None => self.masked.push_str(rest),
        }
        if pem.is_some() && !line.contains("-----END") {
            self.open = Some(Open::Until("-----END"));
        }
    }

    /// Returns the offset and length of the secret in `tail`. `head` is the text before it, and ends with a separator.
    fn secret_in(&mut self, line: &str, head: &str, tail: &str) -> Option<(usize, usize)> {
        if let (true, Some(url)) = (head.ends_with(':'), tail.strip_prefix("//")) {
            let authority = url.split(['/', ' ']).next()?.rsplit_once('@')?.0;
            let (user, password) = authority.split_once(':')?;
            return Some((user.len() + 3, password.len()));
        }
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
        let indent = || line.len() - line.trim_start_matches([' ', '\t', '-']).len();
        if let Some(quotes) = ["\"\"\"", "'''"].into_iter().find(|it| value.starts_with(it)) {
            self.open = Some(Open::Until(quotes)).filter(|_| !value[3..].contains(quotes));
            return until(&[]);
        }
        if let Some(length) = quoted_length(value) {
            return Some((start + 1, length));
        }
        match lead.chars().last() {
            Some('?' | '&' | ';') => return until(&['&', ';', '"']),
            Some('<') if value.contains("</") => return Some((start, value.find("</")?)),
            Some('"') if value.starts_with(|it: char| it.is_ascii_alphanumeric()) => return until(&[',', '}']),
            _ => {}
        }
        self.open = Some(match value {
            "" | "{" | "[" => Open::Nested(indent()),
            _ if value.ends_with('\\') => Open::NextLine,
            _ => Open::Text(indent()),
        });
        until(&[]).filter(|_| !["{", "["].contains(&value))
    }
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

fn is_in_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '-' | '.')
}

fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    NAME_PARTS.iter().any(|part| name.contains(part)) || NAME_ENDS.iter().any(|end| name.ends_with(end))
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
            "amqp://ann:a@hunter2@broker\nport: 1",
        ] {
            let masked = mask(content);
            assert!(!masked.contains("hunter2") && masked.ends_with("\nport: 1"), "{masked}");
            assert_eq!(masked.lines().count(), content.lines().count());
        }
    }

    #[test]
    fn a_content_without_secrets_stays() {
        let content = "token-timeout: 30\npassword:\nurl: http://ü:80/a@b\nsecret: \"\"\n\n<a b=\"c\">d</a>";
        assert_eq!(mask(content), content);
    }
}
