//! Compiler errors for invalid client traits: their messages and positions.

use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

/// Methods with a mistake, the source that the error points at, and its message.
const METHODS: [(&str, &str, &str); 16] = [
    (
        r#"#[get("/")] #[fallback = "A"] #[fallback_fn = "b"] async fn get(&self) -> Result<(), E>;"#,
        r#"#[fallback_fn = "b"]"#,
        "a method has one fallback",
    ),
    (
        r#"#[get("/{idd}")] async fn get(&self, id: u64) -> Result<(), E>;"#,
        r#""/{idd}""#,
        "the path contains `{idd}`, but the method has no argument `idd`",
    ),
    (
        r#"#[get("/")] async fn get(&self, verbose: bool) -> Result<(), E>;"#,
        "verbose",
        "the request does not contain `verbose`: write `{verbose}` in the path, or mark the argument with `#[query]`, \
         `#[header]`, `#[json]`, `#[form]` or `#[body]`",
    ),
    (
        r#"#[post("/")] async fn two(&self, #[json] user: u8, #[form] more: u8) -> Result<(), E>;"#,
        "more",
        "a request has one body, and it is `user`",
    ),
    (
        r#"#[post("/")] async fn twice(&self, #[json] #[query] user: u8) -> Result<(), E>;"#,
        "#[query]",
        "an argument has one place in the request",
    ),
    (
        r#"#[get("/")] async fn get(&self, #[header = "a b"] tenant: u8) -> Result<(), E>;"#,
        r#""a b""#,
        "this cannot be the name of a header",
    ),
    (
        r#"#[get("users")] async fn get(&self) -> Result<(), E>;"#,
        r#""users""#,
        "a path starts with `/`",
    ),
    (
        r#"#[get("/all users")] async fn get(&self) -> Result<(), E>;"#,
        r#""/all users""#,
        "a path cannot contain ' '; write the character percent-encoded",
    ),
    (
        r#"#[get("/")] #[timeout = "3 minutes"] async fn get(&self) -> Result<(), E>;"#,
        r#""3 minutes""#,
        "expected a time such as `300ms` or `2s`",
    ),
    (
        r#"#[get("/")] #[post("/")] async fn both(&self) -> Result<(), E>;"#,
        r#"#[post("/")]"#,
        "a method has one HTTP method and path",
    ),
    (
        "async fn unmarked(&self) -> Result<(), E>;",
        "unmarked",
        "the HTTP method is missing: write, for example, `#[get(\"/path\")]`",
    ),
    (
        r#"#[get("/")] async fn get(&self) -> Option<u8>;"#,
        "Option<u8>",
        "a method of a client returns `Result<T, CallError>`",
    ),
    (
        r#"#[get("/")] fn blocking(&self) -> Result<(), E>;"#,
        "fn",
        "the methods of a client are `async`",
    ),
    (
        r#"#[get("/")] async fn with_body(&self) -> Result<(), E> { Ok(()) }"#,
        "with_body",
        "the methods of a client have no body",
    ),
    (
        r#"#[get("/")] async fn changing(&mut self) -> Result<(), E>;"#,
        "changing",
        "the first argument must be `&self`",
    ),
    ("const LIMIT: u8;", "const LIMIT: u8;", "a client has only methods"),
];

/// Arguments of `#[service_client(…)]` with a mistake.
const ARGUMENTS: [(&str, &str, &str); 3] = [
    (
        r#"path = "/users""#,
        r#"#[service_client(path = "/users")]"#,
        "the name of the service is missing: write `#[service_client(name = \"…\")]`",
    ),
    (
        r#"name = "user", paht = "/users""#,
        "paht",
        "expected `name`, `group` or `path`",
    ),
    (
        r#"name = "user", path = "/users/""#,
        r#""/users/""#,
        "leave out the `/` at the end",
    ),
];

#[test]
fn errors_point_at_the_mistake() {
    let wrong_methods = METHODS.iter().map(|(method, at, message)| {
        let line = format!("#[service_client(name = \"user\")] trait Wrong {{ {method} }}");
        (line, *at, *message)
    });
    let wrong_arguments = ARGUMENTS.iter().map(|(arguments, at, message)| {
        let line = format!("#[service_client({arguments})] trait Wrong {{}}");
        (line, *at, *message)
    });
    let cases: Vec<_> = wrong_methods.chain(wrong_arguments).collect();
    let modules = (0..).zip(&cases).map(|(number, (line, _, _))| {
        // Each case is one line, so the line number identifies its error.
        format!("mod case{number} {{ use crate::E; use muster_sdk_macros::service_client; {line} }}\n")
    });
    let found = errors(&(modules.collect::<String>() + "pub struct E;\n"));
    for (number, (line, at, message)) in (1..).zip(&cases) {
        let expected = [((*at).to_owned(), (*message).to_owned())];
        assert_eq!(found.get(&number).map(Vec::as_slice), Some(&expected[..]), "{line}");
    }
}

/// Compiles `source`. Returns the errors of each line: the source that it points at, and the message.
///
/// This is a small part of what the crate `trybuild` does. That crate would bring eight others into the workspace.
fn errors(source: &str) -> BTreeMap<u64, Vec<(String, String)>> {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let package = Path::new(env!("CARGO_TARGET_TMPDIR")).join("errors");
    let manifest = format!(
        "[package]\nname = \"errors\"\nedition = \"2024\"\n[lib]\npath = \"lib.rs\"\n[workspace]\n\
         [dependencies]\nmuster-sdk-macros = {{ path = {:?} }}\n",
        here.join("../sdk-macros")
    );
    std::fs::create_dir_all(&package).unwrap();
    std::fs::write(package.join("Cargo.toml"), manifest).unwrap();
    std::fs::write(package.join("lib.rs"), source).unwrap();
    // Uses the versions of the workspace, so that nothing has to be downloaded.
    std::fs::copy(here.join("../../../Cargo.lock"), package.join("Cargo.lock")).unwrap();
    let output = Command::new(env!("CARGO"))
        .args(["check", "--offline", "--message-format=json", "--target-dir", "target"])
        .current_dir(&package)
        .output()
        .unwrap();
    let messages = String::from_utf8(output.stdout).unwrap();
    let mut errors = BTreeMap::<u64, Vec<_>>::new();
    for line in messages.lines() {
        let message: Value = serde_json::from_str(line).unwrap();
        let message = &message["message"];
        let spans = message["spans"].as_array().into_iter().flatten();
        for span in spans.filter(|span| message["level"] == "error" && span["is_primary"] == true) {
            let text = &span["text"][0];
            let column = |name: &str| text[name].as_u64().unwrap() as usize - 1;
            let source: String = text["text"].as_str().unwrap().chars().collect::<Vec<_>>()
                [column("highlight_start")..column("highlight_end")]
                .iter()
                .collect();
            let text = message["message"].as_str().unwrap().to_owned();
            let number = span["line_start"].as_u64().unwrap();
            errors.entry(number).or_default().push((source, text));
        }
    }
    assert!(!errors.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
    errors
}
