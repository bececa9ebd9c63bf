//! Dumps and CSV files that an operator imports.

use muster_text::tables::{Table, read};

const TABLES: [Table; 1] = [Table {
    name: "t",
    columns: &["a", "b"],
    required: &["a", "b"],
}];

/// Any file is read to its end, with lines that exist. Any text in a value comes back unchanged, and adds no row.
pub(crate) fn tables(input: &[u8]) {
    if let Ok(found) = read(input, &TABLES) {
        let lines = 1..=input.iter().filter(|byte| matches!(byte, b'\r' | b'\n')).count() + 1;
        assert!(found.rows.iter().all(|row| lines.contains(&row.line)));
        assert!(found.problems.iter().all(|problem| lines.contains(&problem.line)));
    }
    let text = format!("x{}", String::from_utf8_lossy(input));
    let (standard, escaped) = (text.replace('\'', "''"), text.replace('\\', r"\\"));
    let copied = escaped.replace('\n', r"\n").replace('\r', r"\r").replace('\t', r"\t");
    for file in [
        format!("INSERT INTO `t` VALUES ('{}',1);", escaped.replace('\'', r"\'")),
        format!("INSERT INTO public.t VALUES ('{standard}',1);"),
        format!("COPY t FROM stdin;\n{copied}\t1\n\\.\n"),
        format!("a;b\r\n\"{}\";1\r\n", text.replace('"', "\"\"")),
    ] {
        let found = read(file.as_bytes(), &TABLES).expect("the file is well formed");
        let values: Vec<_> = found.rows.iter().map(|row| row.text("a")).collect();
        assert_eq!((values, &found.problems[..]), (vec![Ok(&*text)], &[][..]), "{file}");
    }
}
