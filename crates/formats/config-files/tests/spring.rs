//! The check of YAML accepts and refuses what Spring Boot does.

use muster_config_files::check_syntax;
use std::process::Command;

const ACCEPTED: &[&str] = &[
    "",
    "a: \"x\"#note",
    "a: [x]#note",
    "a: [b,\tc]",
    "a:\n  b: '{\n    \"c\": 1\n}'\n  d: 2",
    "a:\n  b: [\n1,\n]",
    "a: b\t\nc: d\t# note",
    "a: \"b\n\t\n\"",
    "a: |\n  b\n  \tc",
    "a: |2-\n    b\n  c\nd: >+ # note\n",
    "a: ! b\nc: !!str 1\nd: !!int '0x1f'\ne: !!set {f}\ng: !!omap [h: 1]\ni: !!binary YQ==",
    "a: !<tag:yaml.org,2002:float> 1\nb: !!timestamp 2026-01-02 03:04:05",
    "%YAML 1.2\n%TAG !y! tag:yaml.org,2002:\n---\na: !y!str b\n...\n---\n",
    "1: a\n'1': b\n1.0: c\ny: d\nyes: e\n08: f\n8: g",
    "a: &a {x: 1}\nb:\n  <<: *a\n  <<: [*a]\n  x: 2",
    "a: &a 1\n*a: 2",
    "a: {{b}}",
    "a: &a {404: b}\nc: {<<: [*a]}\nd: ['404': e]",
    "a: {\"b\":1, c:d}",
    "a: \"\\ud83d\\ude00\\e\\ \"",
    "a: =\nb: 2026-13-45\nc: -\u{a0}",
    "a: 1\rb: 2\u{85}c: 3\u{2028}d: 4",
];

const REFUSED: &[&str] = &[
    "a: 1\n\t\nb: 2",
    "a:\t1",
    "a: [b,\t c]",
    "a: 'b'\t",
    "\t# note",
    "password: !Q2w#E4r",
    "password: !Q2w",
    "a: !Rule\n  b: 1",
    "a: !!java.util.Date {}",
    "a: !!int b",
    "a: !!map b",
    "a: !!binary Y",
    "a: @b@",
    "a: %b",
    "a: *",
    "a: *.html",
    "a: *b",
    "a: &b.c d",
    "a: &a [*a]",
    "a: &a 1\n---\nb: *a",
    "a: \"\\/\"",
    "a: \"c:\\dir\"",
    "a: 'b\n---\n'",
    "a: [http://b?c]",
    "a: [${b}]",
    "a: >b",
    "a: |\n    \n  b",
    "a: <<",
    "a:\n- 404: b",
    "a: &a {b: {on: c}}\nd: [*a]",
    "a: ._",
    "<<: 1",
    "a: \u{1}",
    "a: \u{7f}",
    "a: b\u{2028}c",
    "yes: a\non: b",
    "1: a\n0x1: b",
    "~: a\nnull: b",
    "~: a\n!!bool b: c",
    "a: 1\n\"\\x61\": 2",
    ": a",
    "a: 1\nb:2",
    "a: 1\n...\nb: 2",
    "%YAML 2.0\n---",
];

/// Each with whether Spring loads it.
fn edge_cases() -> Vec<(String, bool)> {
    let listed = [(ACCEPTED, true), (REFUSED, false)];
    let listed = listed
        .into_iter()
        .flat_map(|(texts, loads)| texts.iter().map(move |it| (it.to_string(), loads)));
    let deep = [50, 51].map(|levels| ("- ".repeat(levels) + "a", levels == 50));
    let long = [1024, 1025].map(|length| ("k".repeat(length) + ": a", length == 1024));
    listed.chain(deep).chain(long).collect()
}

#[test]
fn edge_cases_are_judged_as_by_spring() {
    for (text, loads) in edge_cases() {
        let result = check_syntax("yaml", &text);
        assert_eq!(result.is_ok(), loads, "{text:?}: {result:?}");
    }
}

