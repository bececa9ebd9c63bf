//! Checks the Markdown pages: every link leads to a file and a heading, and a Chinese page has the commands of its English page.

use anyhow::{Context, Result, ensure};
use std::fs;
use std::path::{Path, PathBuf};

/// Files of these kinds can name pages in comments and texts.
const SOURCES: [&str; 9] = ["rs", "toml", "yaml", "py", "sh", "service", "java", "js", "mjs"];

/// Checks all pages and sources below `root`.
///
/// # Errors
/// Fails with all broken links, and all Chinese pages whose blocks of code differ.
pub(crate) fn check(root: &Path) -> Result<()> {
    let mut problems = Vec::new();
    for file in files(root)? {
        let name = file.strip_prefix(root)?;
        let is_page = has_extension(&file, &["md"]);
        if !is_page && !has_extension(&file, &SOURCES) {
            continue;
        }
        let text = fs::read_to_string(&file).with_context(|| name.display().to_string())?;
        let (base, targets) = if is_page {
            (file.parent().unwrap_or(root), links(&text))
        } else {
            (root, named_pages(&text))
        };
        let broken = targets.iter().filter(|target| !exists(base, target, &text));
        problems.extend(broken.map(|target| format!("{}: {target} does not exist", name.display())));
        if let Some(english) = english_page(name).filter(|_| is_page) {
            let original = fs::read_to_string(root.join(&english)).with_context(|| english.clone())?;
            if !code(&text).eq(code(&original)) {
                problems.push(format!(
                    "{}: the blocks of code differ from those of {english}",
                    name.display()
                ));
            }
        }
    }
    ensure!(problems.is_empty(), "\n{}", problems.join("\n"));
    println!("all links work");
    Ok(())
}

/// Returns the files below `folder`, without hidden folders and what builds have written or downloaded.
pub(crate) fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let kind = entry.file_type()?;
        if kind.is_file() {
            found.push(entry.path());
        } else if kind.is_dir() && !name.starts_with('.') && name != "target" && name != "node_modules" {
            found.extend(files(&entry.path())?);
        }
    }
    found.sort();
    Ok(found)
}

pub(crate) fn has_extension(file: &Path, extensions: &[&str]) -> bool {
    file.extension()
        .is_some_and(|it| extensions.iter().any(|one| it == *one))
}

/// Returns the path of the English page that a Chinese page translates.
fn english_page(page: &Path) -> Option<String> {
    let page = page.to_str().filter(|page| page.contains("zh-CN"))?;
    Some(page.replace("zh-CN/", "").replace(".zh-CN", ""))
}

/// Returns each line of a page, and whether it belongs to a block of code.
fn lines(page: &str) -> impl Iterator<Item = (&str, bool)> {
    let mut in_code = false;
    page.lines().map(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        in_code ^= is_fence;
        (line, in_code || is_fence)
    })
}

fn prose(page: &str) -> impl Iterator<Item = &str> {
    lines(page).filter_map(|(line, is_code)| (!is_code).then_some(line))
}

fn code(page: &str) -> impl Iterator<Item = &str> {
    lines(page).filter_map(|(line, is_code)| is_code.then_some(line))
}

/// Returns the targets of the links and pictures of a page, except those on other servers.
fn links(page: &str) -> Vec<String> {
    let text = prose(page).collect::<Vec<_>>().join("\n");
    let outside_code: String = text.split('`').step_by(2).collect();
    let targets = outside_code
        .split("](")
        .skip(1)
        .filter_map(|rest| rest.split(')').next());
    targets
        .filter(|target| !target.contains("://"))
        .map(str::to_owned)
        .collect()
}

