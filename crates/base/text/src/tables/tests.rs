use super::*;

const TABLES: [Table; 2] = [
    Table {
        name: "users",
        columns: &["name", "note", "enabled"],
        required: &["name", "note"],
    },
    Table {
        name: "configs",
        columns: &[],
        required: &["content"],
    },
];

fn rows(text: &str) -> Rows {
    read(text.as_bytes(), &TABLES).unwrap()
}

fn users(rows: &Rows) -> Vec<(&str, &str, bool)> {
    let rows = rows.of("users");
    rows.map(|it| {
        (
            it.text("name").unwrap(),
            it.text("note").unwrap(),
            it.flag("enabled").unwrap().unwrap(),
        )
    })
    .collect()
}

fn problems(text: &str) -> Vec<String> {
    rows(text).problems.iter().map(Problem::to_string).collect()
}

#[test]
fn the_files_of_every_tool_give_the_same_rows() {
    let mysqldump = "mysqldump: [Warning] Using a password can be insecure.\n-- MySQL dump\n/*!40101 SET NAMES utf8 */;\n\
        DROP TABLE IF EXISTS `users`;\nCREATE TABLE `users` (\n`enabled` bit(1) COMMENT 'a, (b',\n`name` decimal(3,1),\n\
        `note` text,\nPRIMARY KEY (`name`,`note`)\n) ENGINE=InnoDB;\nLOCK TABLES `users` WRITE;\n\
        INSERT INTO `users` VALUES (_binary '\u{1}','o\\'neil','a\\\\b\\r\\n;'),(_binary '\\0','bob','');\nUNLOCK TABLES;\n\
        DELIMITER ;;\nCREATE PROCEDURE p() BEGIN\nINSERT INTO users VALUES (1,'x','y');\nEND ;;\nDELIMITER ;\n";
    let sqlyog = "/*\r\nSQLyog\r\n*/\r\nUSE `nacos`;\r\ninsert  into `users`(`name`,`note`,`enabled`) values \r\n\
        ('o\\'neil','a\\\\b\\r\\n;',b'1'),\r\n('bob','',b'0');\r\n";
    let navicat = "SET NAMES utf8mb4;\nBEGIN;\nINSERT IGNORE INTO `users` VALUES ('o''neil', 0x615C620D0A3B, 0x01);\n\
        # comment\nREPLACE users VALUE (\"bob\", X'', FALSE) ON DUPLICATE KEY UPDATE name = VALUES(name);\nCOMMIT;";
    let dbeaver = "INSERT INTO nacos.USERS (NAME,note,enabled) VALUES\n\t ('o''neil','a\\\\b\r\n;',1)\n\
        INSERT INTO nacos.users VALUES (N'bob',/* ) */'',0)";
    let dbeaver_postgres = "INSERT INTO public.users (\"name\",note,enabled) VALUES ('o''neil','a\\b\r\n;'::text,true),\n\
        (E'bob','','f');";
    let pg_dump = "--\n\\restrict abc\nSET standard_conforming_strings = on;\nSELECT pg_catalog.set_config('a', '\\', false);\n\
        CREATE FUNCTION f() AS $_$\nINSERT INTO users VALUES ($1);$_$;\nALTER TABLE public.users OWNER TO nacos;\n\
        COPY public.users (name, note, enabled) FROM stdin;\no'neil\ta\\\\b\\r\\n;\tt\nbob\t\tf\n\\.\n\n\
        ALTER TABLE ONLY public.users\n    ADD CONSTRAINT k PRIMARY KEY (name);\n";
    let commas = "name,note,enabled\no'neil,\"a\\b\r\n;\",1\n\nbob,,0";
    let excel =
        "\u{feff}sep=;\r\nUsers;;;\r\nEnabled;NAME;Note;\r\nTRUE;o'neil;\"a\\b\r\n;\";\r\n;;;\r\nFALSE;bob;;\r\n";
    let tabs = "\"name\"\t\"note\"\t\"enabled\"\ro'neil\t\"a\\b\r\n;\"\tyes\rname\tnote\tenabled\rbob\t\tN\r";
    assert!(matches!(
        read(dbeaver.as_bytes(), &TABLES),
        Err(Cause::UnknownDialect(2))
    ));
    let options = Options {
        dialect: Some(Dialect::MySql),
        ..Options::default()
    };
    let named = read_with(dbeaver.as_bytes(), &TABLES, options, None).unwrap();
    assert_eq!(users(&named), users(&rows(mysqldump)));
    for text in [
        mysqldump,
        sqlyog,
        navicat,
        dbeaver_postgres,
        pg_dump,
        commas,
        excel,
        tabs,
    ] {
        let rows = rows(text);
        assert_eq!(rows.problems, [], "{text}");
        assert_eq!(
            users(&rows),
            [("o'neil", "a\\b\r\n;", true), ("bob", "", false)],
            "{text}"
        );
    }
}

