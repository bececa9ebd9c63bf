//! Events as plain messages for the bots of group chats.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hyper::{StatusCode, Uri};
use ring::hmac;
use serde_json::{Value, json};

/// WeCom accepts 2,048 bytes, and the others more. The rest is for the last line.
const MESSAGE_BYTES_MAX: usize = 2_000;
/// The most configurations that are named for one proposal.
const NAMED_MAX: usize = 3;

/// A chat whose bots the webhook can post to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Chat {
    Slack,
    DingTalk,
    WeCom,
    Feishu,
}

impl Chat {
    /// Parses the setting `webhook.format`. Returns `None` for muster's own format.
    ///
    /// # Errors
    /// What the name must be.
    pub fn parse(format: &str) -> Result<Option<Self>, &'static str> {
        match &*format.to_ascii_lowercase() {
            "json" => Ok(None),
            "slack" => Ok(Some(Self::Slack)),
            "dingtalk" => Ok(Some(Self::DingTalk)),
            "wecom" => Ok(Some(Self::WeCom)),
            "feishu" => Ok(Some(Self::Feishu)),
            _ => Err("must be json, slack, dingtalk, wecom or feishu"),
        }
    }

    /// Returns the body of one message, with a line for each event that fits. `console` is the URL to which proposals link.
    pub(crate) fn message(self, events: &[Value], console: Option<&str>) -> Value {
        let text = self.text(events, console);
        match self {
            Self::Slack => json!({ "text": text, "mrkdwn": false, "unfurl_links": false, "unfurl_media": false }),
            Self::DingTalk | Self::WeCom => json!({ "msgtype": "text", "text": { "content": text } }),
            Self::Feishu => json!({ "msg_type": "text", "content": { "text": text } }),
        }
    }

    fn text(self, events: &[Value], console: Option<&str>) -> String {
        // Emergencies come first, so that they are the last to be left out.
        let mut events: Vec<&Value> = events.iter().collect();
        events.sort_by_key(|event| !is_emergency(event));
        let mut lines = Vec::new();
        let mut bytes = 0;
        for (place, event) in events.iter().enumerate() {
            let mut line = self.escaped(&line_of(event));
            let link = link_of(event, console).unwrap_or_default();
            while line.len() + link.len() >= MESSAGE_BYTES_MAX && !line.is_empty() {
                line.pop();
            }
            line += &link;
            bytes += line.len() + 1;
            if bytes > MESSAGE_BYTES_MAX {
                lines.push(count_of(&events[place..]));
                break;
            }
            lines.push(line);
        }
        lines.join("\n")
    }

    /// Keeps names and notes from becoming a mention, a link with another text, or a line of their own.
    fn escaped(self, line: &str) -> String {
        let line = line.replace(|c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}'), " ");
        match self {
            Self::Slack => line.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;"),
            // These have markup also in plain messages, and no escapes. The full-width forms look alike, and mean nothing.
            Self::DingTalk | Self::WeCom | Self::Feishu => line
                .replace('<', "\u{ff1c}")
                .replace('@', "\u{ff20}")
                .replace("](", "]\u{ff08}"),
        }
    }

    /// Adds the signature that a bot with this `secret` expects. It contains the time, so each attempt needs a new one.
    pub(crate) fn signed(self, url: &Uri, body: Bytes, secret: &[u8], now_ms: u64) -> (String, Bytes) {
        let with_time = |time: u64| [format!("{time}\n").as_bytes(), secret].concat();
        match self {
            // Their URL is their only secret.
            Self::Slack | Self::WeCom => (url.to_string(), body),
            Self::DingTalk => {
                let sign = mac(secret, &with_time(now_ms));
                let sign = sign.replace('+', "%2B").replace('/', "%2F").replace('=', "%3D");
                let separator = if url.query().is_some() { '&' } else { '?' };
                (format!("{url}{separator}timestamp={now_ms}&sign={sign}"), body)
            }
            Self::Feishu => {
                let Ok(Value::Object(mut message)) = serde_json::from_slice(&body) else {
                    return (url.to_string(), body);
                };
                let seconds = now_ms / 1_000;
                message.insert("timestamp".to_owned(), seconds.to_string().into());
                message.insert("sign".to_owned(), mac(&with_time(seconds), b"").into());
                (url.to_string(), Value::Object(message).to_string().into())
            }
        }
    }

    /// Returns the code of the error in an answer, and the status that it stands for. All but Slack also refuse with status 200.
    ///
    /// The chats have more codes for their rate limits than they document. So only a wrong URL, keyword, signature or address is final.
    pub(crate) fn error_in(self, answer: &[u8]) -> Option<(i64, StatusCode)> {
        let (field, final_codes): (_, &[i64]) = match self {
            Self::Slack => return None,
            Self::DingTalk => ("errcode", &[300_001, 310_000]),
            Self::WeCom => ("errcode", &[93_000]),
            Self::Feishu => ("code", &[19_001, 19_021, 19_022, 19_024]),
        };
        match serde_json::from_slice::<Value>(answer).ok()?[field].as_i64()? {
            0 => None,
            code if final_codes.contains(&code) => Some((code, StatusCode::BAD_REQUEST)),
            code => Some((code, StatusCode::TOO_MANY_REQUESTS)),
        }
    }
}