/// Returns the paths of pages in `docs/` and of READMEs in other folders that a source file names.
fn named_pages(source: &str) -> Vec<String> {
    let words = source.split(|letter: char| !letter.is_ascii_alphanumeric() && !"/._-#".contains(letter));
    let paths = words.map(|word| word.trim_end_matches('.').trim_start_matches("../"));
    let is_page = |path: &&str| {
        let file = Path::new(path.split('#').next().unwrap_or(path));
        let is_readme = file.ends_with("README.md") && file.is_relative() && path.contains('/');
        is_readme || file.starts_with("docs") && has_extension(file, &["md"])
    };
    paths.filter(is_page).map(str::to_owned).collect()
}

/// Returns whether `target` names a file below `base` and one of its headings. A target without a file is in `own_page`.
fn exists(base: &Path, target: &str, own_page: &str) -> bool {
    match target.split_once('#') {
        None => base.join(target).exists(),
        Some(("", anchor)) => has_heading(own_page, anchor),
        Some((file, anchor)) => fs::read_to_string(base.join(file)).is_ok_and(|page| has_heading(&page, anchor)),
    }
}

fn has_heading(page: &str, wanted: &str) -> bool {
    let mut headings = prose(page).filter(|line| line.starts_with('#'));
    headings.any(|line| anchor(line.trim_start_matches('#').trim()) == wanted)
}

/// Returns the anchor that GitHub gives to a heading.
pub(crate) fn anchor(heading: &str) -> String {
    let kept = heading
        .chars()
        .filter(|letter| letter.is_alphanumeric() || " -_".contains(*letter));
    kept.collect::<String>().to_lowercase().replace(' ', "-")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a folder with these files. `D` in a text stands for the folder of the pages, so that this
    /// file names no page.
    fn problems(files: &[(&str, &str)]) -> String {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let file = root.path().join(name.replace("D/", "docs/"));
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text.replace("D/", "docs/")).unwrap();
        }
        check(root.path()).map_or_else(|error| error.to_string(), |()| String::new())
    }

    #[test]
    fn links_to_files_folders_and_headings_that_exist_pass() {
        let links = "# Top\n[a](D/a.md#get-v3a-now_ok) [b](docs) [c](#top) [d](https://example.org/x) `[e](no.md)`\n```\n[f](no.md)\n```";
        let page = "## GET `/v3/a`, now_ok\n[up](../top.md#top)";
        let source = "// See D/a.md.";
        assert_eq!(problems(&[("top.md", links), ("D/a.md", page), ("a.rs", source)]), "");
    }

    #[test]
    fn a_missing_file_or_heading_is_named_with_its_page() {
        for target in ["no.md", "b.md#other", "b.md#comment", "#here", "no.png"] {
            let link = format!("[a text on\ntwo lines]({target})");
            let found = problems(&[("a.md", &link), ("b.md", "# Here\n```\n# comment\n```")]);
            assert_eq!(found, format!("\na.md: {target} does not exist"));
        }
    }

    #[test]
    fn a_source_that_names_a_missing_page_fails() {
        for text in ["// See `D/no.md`.", "# D/no.md.", "include_str!(\"../../D/no.md\")"] {
            assert!(problems(&[("a.rs", text)]).contains("no.md does not exist"), "{text}");
        }
    }

    #[test]
    fn a_chinese_page_must_have_the_commands_of_its_english_page() {
        for (english, chinese) in [("README.md", "README.zh-CN.md"), ("D/a.md", "D/zh-CN/a.md")] {
            let original = (english, "Start:\n```\nmuster dev\n```");
            assert_eq!(
                problems(&[original, (chinese, "Other words:\n```\nmuster dev\n```")]),
                ""
            );
            let found = problems(&[original, (chinese, "Start:\n```\nmuster server\n```")]);
            assert!(found.contains("the blocks of code differ"), "{found}");
        }
    }

    #[test]
    fn pages_in_built_and_hidden_folders_are_not_checked() {
        assert_eq!(
            problems(&[("target/a.md", "[a](no.md)"), (".cache/a.md", "[a](no.md)")]),
            ""
        );
    }
}