#[test]
fn spaces_around_separators_go_only_if_the_header_has_them() {
    assert_eq!(
        users(&rows("name, note, enabled\nann, \"a b\", 1")),
        [("ann", "a b", true)]
    );
    assert_eq!(users(&rows("name,note,enabled\nann, a ,1")), [("ann", " a ", true)]);
}

#[test]
fn statements_in_values_and_comments_are_no_rows() {
    let dump = rows(
        "-- INSERT INTO users VALUES (1,2,1);\nINSERT INTO other VALUES ('\nINSERT INTO users VALUES (1,2,1);'),(f(1,2));",
    );
    assert_eq!((dump.rows.len(), dump.problems.len()), (0, 0));
    assert_eq!(dump.other_tables, [("other".to_owned(), 2)].into());
    let titled = rows("Accounts\nINSERT INTO users (id,name,note,enabled) VALUES (1,'a','b',1);");
    assert_eq!((users(&titled), titled.problems.len()), (vec![("a", "b", true)], 1));
    let csv = rows("id,content\n1,\"\nINSERT INTO users VALUES (1,2,1);\"");
    assert_eq!(csv.rows.iter().map(|row| row.table).collect::<Vec<_>>(), ["configs"]);
}

#[test]
fn what_is_not_understood_is_reported_with_its_line() {
    for (second_line, expected) in [
        ("INSERT INTO users VALUES ('a','b');", "has 2 values for 3 columns"),
        (
            "INSERT INTO users VALUES ('a','b',1) ('c','d',1);",
            "a comma or a semicolon is missing",
        ),
        ("INSERT INTO users VALUES ('a','b", "cut off"),
        ("INSERT INTO users VALUES ('a','b',1),", "not complete"),
        ("INSERT INTO users SELECT * FROM old;", "only inserts with VALUES"),
        ("INSERT INTO configs VALUES (1);", "columns of configs are unknown"),
        ("INSERT INTO two.users VALUES ('a','b',1);", "a second database"),
        (
            "ALTER TABLE users ADD x int FIRST; INSERT users VALUES (1,2,1);",
            "are unknown",
        ),
        ("UPDATE users SET enabled = 0;", "UPDATE changes users"),
        ("delete from `users`;", "DELETE changes users"),
        ("INSRT INTO users VALUES ('a','b',1);", "not understood"),
        ("COPY users FROM stdin;\na\tb\tt", "cut off"),
        ("/* open", "no end"),
    ] {
        let found = problems(&format!("INSERT INTO one.users VALUES ('x','y',1);\r\n{second_line}"));
        let fits = found.len() == 1 && found[0].starts_with("line 2: ") && found[0].contains(expected);
        assert!(fits, "{second_line}: {found:?}");
    }
    assert_eq!(
        problems("name,note\r\n\r\na\r\nb,\"1\r\n2\"\r\nc,d,e\r\nf,\"g\r\nh,i\r\n"),
        [
            "line 3: a row of users has 1 values for 2 columns",
            "line 6: a row of users has 3 values for 2 columns",
            "line 7: a quotation mark is not closed"
        ]
    );
}

#[test]
fn a_value_that_cannot_be_read_fails_only_when_it_is_asked_for() {
    let dump = b"INSERT INTO users (name,a,b,c,d,e) VALUES ('ann',now(),_binary '\xac\xed\\0','x' || 'y',NULL,-2.5);";
    let rows = read(dump, &TABLES).unwrap();
    let row = &rows.rows[0];
    assert_eq!((row.text("name"), row.text("e")), (Ok("ann"), Ok("-2.5")));
    assert_eq!((row.optional("d"), row.flag("enabled")), (Ok(None), Ok(None)));
    assert_eq!(
        row.text("b").unwrap_err().to_string(),
        "line 1: users.b is not valid UTF-8; if the file has another encoding, such as GBK, name it (option --encoding)"
    );
    assert!(row.optional("a").is_err() && row.optional("c").is_err());
    assert!(row.flag("d").is_err() && row.flag("e").is_err());
}

#[test]
fn a_backslash_inside_a_character_of_gbk_is_no_escape() {
    // The second byte of the last character is that of a backslash.
    let note = "\u{914d}\u{7f6e}\u{8aa0}";
    let dump = format!("INSERT INTO users VALUES ('ann','{note}',1);");
    let (bytes, encoding) = (encoding_rs::GBK.encode(&dump).0, "gbk".parse().ok());
    let options = Options {
        encoding,
        ..Options::default()
    };
    assert_eq!(
        users(&read_with(&bytes, &TABLES, options, None).unwrap()),
        [("ann", note, true)]
    );
    let unnamed = Options {
        dialect: Some(Dialect::MySql),
        ..Options::default()
    };
    let refusal = read_with(&bytes, &TABLES, unnamed, None).unwrap().problems.remove(0);
    assert!(refusal.to_string().contains("--encoding"), "{refusal}");
}

