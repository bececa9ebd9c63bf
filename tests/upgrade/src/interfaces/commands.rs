//! The commands and the settings of a program, from its own descriptions.

use super::Interfaces;
use crate::program::Program;
use regex_lite::Regex;

/// Returns the interfaces of the kinds `command` and `setting`.
///
/// # Errors
/// Fails if the program does not describe itself.
pub fn of_program(program: &Program) -> anyhow::Result<Interfaces> {
    let mut all = Interfaces::default();
    let mut open = vec![Vec::<String>::new()];
    while let Some(words) = open.pop() {
        let arguments: Vec<&str> = words.iter().map(String::as_str).chain(["-h"]).collect();
        let help = program.run(&arguments)?;
        all.add(
            format!("command muster {}", words.join(" ")).trim().to_owned(),
            parts(&help)?,
        );
        let names = commands(&help).filter_map(|line| line.split_whitespace().next());
        let names = names.filter(|name| *name != "help");
        open.extend(names.map(|name| [words.clone(), vec![name.to_owned()]].concat()));
    }
    let mut table = String::new();
    for line in program.run(&["config-page"])?.lines() {
        let quoted = line.split('`').nth(1).unwrap_or_default();
        if line.starts_with("## ") {
            table = quoted.trim_matches(['[', ']']).to_owned();
        } else if line.starts_with("| `") {
            all.add(format!("setting [{table}]"), [quoted.to_owned()]);
        }
    }
    Ok(all)
}

/// `muster -h` has several lists of commands.
fn commands(help: &str) -> impl Iterator<Item = &str> {
    let titles = help
        .lines()
        .filter(|line| !line.starts_with(' ') && line.to_lowercase().ends_with("commands:"));
    titles.flat_map(move |title| section(help, title))
}

fn section<'h>(help: &'h str, title: &'h str) -> impl Iterator<Item = &'h str> {
    let lines = help.lines().skip_while(move |line| *line != title).skip(1);
    lines.take_while(|line| !line.is_empty())
}

/// Returns the flags, their environment variables and their values, and each number of arguments that the command takes.
fn parts(help: &str) -> anyhow::Result<Vec<String>> {
    let flag = Regex::new(r"^ +(?:(-\w), )?(--[\w-]+)( <)?")?;
    let (variable, values) = (Regex::new(r"\[env: (\w+)")?, Regex::new(r"\[possible values: (.*?)\]")?);
    let mut parts = Vec::new();
    for line in help.lines() {
        let mut name = "argument".to_owned();
        if let Some(found) = flag.captures(line) {
            name = format!("{}{}", &found[2], if found.get(3).is_some() { "=" } else { "" });
            parts.extend(found.get(1).map(|short| short.as_str().to_owned()));
            parts.push(name.clone());
        }
        parts.extend(variable.captures(line).map(|found| found[1].to_owned()));
        if let Some(found) = values.captures(line) {
            parts.extend(found[1].split(", ").map(|value| format!("{name} {value}")));
        }
    }
    let arguments: Vec<&str> = section(help, "Arguments:").map(str::trim).collect();
    let required = arguments.iter().filter(|line| line.starts_with('<')).count();
    parts.extend((required..=arguments.len()).map(|count| format!("{count} arguments")));
    Ok(parts)
}
