//! The tests that the SDKs have in their own languages.

use crate::jobs::{self, Job, Tally};
use crate::setup::{self, Language};
use crate::shell;
use crate::tier::Tier;
use anyhow::Result;

/// The language, the name and the arguments of each suite. Go names a skipped test only with `-v`, and its cache of
/// results does not notice a new program.
const SUITES: [(Language, &str, &str); 5] = [
    (Language::Rust, "sdk-rust", "test --all-features --manifest-path sdk-rust/Cargo.toml"),
    (Language::Go, "sdk-go", "test -C sdk-go -v -count=1 ./..."),
    (Language::Go, "visits-go", "test -C examples/visits-go -v -count=1 ./..."),
    (Language::JavaScript, "sdk-js", "--prefix sdk-js test"),
    (Language::Python, "sdk-python", "-m unittest discover -q -s sdk-python/tests -t sdk-python"),
];

/// Runs the suites of those of these languages that this machine has. Their test nodes run in the program, so this builds it first.
pub fn run(languages: &[Language], tier: &mut Tier, width: u8) -> Result<()> {
    let numax = setup::numax()?;
    let mut suites = Vec::new();
    let mut tally = Tally::default();
    for (language, name, arguments) in
        SUITES.into_iter().filter(|(language, ..)| languages.contains(language))
    {
        if !language.present() {
            tally.skip(name, &format!("{} is not installed", language.name()));
            continue;
        }
        let mut command = match language {
            Language::Rust => shell::cargo(),
            Language::Go => shell::program("go"),
            Language::JavaScript => shell::program("npm"),
            Language::Python => shell::program("python3"),
        };
        command.args(arguments.split(' ')).env("NUMAX", &numax);
        // New files in the SDK would make cargo build the program again.
        command.env("PYTHONDONTWRITEBYTECODE", "1");
        suites.push(Job::new(name, command));
    }
    jobs::run_all(suites, width, |suite| {
        if !suite.succeeded() {
            suite.print_output();
        }
        tally.add_job(&suite);
        tier.record_time(format!("(suite) {}", suite.name), suite.time);
    })?;
    tally.finish("SDK suites")
}
