//! Modules in a real registry, Debian's docker-registry, and their exchange with `oras`.

use crate::lan::network::Tool;
use crate::setup::{self, Language};
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Result, ensure};
use numax_harness::{Node, Server, reserve_address};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

pub const TOOLS: &[Tool] = &[("docker-registry", "docker-registry")];

const ORAS_VERSION: &str = "1.2.3";

/// The user `ada` with the password `secret`.
const HTPASSWD: &str = "ada:$2b$04$numaxnumaxnumaxnumaxnuT6T3ZyMXd8jPLDD7MsIKY3v2WpxeV/S\n";

/// Starts a registry on a loopback port, with or without a login.
pub fn start(home: &Path, needs_login: bool) -> Result<Server> {
    let (address, _reserved) = reserve_address()?;
    let mut config = format!(
        "version: 0.1\nstorage: {{ filesystem: {{ rootdirectory: registry }} }}\nhttp: {{ addr: '{address}' }}\n"
    );
    if needs_login {
        fs::write(home.join("htpasswd"), HTPASSWD)?;
        config += "auth: { htpasswd: { realm: test, path: htpasswd } }\n";
    }
    fs::write(home.join("registry.yml"), config)?;
    let mut command = Command::new("docker-registry");
    Server::start(
        command.current_dir(home).args(["serve", "registry.yml"]),
        address,
        Some(&home.join("registry.log")),
    )
}

fn oras() -> Result<PathBuf> {
    if shell::exists("oras", "version") {
        return Ok("oras".into());
    }
    let prefix = shell::target_dir().join(format!("tools/oras-{ORAS_VERSION}"));
    let program = prefix.join("bin/oras");
    if !program.exists() {
        let mut install = shell::program("micromamba");
        install
            .args(["create", "-q", "-y", "-c", "conda-forge", &format!("oras={ORAS_VERSION}"), "-p"])
            .arg(prefix);
        shell::run(&mut install)
            .map_err(|error| Unavailable(format!("it needs oras, or micromamba to install it: {error}")))?;
    }
    Ok(program)
}

pub fn with_oras(numax: &Path) -> Result<()> {
    let oras = oras()?;
    let folder = tempfile::tempdir()?;
    let home = folder.path();
    let registry = start(home, true)?;
    let host = registry.address.to_string();
    let command = |program: &Path, line: &str| {
        let mut command = Command::new(program);
        command.args(line.replace("HOST", &host).split(' ')).current_dir(home);
        command.env("DOCKER_CONFIG", home.join("docker")).env("XDG_CACHE_HOME", home.join("cache"));
        command
    };
    let run = |program: &Path, line: &str| shell::output(&mut command(program, line));
    let refused = |line: &str, words: &str| {
        let output = command(numax, line).output()?;
        let message = String::from_utf8_lossy(&output.stderr);
        ensure!(!output.status.success() && message.contains(words), "numax {line}: {message}");
        Ok(())
    };
    let same = |one: &str, other: &str| {
        ensure!(fs::read(home.join(one))? == fs::read(home.join(other))?, "{one} differs from {other}");
        Ok(())
    };

    let guest = setup::guest(numax, Language::Rust)?;
    fs::copy(&guest, home.join("app.wasm"))?;
    let policy = fs::read_to_string(guest.with_extension("policy.toml"))?;
    fs::write(home.join("app.policy.toml"), policy.replace("[http]", "[http]\nfiles = 'public'"))?;
    fs::create_dir(home.join("app.public"))?;
    // It is too large for the config, so it gets a layer of its own.
    let page = "a static file\n".repeat(500_000);
    fs::write(home.join("app.public/page.txt"), &page)?;
    run(numax, "policy sign app.wasm --data node/data")?;

    refused("push app.wasm oci://HOST/acme/app:1", "docker login")?;
    run(&oras, "login --plain-http -u ada -p secret HOST")?;
    run(numax, "push app.wasm oci://HOST/acme/app:1")?;
    refused("pull oci://HOST/acme/app:2", "check the name and the tag")?;
    run(&oras, "pull --plain-http HOST/acme/app:1 -o by-oras")?;
    same("app.wasm", "by-oras/app.wasm")?;

    for (tag, file) in [("typed", "app.wasm:application/wasm"), ("untyped", "app.wasm")] {
        run(&oras, &format!("push --plain-http HOST/by-oras:{tag} {file}"))?;
        run(numax, &format!("pull oci://HOST/by-oras:{tag} --out {tag}"))?;
        same("app.wasm", &format!("{tag}/by-oras.wasm"))?;
        refused(&format!("run oci://HOST/by-oras:{tag}"), "has no policy")?;
    }

    // A copy keeps the policy, the signature and the static files. Its digest then starts without the registry.
    run(&oras, "cp --from-plain-http --to-plain-http HOST/acme/app:1 HOST/mirror/app:1")?;
    let digest = run(&oras, "resolve --plain-http HOST/mirror/app:1")?;
    run(numax, "check oci://HOST/mirror/app:1")?;
    drop(registry);
    let mut node =
        Node::new(numax, home, "node", format!("oci://{host}/mirror/app@{}", digest.trim()).as_ref())?;
    node.variable("XDG_CACHE_HOME", &home.join("cache"));
    node.flag("--require-signature", true);
    node.launch()?;
    ensure!(node.visit(2)?.visits == 2 && node.ask("GET", "/page.txt")?.body == page, "{}", node.tail());
    Ok(())
}
