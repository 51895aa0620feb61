//! Divides the Go bindings of an interface of numax, so that a node in memory can stand in for the host: types are for every
//! machine, and functions call the host in WebAssembly, elsewhere the fields of `Memory`, which `internal/testhost` of the SDK
//! sets. Those that can fail take Go's form, a value and an `error`, by the help of `internal/call`.

use std::mem::take;

/// The import that functions need which can fail.
const CALL: &str = "\t\"numax.dev/sdk/internal/call\"";

/// The files of a package: their names, and their texts without the generator's header.
///
/// # Errors
/// When a function has no end.
pub(super) fn split(text: &str) -> Result<Vec<(&'static str, String)>, String> {
    let (package, rest) = text.split_once("import (").ok_or("there are no imports")?;
    let (imports, body) = rest.split_once(")\n").ok_or("the imports have no end")?;
    let [mut types, mut wasm, mut native, mut fields] = [const { String::new() }; 4];
    let mut comment = String::new();
    let mut lines = body.split_inclusive('\n');
    while let Some(line) = lines.next() {
        if line.starts_with("//") {
            comment.push_str(line);
        } else if line.starts_with("func wasm_import_") {
            wasm += &format!("{}{line}\n", take(&mut comment));
        } else if line.starts_with("func ") && line.ends_with("{\n") {
            let mut function = line.to_string();
            while !function.ends_with("\n}\n") {
                function += lines.next().ok_or("a function has no end")?;
            }
            let comment = take(&mut comment);
            if function.contains("wasm_import_") {
                let signature = Signature::of(line).ok_or("a function has no parameters")?;
                fields += &signature.field();
                native += &format!("{comment}{}\n", signature.native());
                wasm += &format!("{comment}{}\n", signature.wasm(&function));
            } else {
                types += &format!("{comment}{function}\n");
            }
        } else {
            types += &format!("{}{line}", take(&mut comment));
        }
    }
    let file = |constraint: &str, body: String| {
        let code: String = body.split_inclusive('\n').filter(|line| !line.starts_with("//")).collect();
        let used = imports.lines().chain([CALL]).filter(|line| {
            let line = line.trim();
            let last = || line.trim_matches('"').rsplit('/').next().unwrap_or(line);
            let name = line.split_once(" \"").map_or_else(last, |(alias, _)| alias);
            !name.is_empty() && code.contains(&format!("{name}."))
        });
        let used: String = used.map(|line| format!("{line}\n")).collect();
        let imports = if used.is_empty() { used } else { format!("import (\n{used})\n") };
        format!("{constraint}{package}{imports}{body}")
    };
    let mut files = vec![("wit_bindings.go", file("", types))];
    if !wasm.is_empty() {
        files.push(("wit_wasm.go", file("", wasm)));
        native += &format!("// Memory stands in for the host.\nvar Memory struct {{\n{fields}}}\n");
        files.push(("wit_native.go", file("//go:build !wasm\n\n", native)));
    }
    Ok(files)
}

/// The first line of a function that calls the host.
struct Signature<'a> {
    name: &'a str,
    parameters: &'a str,
    /// The names of the parameters.
    arguments: String,
    /// The type of what it gives when it does not fail; empty for nothing.
    answer: &'a str,
    can_fail: bool,
}

impl<'a> Signature<'a> {
    fn of(line: &'a str) -> Option<Self> {
        let (name, rest) = line.strip_prefix("func ")?.split_once('(')?;
        let (parameters, returned) = rest.strip_suffix("{\n")?.split_once(')')?;
        let ok = returned.trim().strip_prefix("witTypes.Result[").and_then(|both| both.rsplit_once(", "));
        let answer = ok.map_or(returned.trim(), |(ok, _)| if ok == "witTypes.Unit" { "" } else { ok });
        let arguments = Vec::from_iter(parameters.split(", ").filter_map(|one| one.split(' ').next()));
        Some(Self { name, parameters, arguments: arguments.join(", "), answer, can_fail: ok.is_some() })
    }

