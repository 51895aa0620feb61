//! The table of calls, `wit/calls.json`: what its notes mean, and whether answers are those that it wants.

#![allow(dead_code, reason = "a guest has the answers and no table")]

use serde_json::{Map, Value};

/// The cases of the table.
pub fn cases() -> Vec<Value> {
    let table: Value = serde_json::from_str(include_str!("../../../wit/calls.json")).expect("the table");
    table["cases"].as_array().expect("cases").clone()
}

/// The `[tables]` and `[queues]` sections of a case's policy, as TOML.
pub fn tables(case: &Value) -> String {
    fn toml(x: &Value) -> String {
        let Value::Object(members) = x else { return x.to_string() };
        let members = members.iter().map(|(name, member)| format!("{name} = {}", toml(member)));
        format!("{{ {} }}", Vec::from_iter(members).join(", "))
    }
    let section = |section: &str| {
        let entries = case[section].as_object().into_iter().flatten();
        let lines: String = entries.map(|(name, entry)| format!("{name} = {}\n", toml(entry))).collect();
        if lines.is_empty() { lines } else { format!("\n[{section}]\n{lines}") }
    };
    section("tables") + &section("queues")
}

/// What the table writes, with names and repetitions resolved.
pub fn resolve(x: &Value, named: &Map<String, Value>) -> Value {
    match x {
        Value::Array(all) => all.iter().map(|one| resolve(one, named)).collect(),
        Value::Object(all) => {
            if let Some(name) = x["as"].as_str() {
                return named.get(name).cloned().unwrap_or_default();
            }
            if let (Some(text), Some(times)) = (x["times"][0].as_str(), x["times"][1].as_u64()) {
                return text.repeat(times as usize).into();
            }
            all.iter().map(|(name, one)| (name.clone(), resolve(one, named))).collect()
        }
        plain => plain.clone(),
    }
}

/// What of the answers to a case is not as the table says.
pub fn compare(case: &Value, answers: &[Value]) -> Vec<String> {
    let mut named = Map::new();
    let mut wrong = Vec::new();
    let calls = case["calls"].as_array().expect("calls");
    assert_eq!(calls.len(), answers.len(), "{answers:?}");
    for (call, answer) in calls.iter().zip(answers) {
        if let Some(name) = call["as"].as_str() {
            named.insert(name.to_owned(), answer["gives"].clone());
        }
        let right = match (call.get("fails"), call.get("gives")) {
            (Some(fails), _) => answer.get("fails") == Some(fails),
            (_, None) => answer.get("gives").is_some(),
            (_, Some(gives)) => {
                let mut gives = resolve(gives, &named);
                // An SDK turns pages by itself.
                gives.as_object_mut().map(|page| page.remove("next"));
                answer.get("gives") == Some(&gives)
            }
        };
        if !right {
            wrong.push(format!("{}: {call}: {:.1000}", case["name"], answer.to_string()));
        }
    }
    wrong
}
