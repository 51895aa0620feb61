//! The tables of an uploaded module.

use super::sql::write_blog;
use super::support::{Site, TOKEN};
use crate::program::run_with;

const TOKENS: [(&str, &str); 1] = [("NX_API_TOKEN", TOKEN)];

#[test]
fn undeploy_deletes_the_tables_and_a_new_upload_builds_them_again() {
    let site = Site::new();
    write_blog(&site);
    let listed = site.numax("policy validate app.policy.toml").expect(0, &[]).out;
    assert!(listed.contains(r#"tables.articles = { maps = "article:*""#), "{listed}");
    let _node = site.serve("d", "");
    site.numax("import articles.jsonl --data d").expect(0, &[]);
    let folders = || std::fs::read_dir(site.path().join("d/tables")).unwrap().count();
    for _ in 0..2 {
        site.numax("deploy app.wasm --data d").expect(0, &[]);
        let titles =
            run_with(site.path(), &["sql", "app", "SELECT title FROM articles", "--data", "d"], &TOKENS);
        assert!(titles.expect(0, &[]).out.contains("First"));
        assert_eq!(folders(), 1);
        site.numax("undeploy app --data d").expect(0, &[]);
        assert_eq!(folders(), 0);
    }
}
