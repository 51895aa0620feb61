use numax::Error;
use numax::http::{Request, RequestExt as _};
use numax::sql::{self, Value};

const POLICY: &str = r#"
version = 1

[database]
name   = "test"
schema = "tests/app_data/schema.sql"

[capabilities]
network.serve = true
"#;

const INSERT: &str = "INSERT INTO users (name) VALUES (?)";

#[test]
fn a_statement_reports_its_rows_its_changes_and_the_last_id() -> numax::Result {
    numax::test::policy(POLICY);
    let inserted = sql::execute("INSERT INTO users (name) VALUES (?), (?)", ["ada", "bob"])?;
    assert_eq!((inserted.changes, inserted.last_id), (2, Some(2)));

    let paid =
        sql::execute("UPDATE users SET credits = credits - ? WHERE id = ? RETURNING name, credits", (2, 1))?;
    assert_eq!((paid.changes, paid.last_id), (1, None));
    assert_eq!(paid.decode::<(String, u8)>()?, [("ada".to_owned(), 3)]);

    let joined = sql::execute("SELECT a.id, b.id FROM users a JOIN users b ON a.id < b.id", ())?;
    assert_eq!(joined.columns, ["id", "id"]);
    assert_eq!(joined.rows, [[Value::Integer(1), Value::Integer(2)]]);
    Ok(())
}

#[test]
fn a_failure_says_what_kind_it_is() {
    numax::test::policy(POLICY);
    for (statement, code, is_constraint, is_duplicate) in [
        ("INSERT INTO users (name) VALUES ('ada'), ('ada')", 2067, true, true),
        ("INSERT INTO users (id, name) VALUES (1, 'ada'), (1, 'bob')", 1555, true, true),
        ("INSERT INTO users (name, credits) VALUES ('ada', -1)", 275, true, false),
        ("SELECT * FROM missing", 1, false, false),
    ] {
        let Err(Error::Sql(failure)) = sql::execute(statement, ()) else { panic!("{statement}") };
        assert_eq!(
            (failure.code, failure.is_constraint(), failure.is_duplicate()),
            (code, is_constraint, is_duplicate)
        );
    }
    assert!(matches!(sql::execute("DROP TABLE users", ()), Err(Error::Invalid(_))));
}

#[test]
fn a_failure_that_a_handler_returns_is_500_and_rolls_back() {
    fn handle(request: Request) -> numax::http::Result<()> {
        for name in request.route().into_iter().skip(1) {
            sql::execute(INSERT, [name])?;
        }
        Ok(())
    }
    numax::test::policy(POLICY);
    assert_eq!(numax::test::http(handle, "PUT", "/ada", "").0, 204);
    assert_eq!(numax::test::http(handle, "PUT", "/bob/ada", ""), (500, "internal error\n".to_owned()));
    assert_eq!(sql::query::<String>("SELECT name FROM users", ()).unwrap(), ["ada"]);
}
