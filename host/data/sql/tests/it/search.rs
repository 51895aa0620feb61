//! Which words a search finds.

use numax_sql::{Database, Value};

use crate::common::{Node, query, show, tables};

fn notes() -> Node {
    let mut node = Node::new();
    let declaration = "[tables.notes]\nmaps = 'note:*'\ncolumns = { text = 'text', json = 'json' }\nsearch = ['text', 'json']";
    node.database = Database::open(&node.replica, node.folder.path(), tables(declaration)).unwrap();
    node
}

fn search(node: &Node, columns: &str, terms: &str) -> String {
    let sql = format!("SELECT {columns} FROM notes_search WHERE notes_search MATCH ? ORDER BY rank");
    show(&query(&node.database, &sql, &[Value::Text(terms.into())]).unwrap())
}

#[test]
fn a_search_finds_the_words_that_are_there_and_no_others() {
    let node = notes();
    // The column, its value, the terms that match, and those that do not.
    let cases = [
        (
            "json",
            r#"["list:\nmilk\tbread", "Z\u00fcrich R\u0026D"]"#,
            r#"milk|bread|Zürich|"R&D""#,
            "nmilk|u00fcrich",
        ),
        ("json", r#" {"a": "C:\\new \ud840\udc0b\u8336 cut\ud83d"} "#, "new|𠀋茶|cut", "ew|ud83d"),
        ("text", r"C:\new\table", r#"new|"C:\new""#, "ew|able"),
        ("text", "Tiếng Việt, Đà Nẵng, Łódź", "viet|VIỆT|Vie\u{323}\u{302}t|da + nang|lodz", "vie"),
        ("text", "Οδός мой Ёж שָׁלוֹם", "ΟΔΟΣ|МОЙ|мои\u{306}|ёж|שלום", "мои"),
        ("text", "Diyarbakır Isparta Işık İzmir", "DİYARBAKIR|ısparta|ışık|IŞIK|izmir", "ışın"),
        ("text", "Straße GROẞ FLUSS", "STRASSE|strasse|Straß*|groß|gross|Fluß", "strase"),
        ("text", "हिन्दी भाषा", "हिन्दी|हिन्*", "हिन्दू"),
        ("text", "我在北京喝乌龙茶，用iPhone15拍照", "北京|茶|乌龙茶|iphone15|用iph*", "京北|龙井"),
        ("text", "京都でほうじ茶とｺｰﾋｰとﾊﾟﾝ ＡＢＣ", "京都|ほうじ茶|コーヒー|パン|abc", "東京|ほうし|ハン"),
        ("text", "ชาเขียวอร่อย ข้าว", "เขียว|ชา|อร่อย|เข*", "ขาว"),
        ("text", "한국어 검색", "한국어|한국*", "하*"),
        ("text", "Numax™ is fun🦀 snake_case", "numax|fun|🦀|snake", "numaxtm"),
        (
            "text",
            "Red dragons fly",
            r#""red dragons"|drag*|text:fly|^red|NEAR(red fly, 1)"#,
            r#""red fly"|json:fly|drag"#,
        ),
    ];
    for (column, value, found, missed) in cases {
        node.set("note:a", column, value);
        for (terms, count) in [(found, "1"), (missed, "0")] {
            terms.split('|').for_each(|terms| assert_eq!(search(&node, "count(*)", terms), count, "{terms}"));
        }
        node.set("note:a", column, "null");
        found.split('|').for_each(|terms| assert_eq!(search(&node, "count(*)", terms), "0", "{terms}"));
    }
    assert_eq!(node.database.status().rebuilds, 1);
}

#[test]
fn highlights_and_snippets_show_the_stored_text() {
    let node = notes();
    node.set("note:a", "text", "Ở Việt Nam 喝乌龙茶 mỗi ngày");
    node.set("note:a", "json", r#"["a\nZ\u00fcrich b"]"#);
    let marked = "highlight(notes_search, 1, '<', '>'), highlight(notes_search, 2, '<', '>')";
    assert_eq!(
        search(&node, marked, "viet 乌龙 zurich"),
        r#"'Ở <Việt> Nam 喝<乌龙>茶 mỗi ngày'|'["a\n<Z\u00fcrich> b"]'"#
    );
    let snippet = "snippet(notes_search, 1, '<', '>', '…', 4), bm25(notes_search) < 0";
    assert_eq!(search(&node, snippet, "乌龙"), "'…喝<乌龙>茶…'|1");
    assert_eq!(node.select("SELECT id FROM notes_search(CAST(x'ff6e616dff' AS TEXT))"), "'a'");
}
