//! Dumps of Nacos's database. History and gray versions are not read.

use crate::bundle::{Bundle, Collector, Error, Limits, PATH_CHARS_MAX};
use crate::md5_of;
use crate::syntax::format_of;
use muster_model::{ConfigDraft, ErrorKind, ErrorMessage, HasKind};
use muster_text::Encoding;
use muster_text::tables::{self, Dialect, Options, Problem, Row, Rows, Table};
use std::collections::BTreeMap;

const CONFIGS: &str = "config_info";
const TAGS: &str = "config_tags_relation";
const NAMESPACES: &str = "tenant_info";
const GRAY_TABLES: [&str; 3] = ["config_info_gray", "config_info_beta", "config_info_tag"];

/// A row of [`CONFIGS`] has about 20 columns, and a tag has 7.
const VALUES_PER_ENTRY: usize = 48;
const WAY_OUT: &str = "correct or remove that statement, or load the file into a database and import a new dump of it";

/// The order of the columns differs between versions, so a dump must name them.
const GARBLED: &str =
    "it has lost characters, and lacks the MD5 of its row; dump again with --default-character-set=utf8mb4";

const fn table(name: &'static str, required: &'static [&'static str]) -> Table {
    Table {
        name,
        columns: &[],
        required,
    }
}

const TABLES: [Table; 3] = [
    table(CONFIGS, &["data_id", "group_id", "content"]),
    table(TAGS, &["id", "tag_name"]),
    table(NAMESPACES, &["tenant_id", "tenant_name"]),
];

pub(crate) fn read(
    file: &[u8],
    limits: Limits,
    dialect: Option<Dialect>,
    encoding: Option<Encoding>,
) -> Result<Bundle, Error> {
    limits.check(0, file.len() as u64)?;
    let options = Options {
        values_max: limits.entries.saturating_mul(VALUES_PER_ENTRY),
        applies_changes: true,
        dialect,
        encoding,
    };
    let rows = tables::read_with(file, &TABLES, options, Some(has_right_md5));
    let rows = rows.map_err(|cause| Error::Unreadable(cause.kind().with(format!("the file {cause}"))))?;
    limits.check(rows.of(CONFIGS).count() + rows.of(NAMESPACES).count(), 0)?;
    let collected = rows.problems.first().cloned().map_or_else(|| collect(&rows), Err);
    collected
        .map_err(|problem| bad_statement(&problem))?
        .finish()
        .map_err(|_| Error::NoRows)
}

fn bad_statement(problem: &Problem) -> Error {
    Error::Unreadable(ErrorMessage {
        kind: problem.kind,
        text: match problem.kind {
            ErrorKind::ValueIsBinary => problem.to_string(),
            _ => format!("{problem}; {WAY_OUT}"),
        },
        dump_line: Some(problem.line),
    })
}

/// People edit dumps without correcting this column, so a wrong MD5 proves nothing.
fn has_right_md5(row: &Row) -> bool {
    let values = row.text("md5").ok().zip(row.text("content").ok());
    values.is_some_and(|(md5, content)| md5.eq_ignore_ascii_case(&md5_of(content)))
}

fn collect(rows: &Rows) -> Result<Collector, Problem> {
    let mut collector = Collector::default();
    for row in rows.of(NAMESPACES) {
        let (name, description) = (or_empty(row, "tenant_name")?, or_empty(row, "tenant_desc")?);
        collector.declare(row.text("tenant_id")?, name, description);
    }
    let mut tags: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for row in rows.of(TAGS) {
        tags.entry(row.text("id")?).or_default().push(row.text("tag_name")?);
    }
    // A database for Nacos 2 and 3 has rows for the empty namespace and for `public`. Nacos 3 serves the latter, so they win.
    let mut configs: Vec<_> = rows.of(CONFIGS).collect();
    configs.sort_by_key(|row| or_empty(row, "tenant_id") == Ok("public"));
    for row in configs {
        let id = row.text("data_id")?;
        let detail = |column| or_empty(row, column).map(|text| (!text.is_empty()).then(|| text.to_owned()));
        let draft = ConfigDraft {
            content: row.text("content")?.to_owned(),
            format: detail("type")?.or_else(|| Some(format_of(id).to_owned())),
            app: detail("app_name")?,
            description: detail("c_desc")?,
            tags: tags.remove(or_empty(row, "id")?).map(|tags| tags.join(",")),
            data_key: detail("encrypted_data_key")?,
            ..ConfigDraft::default()
        };
        if let Some(path) = path_with_wrong_md5(row)? {
            if is_garbled(&draft.content) {
                collector.skip(&path, ErrorKind::EntryGarbled.with(GARBLED));
                continue;
            }
            collector.bundle.with_stale_md5.push(path);
        }
        collector.add(Some(or_empty(row, "tenant_id")?), row.text("group_id")?, id, draft);
    }
    for table in GRAY_TABLES.iter().filter(|it| rows.other_tables.contains_key(**it)) {
        collector.skip(
            table,
            ErrorKind::GrayNotImported.with("gray versions are not imported; publish them again"),
        );
    }
    Ok(collector)
}

fn path_with_wrong_md5(row: &Row) -> Result<Option<String>, Problem> {
    // A script can leave the column out, or compute it.
    let has_md5 = row.text("md5").is_ok_and(|md5| !md5.is_empty());
    if !has_md5 || has_right_md5(row) {
        return Ok(None);
    }
    let namespace = match or_empty(row, "tenant_id")? {
        "" => "public",
        id => id,
    };
    let path = format!("{namespace}/{}/{}", row.text("group_id")?, row.text("data_id")?);
    Ok(Some(path.chars().take(PATH_CHARS_MAX).collect()))
}

/// A dump in a character set without Chinese has `?` for each such character, and only the MD5 tells. A single question mark is in each
/// URL with parameters.
fn is_garbled(content: &str) -> bool {
    content.contains("??") || content.contains(char::REPLACEMENT_CHARACTER)
}

fn or_empty<'a>(row: &'a Row, column: &str) -> Result<&'a str, Problem> {
    Ok(row.optional(column)?.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(file: &[u8], limits: Limits) -> Result<Bundle, Error> {
        super::read(file, limits, None, None)
    }

    /// A dump with one configuration, whose statement fits every database.
    fn neutral(written: &str, md5_of: &str) -> String {
        let md5 = crate::md5_of(md5_of);
        format!("INSERT INTO config_info (data_id, group_id, content, md5) VALUES ('a', 'G', '{written}', '{md5}');\n")
    }

    #[test]
    fn a_content_that_lacks_the_md5_of_its_row_is_named_and_left_out_if_it_is_garbled() {
        for (written, md5_of, garbled, stale) in [
            ("a: ??", "a: \u{914d}\u{7f6e}", 1, 0),
            ("a: ??", "a: ??", 0, 0),
            ("a: b?c", "edited", 0, 1),
        ] {
            let bundle = read(neutral(written, md5_of).as_bytes(), Limits::UPLOAD).unwrap();
            let contents = Vec::from_iter(bundle.items.iter().map(|it| &*it.draft.content));
            assert_eq!((contents, bundle.unreadable()), (vec![written; 1 - garbled], garbled));
            assert_eq!(bundle.with_stale_md5, vec!["public/G/a"; stale]);
        }
    }

    #[test]
    fn the_md5_or_the_syntax_decides_what_a_backslash_means() {
        for (written, md5_of, content) in [
            (r"^1\d{10}$ D:\new", r"^1\d{10}$ D:\new", r"^1\d{10}$ D:\new"),
            (r"a\nb", "a\nb", "a\nb"),
            (r"`x` D:\", "edited", r"`x` D:\"),
            (r"it\'s\n", "edited", "it's\n"),
        ] {
            let bundle = read(neutral(written, md5_of).as_bytes(), Limits::UPLOAD).unwrap();
            assert_eq!(bundle.items[0].draft.content, content);
        }
    }

    #[test]
    fn a_dump_whose_backslashes_nothing_explains_needs_a_dialect() {
        let contradicting = neutral(r"D:\new", r"D:\new") + &neutral(r"D:\new", "D:\new");
        for dump in [neutral(r"D:\new", "edited"), contradicting] {
            let error = read(dump.as_bytes(), Limits::UPLOAD).unwrap_err().to_string();
            assert!(error.contains("line 1") && error.contains("--dialect"), "{error}");
            for (dialect, content) in [(Dialect::MySql, "D:\new"), (Dialect::Standard, r"D:\new")] {
                let bundle = super::read(dump.as_bytes(), Limits::UPLOAD, Some(dialect), None).unwrap();
                assert_eq!(bundle.items[0].draft.content, content);
            }
        }
    }

    #[test]
    fn the_md5_counts_more_than_the_quotes_of_a_name_or_a_named_dialect() {
        for (name, content) in [("`config_info`", r"D:\new"), ("\"config_info\"", "D:\new")] {
            let dump = neutral(r"D:\new", content).replace("config_info", name);
            assert_eq!(
                read(dump.as_bytes(), Limits::UPLOAD).unwrap().items[0].draft.content,
                content
            );
        }
        let named = super::read(
            neutral(r"D:\new", r"D:\new").as_bytes(),
            Limits::UPLOAD,
            Some(Dialect::MySql),
            None,
        );
        assert!(named.unwrap_err().to_string().contains("another database"));
    }

    #[test]
    fn a_dump_without_rows_is_called_so() {
        for dump in [
            "-- MySQL dump\n/*!40101 SET NAMES utf8 */;\nDROP TABLE IF EXISTS `config_info`;\n",
            "--\n-- PostgreSQL database dump\n--\n\\restrict abc\nSET statement_timeout = 0;\n",
            "/* no tables */\n",
        ] {
            assert_eq!(read(dump.as_bytes(), Limits::UPLOAD), Err(Error::NoRows), "{dump}");
        }
    }

    const DUMP: &str = r"CREATE TABLE `config_info` (`id` bigint(20), `data_id` text, `group_id` text, `content` longtext,
          `md5` text, `tenant_id` text, `c_desc` text, `type` text, PRIMARY KEY (`id`));
        INSERT INTO `config_info` VALUES (1,'a.yml','G','a: \'1\'\r\n','wrong','dev','first',NULL),
          (2,'b','G','new','','public',NULL,'json'), (3,'b','G','old','','',NULL,'json'), (4,'c d','G','x','','',NULL,NULL);
        INSERT INTO config_tags_relation (id, tag_name) VALUES (1,'x'), (1,'y');
        INSERT INTO config_info_beta (id, content) VALUES (1,'x');
        INSERT INTO tenant_info (tenant_id, tenant_name, tenant_desc) VALUES ('dev','Development',NULL), ('public','public','');";

    #[test]
    fn a_dump_gives_configurations_with_tags_and_namespaces() {
        let bundle = read(DUMP.as_bytes(), Limits::UPLOAD).unwrap();
        let paths: Vec<_> = bundle.items.iter().map(|item| item.path(true)).collect();
        assert_eq!(paths, ["dev/G/a.yml", "public/G/b"]);
        let expected = ConfigDraft {
            content: "a: '1'\r\n".to_owned(),
            format: Some("yaml".to_owned()),
            description: Some("first".to_owned()),
            tags: Some("x,y".to_owned()),
            ..ConfigDraft::default()
        };
        assert_eq!(bundle.items[0].draft, expected);
        assert_eq!(bundle.items[1].draft.content, "new");
        let names: Vec<_> = bundle.namespaces.iter().map(|it| &*it.name).collect();
        assert_eq!(names, ["Development"]);
        let skipped: Vec<_> = bundle.skipped.iter().map(|it| &*it.name).collect();
        assert_eq!(skipped, ["G/c d", "public/G/b", "config_info_beta"]);
    }

    #[test]
    fn a_dump_that_is_cut_off_or_has_no_configurations_is_refused() {
        let cut = &DUMP[..DUMP.find("old").unwrap()];
        let error = read(cut.as_bytes(), Limits::UPLOAD).unwrap_err();
        assert!(error.to_string().starts_with("line "), "{error}");
        let other = b"INSERT INTO users (username) VALUES ('a');";
        assert_eq!(read(other, Limits::UPLOAD), Err(Error::NoRows));
    }

    #[test]
    fn a_patch_is_applied_or_refused_with_its_line_and_the_way_out() {
        let patched = |condition: &str| {
            let set = "SET content = REPLACE(content, '1', '2'), md5 = MD5(content), gmt_modified = NOW()";
            let dump = format!("{DUMP}\nUPDATE config_info {set} WHERE {condition};");
            read(dump.as_bytes(), Limits::UPLOAD)
        };
        let bundle = patched("data_id = 'a.yml' AND tenant_id = 'dev'").unwrap();
        assert_eq!(bundle.items[0].draft.content, "a: '2'\r\n");
        let error = patched("id > 1").unwrap_err().to_string();
        assert!(
            error.starts_with("line 8: UPDATE") && error.ends_with(WAY_OUT),
            "{error}"
        );
    }
}