    fn field(&self) -> String {
        format!("{} func({}) {}\n", self.name, self.parameters, self.answer)
    }

    /// The generator's function, behind one in Go's form if it can fail.
    fn wasm(&self, function: &str) -> String {
        let Self { name, arguments, answer, can_fail, .. } = self;
        if !can_fail {
            return function.into();
        }
        let answer = if answer.is_empty() { "_" } else { "answer" };
        let checked = self.checked(&format!("{answer}, err = call.Value(raw{name}({arguments}))"));
        format!("{checked}\n{}", function.replacen("func ", "func raw", 1))
    }

    fn native(&self) -> String {
        let Self { name, parameters, arguments, answer, can_fail } = self;
        let call = format!("Memory.{name}({arguments})");
        if *can_fail {
            let keep = if answer.is_empty() { "" } else { "answer = " };
            return self.checked(&format!("defer call.Catch(&err)\n{keep}{call}"));
        }
        let give = if answer.is_empty() { "" } else { "return " };
        format!("func {name}({parameters}) {answer} {{\n{give}{call}\n}}\n")
    }

    /// A function that does `body` if the host can take its arguments.
    fn checked(&self, body: &str) -> String {
        let Self { name, parameters, arguments, answer, .. } = self;
        let answer = if answer.is_empty() { String::new() } else { format!("answer {answer}, ") };
        let head = format!("func {name}({parameters}) ({answer}err error)");
        format!("{head} {{\nif err = call.Check({arguments}); err == nil {{\n{body}\n}}\nreturn\n}}\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_calls_memory_elsewhere() {
        let text = "package p\n\nimport (\n\twitTypes \"sdk/wit/types\"\n\t\"sdk/common\"\n\t\"unsafe\"\n)\n\n\
                    // A page.\ntype Page struct {\n\tNext witTypes.Option[string]\n}\n\nfunc MakePage() Page {\n\treturn Page{}\n}\n\n\
                    //go:wasmimport a b\nfunc wasm_import_get(arg0 uintptr)\n\n\
                    // The value.\nfunc Get(key string) common.Error {\n\twasm_import_get(unsafe.Pointer(key))\n}\n";
        let files = split(text).unwrap();
        let [(_, types), (_, wasm), (_, native)] = &files[..] else { panic!("{files:?}") };
        assert!(types.contains("// A page.\ntype Page") && types.contains("func MakePage()"), "{types}");
        assert!(
            types.contains("witTypes \"") && !types.contains("unsafe") && !types.contains("wasm_import"),
            "{types}"
        );
        assert!(
            wasm.contains("//go:wasmimport a b\nfunc wasm_import_get")
                && wasm.contains("// The value.\nfunc Get(")
        );
        assert!(native.starts_with("//go:build !wasm\n\npackage p\n"), "{native}");
        let get = "// The value.\nfunc Get(key string) common.Error {\nreturn Memory.Get(key)\n";
        assert!(native.contains(get) && native.contains("Get func(key string) common.Error\n"), "{native}");
        assert!(native.contains("\"sdk/common\"") && !native.contains("witTypes"), "{native}");
    }

    #[test]
    fn a_result_becomes_a_value_and_an_error() {
        let line = "func Get(key string, at uint32) witTypes.Result[Pair[A, B], common.Error] {\n";
        let get = Signature::of(line).unwrap();
        let head =
            "func Get(key string, at uint32) (answer Pair[A, B], err error) {\nif err = call.Check(key, at);";
        assert!(get.wasm(line).starts_with(head) && get.native().starts_with(head));
        assert!(get.wasm(line).contains("\nfunc rawGet(key string"));

        let set = Signature::of("func Set() witTypes.Result[witTypes.Unit, common.Error] {\n").unwrap();
        assert!(set.native().starts_with("func Set() (err error) {"));
    }
}
