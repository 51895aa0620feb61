//! Adding grants to a policy that somebody wrote, without touching what else stands in it.

use numax_policy::{Policy, Values};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// What a grant is made of: the path of its key below `[capabilities]`, and its elements as TOML; none for a flag.
type Grants = BTreeMap<Vec<String>, BTreeSet<String>>;

/// A policy with what denials have asked for, each the line that would have allowed it: the same text if it grants all of that
/// already. Two keys with the same beginning, up to a colon, become a pattern.
///
/// # Errors
/// Why they cannot be added to this text, which then has to be done by hand.
pub fn add<'a>(policy: &str, lines: impl IntoIterator<Item = &'a str>) -> Result<String, String> {
    let mut grants = Grants::new();
    // The denial of a queue names a section of its own.
    let (sections, lines): (BTreeSet<_>, BTreeSet<_>) =
        lines.into_iter().partition(|line| line.starts_with('['));
    for line in lines {
        let parsed = DeTable::parse(line).map_err(|e| format!("{line}: {}", e.message()))?;
        flatten(line, parsed.get_ref(), &mut Vec::new(), &mut grants);
    }
    read_and_write_as_one(&mut grants);
    let mut text = policy.to_owned();
    for (path, elements) in &grants {
        let keys = path.first().is_some_and(|name| Values::ALL.iter().any(|values| values.name() == name));
        let elements = if keys { patterns(elements) } else { elements.clone() };
        for element in &elements {
            text = with(&text, path, element)?;
        }
    }
    for section in sections {
        if !text.lines().any(|line| line.trim_start().starts_with(section)) {
            text = format!("{}\n\n{section}\n", text.trim_end());
        }
    }
    // The check does not need the schema of a database.
    let has = |section| DeTable::parse(&text).is_ok_and(|root| root.get_ref().get(section).is_some());
    let lacks_schema = has("database") && !has("inlined");
    let whole = if lacks_schema { format!("{text}\n[inlined]\nschema = \"\"\n") } else { text.clone() };
    match Policy::parse(&whole, "policy.toml") {
        Ok(_) => Ok(text),
        Err(error) => Err(error.to_string()),
    }
}

/// The line of a denial, for reading and writing alike if `least`, the policy that a module's imports ask for, has both: the
/// other would be denied next.
pub fn as_imported(line: &str, least: &str) -> String {
    let both = || {
        let (family, keys) = line.split_once(" = { ")?;
        let keys = keys.split_once(" = ")?.1.strip_suffix(" }")?;
        least.contains(&format!("\n{family} = [")).then(|| format!("{family} = {keys}"))
    };
    both().unwrap_or_else(|| line.to_owned())
}

fn flatten(line: &str, table: &DeTable<'_>, path: &mut Vec<String>, grants: &mut Grants) {
    for (name, value) in table {
        path.push(name.get_ref().to_string());
        let text = |span: Range<usize>| line.get(span).unwrap_or_default().to_owned();
        match value.get_ref() {
            DeValue::Table(table) => flatten(line, table, path, grants),
            DeValue::Array(array) => {
                grants
                    .entry(path.clone())
                    .or_default()
                    .extend(array.iter().map(|element| text(element.span())));
            }
            _ => drop(grants.entry(path.clone()).or_default().insert(text(value.span()))),
        }
        path.pop();
    }
}

/// The same keys for reading and for writing are a plain list, as a person would write it.
fn read_and_write_as_one(grants: &mut Grants) {
    for values in Values::ALL {
        let [read, write] = ["read", "write"].map(|access| vec![values.name().to_owned(), access.to_owned()]);
        if grants.get(&read) == grants.get(&write)
            && let Some(keys) = grants.remove(&read).and(grants.remove(&write))
        {
            grants.entry(vec![values.name().to_owned()]).or_default().extend(keys);
        }
    }
}

/// Keys, or the pattern of those that begin alike.
fn patterns(keys: &BTreeSet<String>) -> BTreeSet<String> {
    let beginning = |key: &str| Some(key.rsplit_once(':')?.0.to_owned());
    let alike = |key: &String| keys.iter().filter(|other| beginning(other) == beginning(key)).count() > 1;
    keys.iter()
        .map(|key| match beginning(key) {
            Some(beginning) if alike(key) => format!("{beginning}:*\""),
            _ => key.clone(),
        })
        .collect()
}

/// The text with one element more, or with a flag set.
fn with(text: &str, path: &[String], element: &str) -> Result<String, String> {
    let parsed = DeTable::parse(text).map_err(|e| e.message().to_owned())?;
    let section = parsed.get_ref().iter().find(|(name, _)| name.get_ref() == "capabilities");
    let Some((name, DeValue::Table(section))) = section.map(|(name, value)| (name, value.get_ref())) else {
        return Ok(format!("{}\n\n[capabilities]\n{}\n", text.trim_end(), line(path, element)));
    };
    if let Some(edits) = inside(text, section, path, element) {
        let mut text = text.to_owned();
        // From the end, so that places before stay right.
        edits.into_iter().rev().for_each(|(at, new)| text.replace_range(at, &new));
        return Ok(text);
    }
    let last = end(section).unwrap_or(name.span().end);
    let at = text.get(last..).and_then(|rest| rest.find('\n')).map_or(text.len(), |found| last + found);
    let (before, after) = text.split_at(at);
    Ok(format!("{before}\n{}{}", line(path, element), if after.is_empty() { "\n" } else { after }))
}

fn line(path: &[String], element: &str) -> String {
    match path {
        [.., access] if access == "read" || access == "write" => {
            format!("{} = {{ {access} = [{element}] }}", path[..path.len() - 1].join("."))
        }
        _ if element == "true" => format!("{} = true", path.join(".")),
        _ => format!("{} = [{element}]", path.join(".")),
    }
}