#[rustfmt::skip]
const PIECES: &[&str] = &[
    "\n", "\n", "\n", "\n  ", "\n  ", "\n ", "\n    ", "\r\n", "\r", "\u{85}", "\u{2028}", " ", " ", "  ", "\t", "a", "b", "k: ", "a: ", "a:",
    ": ", ":", "- ", "-", "? ", "?", ",", ", ", "[", "]", "{", "}", "[]", "{}", "'", "\"", "''", "'a'", "\"a\"", "\\", "\\n", "\\x4", "#",
    " # c", "|", ">", "|-", ">2", "|\n", "+", "&x ", "*x", "&", "*", "!", "! ", "!t ", "!!str ", "!!int ", "!!float ", "!!map ", "!!seq ",
    "!!set ", "!!null ", "!!bool ", "!!omap ", "!!binary ", "---", "\n---\n", "\n...\n", "...", "%", "%YAML 1.1\n", "@", "`", "<<", "~", "1",
    "0", "0x", ".", "_", "e", "on", "yes", "=", "/", "${a:b}", "中", "😀", "\u{a0}",
];

const DOCUMENTS: &[&str] = &[
    "server:\n  port: 8080 # note\n  name: \"a b\"\n\nlist:\n- a\n- b: 'c'\n  d: e\n",
    "a: &x\n  b: 1\nc:\n  <<: *x\n  d: [1, {e: f}, \"g\"]\n",
    "a: |\n  one\n\n   two\nb: >-\n  three\nc: four\n  five\n",
    "a:\n  json: '{\n    \"b\": [1, 2]\n  }'\n---\na: {b: c,\n  d: [e: f]}\n",
    "? a\n: - b\n  - - c\n1: x\ntrue: y\n10: z\n",
];

/// Half are random pieces, and half are documents with a few random edits.
fn generated(count: usize) -> Vec<String> {
    let mut state = 1_u64;
    let mut below = |end: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (state >> 33) as usize % end
    };
    let text = |number: usize| {
        if number.is_multiple_of(2) {
            return (0..=below(8)).map(|_| PIECES[below(PIECES.len())]).collect();
        }
        let mut text: Vec<char> = DOCUMENTS[below(DOCUMENTS.len())].chars().collect();
        for _ in 0..=below(3) {
            let at = below(text.len());
            let end = text.len().min(at + below(3));
            text.splice(at..end, PIECES[below(PIECES.len())].chars());
        }
        text.into_iter().collect::<String>()
    };
    (0..count).map(text).collect()
}

/// Whether the check refuses the text on purpose, although Spring loads it. `syntax/yaml/mod.rs` lists these differences.
fn is_known(text: &str, message: &str) -> bool {
    let has = |parts: &[&str]| parts.iter().any(|part| text.contains(part));
    message.starts_with("no anchor") && has(&["<<: *x"]) && has(&["&x"])
        || message.starts_with("unknown tag") && has(&[" []", "<<: !", "!!set"])
}

fn loaded_by_spring(texts: &[String]) -> Vec<bool> {
    let compat = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/compat");
    let installed = Command::new(format!("{compat}/install.sh")).arg("yaml").status();
    assert!(installed.unwrap().success());
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, texts.join("\0")).unwrap();
    let output = Command::new("java")
        .args([
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-XX:-StackTraceInThrowable",
            "-Xss256k",
        ])
        .args(["-cp", ".cache/yaml/lib/*", "yaml/Load.java"])
        .arg(file.path())
        .current_dir(compat)
        .output()
        .unwrap();
    assert_eq!(
        output.stdout.len(),
        texts.len(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    output.stdout.iter().map(|verdict| *verdict == b'+').collect()
}

#[test]
#[ignore = "tools: needs Java and Maven"]
fn spring_loads_the_same_texts_as_the_check_accepts() {
    let edge_cases = edge_cases().into_iter().map(|(text, _)| text);
    let texts: Vec<_> = edge_cases.chain(generated(20_000)).collect();
    let verdicts = loaded_by_spring(&texts);
    let loaded = verdicts.iter().filter(|it| **it).count();
    assert!(
        loaded > texts.len() / 5 && loaded < texts.len() * 4 / 5,
        "{loaded} are valid"
    );
    let results = texts.iter().map(|text| (text, check_syntax("yaml", text)));
    let different = results
        .zip(verdicts)
        .filter(|((_, result), loads)| result.is_ok() != *loads);
    let different =
        different.filter(|((text, result), _)| !result.as_ref().is_err_and(|it| is_known(text, &it.message)));
    let different: Vec<_> = different.map(|(case, _)| format!("{case:?}")).collect();
    assert!(
        different.is_empty(),
        "{} differ:\n{}",
        different.len(),
        different.join("\n")
    );
}