#[test]
fn another_file_is_refused_and_reading_stops_after_many_problems() {
    let error = read(b"ann,x,1", &TABLES).unwrap_err().to_string();
    assert!(error.ends_with("such as name,note or content"), "{error}");
    assert!(matches!(read(b" \n", &TABLES), Err(Cause::Empty)));
    let found = problems(&format!("BEGIN ;{}", "x;".repeat(5_000)));
    assert_eq!(found.len(), 1_001);
    assert!(found[1_000].contains("the rest is not read"));
}

fn patched(statements: &str) -> Rows {
    let options = Options {
        encoding: None,
        values_max: 1_000,
        applies_changes: true,
        dialect: (!statements.contains("public.")).then_some(Dialect::MySql),
    };
    let dump = format!("INSERT INTO users VALUES ('ann','a a',1), ('bob','a',1);\n{statements}");
    read_with(dump.as_bytes(), &TABLES, options, None).unwrap()
}

#[test]
fn updates_and_deletes_change_the_rows_before_them() {
    for (statements, expected) in [
        (
            "UPDATE users SET note = REPLACE(note, 'a', 'b') WHERE name = 'ann';",
            "b b|a",
        ),
        (
            "update `users` set `note`=replace(REPLACE(`note`,'a','bc'),'b','')",
            "c c|c",
        ),
        (
            "UPDATE users SET note = CONCAT(note, '\\n'), x = MD5(f(1, 2)) WHERE name IN ('bob', 'x');",
            "a a|a\n",
        ),
        (
            "UPDATE users SET x = NOW(), note = 'n' WHERE enabled = 1 AND name = \"bob\";",
            "a a|n",
        ),
        (
            "UPDATE public.users SET \"note\" = replace(\"note\", 'a', '\\'::text) WHERE name = 'bob'::text AND enabled = 1;",
            "a a|\\",
        ),
        ("UPDATE users SET note = 'n'::text WHERE name = 'Ann';", "a a|a"),
        ("UPDATE users SET note = REPLACE(note, '', 'b');", "a a|a"),
        ("UPDATE users SET note = 'n' WHERE x = 1 AND name = 'eve';", "a a|a"),
        (
            "UPDATE users SET x = 1; UPDATE users SET note = 'n' WHERE x = 1;",
            "n|n",
        ),
        (
            "UPDATE users SET note = 'n'; INSERT INTO users VALUES ('eve','e',1);",
            "n|n|e",
        ),
        (
            "DELETE FROM users WHERE name = 'ann'; UPDATE other SET a = b LIMIT 1;",
            "a",
        ),
        (
            "INSERT INTO users (name, note, enabled) OVERRIDING SYSTEM VALUE VALUES ('eve','e',1);",
            "a a|a|e",
        ),
        (
            "INSERT INTO public.users OVERRIDING SYSTEM VALUE VALUES ('eve','e',1);",
            "a a|a|e",
        ),
    ] {
        let rows = patched(statements);
        let notes: Vec<_> = users(&rows).into_iter().map(|(_, note, _)| note).collect();
        assert_eq!(
            (&*notes.join("|"), &*rows.problems),
            (expected, &[][..]),
            "{statements}"
        );
    }
}

#[test]
fn a_change_that_is_not_understood_is_never_guessed() {
    let doubling = "UPDATE users SET note = REPLACE(note, 'a', 'aa');".repeat(64);
    for (statement, expected) in [
        (
            "UPDATE users SET note = 'n' WHERE name = 'ann' OR name = 'bob';",
            "only conditions",
        ),
        ("UPDATE users SET note = 'n' WHERE name LIKE 'a%';", "only conditions"),
        ("UPDATE users SET note = 'n' LIMIT 1;", "only conditions"),
        ("DELETE FROM users WHERE name = 'ann' || 'x';", "only conditions"),
        ("UPDATE users u SET u.note = 'n';", "SET must follow"),
        ("UPDATE users SET note = 'n' WHERE id = 1;", "does not have"),
        (
            "UPDATE users SET note = REPLACE(name, 'a', 'b');",
            "users.note is an expression",
        ),
        (
            "UPDATE users SET note = REPLACE(note, 'a', NULL);",
            "users.note is an expression",
        ),
        ("UPDATE users SET note = 'n' || note;", "users.note is an expression"),
        ("UPDATE users SET note = REPLACE(note, 'a', 'b'", "a bracket is missing"),
        (&doubling, "change too much"),
        (
            &"INSERT INTO users VALUES (1,2,1);".repeat(200),
            "more than 1000 values",
        ),
    ] {
        let rows = patched(statement);
        let problem = rows
            .problems
            .first()
            .cloned()
            .or_else(|| rows.rows[0].text("note").err());
        let fits = problem
            .as_ref()
            .is_some_and(|it| it.line == 2 && it.message.contains(expected));
        assert!(fits, "{statement}: {problem:?}");
    }
}