/// Where the last value of a table ends.
fn end(table: &DeTable<'_>) -> Option<usize> {
    let of = |value: &Spanned<DeValue<'_>>| match value.get_ref() {
        DeValue::Table(inner) => end(inner).unwrap_or(0).max(value.span().end),
        _ => value.span().end,
    };
    table.values().map(of).max()
}

/// What to replace to have the element in a value that is there; none if there is no such value.
fn inside(
    text: &str,
    table: &DeTable<'_>,
    path: &[String],
    element: &str,
) -> Option<Vec<(Range<usize>, String)>> {
    let (name, rest) = path.split_first()?;
    let value = table.iter().find(|(key, _)| key.get_ref() == name.as_str())?.1;
    let span = value.span();
    match value.get_ref() {
        DeValue::Array(array) => {
            if array.iter().any(|there| text.get(there.span()) == Some(element)) {
                return Some(Vec::new());
            }
            let (at, comma) =
                array.iter().last().map_or((span.start + 1, ""), |last| (last.span().end, ", "));
            Some(vec![(at..at, format!("{comma}{element}"))])
        }
        DeValue::Table(inner) if text.get(span.clone())?.starts_with('{') => {
            // A list grants both ways of access.
            let both = ["read".to_owned(), "write".to_owned()];
            let wanted = if rest.is_empty() { &both[..] } else { rest };
            let mut edits = Vec::new();
            for name in wanted {
                let there = inside(text, inner, std::slice::from_ref(name), element);
                let at = span.end - 1;
                edits.extend(there.unwrap_or_else(|| {
                    let before = text.get(..at).unwrap_or_default().trim_end().len();
                    vec![(before..at, format!(", {name} = [{element}] "))]
                }));
            }
            edits.sort_by_key(|(at, _)| at.start);
            Some(edits)
        }
        DeValue::Table(inner) => inside(text, inner, rest, element),
        _ => Some(vec![(span, element.to_owned())]),
    }
}

#[cfg(test)]
mod tests {
    use super::{add, as_imported};

    #[test]
    fn a_module_that_reads_and_writes_is_offered_both_at_once() {
        let least = "[capabilities]\nmaps = [\"m:*\"]\nsets = { read = [\"m:*\"] }\n";
        assert_eq!(as_imported("maps = { read = [\"todos\"] }", least), "maps = [\"todos\"]");
        for line in ["sets = { read = [\"tags\"] }", "time = true"] {
            assert_eq!(as_imported(line, least), line);
        }
    }

    #[test]
    fn what_is_missing_is_added_where_it_belongs_and_all_else_stays() {
        let policy = "# mine\nversion = 1\n\n[capabilities]\nsets = [\"shop:*\"] # all\ncounters = { read = [\"a\"] }\n\
                      network.serve = true\nrandom = false\nenv = []\n\n[http]\nroutes = [\"/a\"]\n";
        let lines = [
            "sets = [\"cart\"]",
            "counters = [\"a\"]",
            "random = true",
            "time = true",
            "env = [\"HOME\"]",
            "network.outbound = [\"https://a.example\"]",
            "maps = { read = [\"m\"] }",
        ];
        let added = add(policy, lines).unwrap();
        assert_eq!(
            added,
            "# mine\nversion = 1\n\n[capabilities]\nsets = [\"shop:*\", \"cart\"] # all\n\
             counters = { read = [\"a\"], write = [\"a\"] }\nnetwork.serve = true\nrandom = true\nenv = [\"HOME\"]\n\
             maps = { read = [\"m\"] }\nnetwork.outbound = [\"https://a.example\"]\ntime = true\n\n\
             [http]\nroutes = [\"/a\"]\n"
        );
        assert_eq!(add(&added, lines).unwrap(), added, "twice is once");
    }

    #[test]
    fn a_queue_becomes_a_section() {
        let added = add("[capabilities]\n", ["[queues.mail]", "time = true"]).unwrap();
        assert_eq!(added, "[capabilities]\ntime = true\n\n[queues.mail]\n");
        assert_eq!(add(&added, ["[queues.mail]"]).unwrap(), added);
    }

    #[test]
    fn reading_and_writing_the_same_keys_is_a_list() {
        let lines = ["counters = { write = [\"a\"] }", "counters = { read = [\"a\"] }"];
        assert_eq!(add("", lines).unwrap(), "\n\n[capabilities]\ncounters = [\"a\"]\n");
        let added = add(&add("", [lines[0]]).unwrap(), lines).unwrap();
        assert!(added.ends_with("counters = { write = [\"a\"], read = [\"a\"] }\n"), "{added}");
    }

    #[test]
    fn keys_that_begin_alike_are_a_pattern() {
        let added = add("", ["maps = [\"todo:1\"]", "maps = [\"todo:2\"]", "maps = [\"other:1\"]"]).unwrap();
        assert_eq!(added, "\n\n[capabilities]\nmaps = [\"other:1\", \"todo:*\"]\n");
        let added = add("", ["network.outbound = [\"https://a\", \"https://b\"]"]).unwrap();
        assert!(added.contains("[\"https://a\", \"https://b\"]"), "{added}");
    }

    #[test]
    fn what_cannot_be_added_is_said() {
        let old = "[capabilities]\ncrdt.orset = [\"a\"]\n";
        assert!(add(old, ["sets = [\"b\"]"]).unwrap_err().contains("sets"));
        assert!(add("[capabilities", ["time = true"]).is_err());
    }
}