/// The link has a line of its own, which no note can imitate.
fn link_of(event: &Value, console: Option<&str>) -> Option<String> {
    let id = event["proposal"].as_str().or(event["review"]["proposal"].as_str())?;
    Some(format!("\n{}/proposal?id={id}", console?.trim_end_matches('/')))
}

fn is_emergency(event: &Value) -> bool {
    event["review"]["kind"] == "emergency"
}

fn count_of(left_out: &[&Value]) -> String {
    match left_out.iter().filter(|event| is_emergency(event)).count() {
        0 => format!("and {} more", left_out.len()),
        urgent => format!("and {} more, {urgent} as an EMERGENCY", left_out.len()),
    }
}

fn mac(key: &[u8], message: &[u8]) -> String {
    STANDARD.encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), message))
}

fn text_of(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Each line begins with "muster", which can be the keyword of a bot.
fn line_of(event: &Value) -> String {
    let mut parts = vec![format!("muster: {}", subject_of(event))];
    if let Some(by) = event["by"].as_str() {
        parts.push(format!("by {by}"));
    }
    let review = &event["review"];
    match text_of(&review["kind"]) {
        "approved" => parts.push(format!("approved by {}", text_of(&review["by"]))),
        "emergency" => parts.push("as an EMERGENCY".to_owned()),
        "nacos_copy" => parts.push("copied from Nacos without a review".to_owned()),
        _ => {}
    }
    if let Some(note) = review["reason"].as_str().or(event["note"].as_str()) {
        parts.push(format!("note: {note}"));
    }
    parts.join(", ")
}

fn subject_of(event: &Value) -> String {
    let kind = text_of(&event["event"]);
    if let Some(action) = kind.strip_prefix("proposal_") {
        return format!(
            "proposal {} {action} for {}",
            text_of(&event["proposal"]),
            configs_of(event)
        );
    }
    let name = ["namespace", "group", "name"]
        .map(|field| text_of(&event[field]))
        .join("/");
    match (kind.strip_prefix("config_"), event["gray"].as_str()) {
        (Some(action), Some(gray)) => format!("gray version {gray} of {name} {action}"),
        (Some(action), None) => format!("{name} {action}"),
        (None, _) => format!(
            "instance {} of {name}: {kind} ({})",
            text_of(&event["address"]),
            text_of(&event["cause"])
        ),
    }
}

fn configs_of(event: &Value) -> String {
    let names: Vec<_> = event["configs"].as_array().into_iter().flatten().map(text_of).collect();
    if names.len() <= NAMED_MAX {
        return names.join(", ");
    }
    format!("{} and {} more", names[..NAMED_MAX].join(", "), names.len() - NAMED_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proposed(note: &str) -> Value {
        json!({ "event": "proposal_created", "proposal": "1f", "configs": ["p/g/a"], "by": "ann", "note": note })
    }

    #[test]
    fn a_note_stays_text_in_each_chat() {
        let events = [proposed("<!here> & @all\n[a](b)")];
        let wide = "\u{ff1c}!here> & \u{ff20}all [a]\u{ff08}b)";
        for (chat, place, note) in [
            (Chat::Slack, "/text", "&lt;!here&gt; &amp; @all [a](b)"),
            (Chat::DingTalk, "/text/content", wide),
            (Chat::WeCom, "/text/content", wide),
            (Chat::Feishu, "/content/text", wide),
        ] {
            let line = format!("muster: proposal 1f created for p/g/a, by ann, note: {note}");
            assert_eq!(chat.message(&events, None).pointer(place), Some(&json!(line)));
        }
    }

    #[test]
    fn a_message_counts_the_events_that_do_not_fit() {
        for length in [1, 256, 5_000] {
            let text = Chat::WeCom.text(&vec![proposed(&"<".repeat(length)); 500], None);
            let shown = text.lines().count() - 1;
            assert!(text.len() <= 2_048 && shown > 0);
            assert!(text.ends_with(&format!("\nand {} more", 500 - shown)));
        }
    }

    #[test]
    fn a_message_links_to_its_proposal_however_long_the_note_is() {
        let published = json!({ "event": "config_published", "review": { "kind": "approved", "proposal": "1f" } });
        for event in [proposed("a"), proposed(&"<".repeat(5_000)), published] {
            let text = Chat::WeCom.text(&[event], Some("https://m.example/nacos/ui/"));
            assert!(
                text.len() <= 2_048 && text.ends_with("\nhttps://m.example/nacos/ui/proposal?id=1f"),
                "{text}"
            );
        }
    }

    #[test]
    fn an_emergency_does_not_vanish_among_other_events() {
        let urgent = json!({ "event": "config_changed", "review": { "kind": "emergency", "reason": "outage" } });
        let mut events = vec![proposed("a"); 499];
        events.push(urgent.clone());
        assert!(
            Chat::WeCom
                .text(&events, None)
                .contains("as an EMERGENCY, note: outage")
        );
        let text = Chat::WeCom.text(&vec![urgent; 500], None);
        assert!(text.len() <= 2_048 && text.ends_with(" as an EMERGENCY"));
    }

    /// The expected values are from Python's `hmac`.
    #[test]
    fn dingtalk_has_its_signature_in_the_url_and_feishu_in_the_body() {
        let url = Uri::from_static("https://chat.example/send?token=t");
        let signed = |chat: Chat| chat.signed(&url, "{}".into(), b"SECkey", 1_700_000_000_123);
        let sign = "0TVkYRBCO7MqlH0UoVlUcu2w8GSt%2BXXc%2FOGTtHfVRno%3D";
        assert_eq!(
            signed(Chat::DingTalk).0,
            format!("{url}&timestamp=1700000000123&sign={sign}")
        );
        let body: Value = serde_json::from_slice(&signed(Chat::Feishu).1).unwrap();
        assert_eq!(
            body,
            json!({ "timestamp": "1700000000", "sign": "X3PRhuTg+jduG7PhnBDPB3AdIjFS67kt0BWmF47Vh8c=" })
        );
    }

    #[test]
    fn a_code_in_the_answer_is_a_temporary_refusal_unless_it_is_known_as_final() {
        for (chat, answer, status) in [
            (Chat::Slack, "ok", None),
            (Chat::WeCom, r#"{"errcode":0}"#, None),
            (Chat::DingTalk, r#"{"errcode":130101}"#, Some(429)),
            (Chat::DingTalk, r#"{"errcode":660026}"#, Some(429)),
            (Chat::Feishu, r#"{"code":9499,"msg":"too many request"}"#, Some(429)),
            (Chat::WeCom, r#"{"errcode":1234567}"#, Some(429)),
            (Chat::DingTalk, r#"{"errcode":310000}"#, Some(400)),
            (Chat::Feishu, r#"{"code":19021}"#, Some(400)),
        ] {
            assert_eq!(
                chat.error_in(answer.as_bytes()).map(|(_, status)| status.as_u16()),
                status
            );
        }
    }
}
