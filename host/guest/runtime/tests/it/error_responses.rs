//! What a client sees of a guest's uncaught error.

use crate::client::{ask, get};
use crate::node::Node;
use crate::server::serve_with;
use crate::sql::{module, write_notes};

const TABLES: &str = "[tables.notes]\nmaps = 'note:*'\ncolumns = { title = 'text' }\nsearch = ['title']\n";
const SEARCH: &str = "q=SELECT+1+FROM+notes_search+WHERE+notes_search+MATCH+%3F";

#[tokio::test]
async fn a_wrong_query_is_500_and_a_wrong_search_is_400() {
    for first_body in [0, 1000] {
        let node = Node::new();
        let module = module("error-responses", TABLES);
        let server = serve_with(&node, vec![module], |config| config.first_body = first_body).await;
        write_notes(&node, ["a"], "tea").await;
        for (query, status, text) in [
            ("q=SELECT+guest+FROM+notes+WHERE+id+%3D+%3F&p=guest".to_owned(), 500, "internal error\n"),
            ("q=SELEC+%3F&p=a".to_owned(), 500, "internal error\n"),
            (format!("{SEARCH}&p=%22tea"), 400, "invalid search text or value\n"),
            (format!("{SEARCH}&p=tea+AND"), 400, "invalid search text or value\n"),
            (format!("{SEARCH}&p=e-mail"), 400, "invalid search text or value\n"),
        ] {
            let response = get(server.addr(), &format!("/query/uncaught?{query}")).await;
            assert_eq!((response.status(), &*response.text()), (status, text), "{query}");
        }
        assert_eq!(ask(server.addr(), "HEAD", "/query/uncaught?q=SELEC&p=a", "").await.status(), 500);
        let caught = get(server.addr(), "/query/caught?q=SELEC&p=a").await;
        assert!(caught.status() == 400 && caught.text().contains("SELEC"), "{}", caught.text());
    }
}

#[tokio::test]
async fn an_error_that_is_for_the_operator_has_no_details() {
    for first_body in [0, 1000] {
        let node = Node::new();
        let module = module("error-responses-quota", "[quotas]\nops_per_sec = 1\n");
        let server = serve_with(&node, vec![module], |config| config.first_body = first_body).await;
        let response = get(server.addr(), "/flood/uncaught").await;
        assert_eq!((response.status(), &*response.text()), (429, "over quota; try again later\n"));
    }
}
