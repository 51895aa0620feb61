//! A folder served on loopback, and the README's install line run against it.

use crate::shell;
use anyhow::{Context, Result};
use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Serves the files of a folder until this process ends, and gives its URL.
pub fn serve(folder: PathBuf) -> Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let url = format!("http://{}", listener.local_addr()?);
    // A client that fails says so itself.
    std::thread::spawn(move || {
        listener.incoming().flatten().for_each(|client| drop(answer(&folder, client)))
    });
    Ok(url)
}

fn answer(folder: &Path, mut client: TcpStream) -> io::Result<()> {
    let lines = BufReader::new(&client).lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let name = head.first().and_then(|line| line.split(' ').nth(1)?.strip_prefix('/'));
    let file = name.filter(|name| !name.contains('/')).and_then(|name| fs::read(folder.join(name)).ok());
    let (status, body) = file.map_or(("404 Not Found", Vec::new()), |body| ("200 OK", body));
    write!(client, "HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", body.len())?;
    client.write_all(&body)
}

/// A line for the shell of a user who lives in `home` and downloads from `url`.
pub fn user(home: &Path, url: &str, line: &str) -> Command {
    let mut command = shell::program("/bin/sh");
    command.args(["-c", line]).env("HOME", home).env("NUMAX_DOWNLOAD", url).env("no_proxy", "127.0.0.1");
    command
}

/// Runs the README's command for the installer, and gives the path of the program that it installs.
pub fn install(home: &Path, url: &str) -> Result<PathBuf> {
    let readme = fs::read_to_string(shell::root().join("README.md"))?;
    let line = readme.lines().find(|line| line.starts_with("curl ") && line.contains("install.sh"));
    shell::output(&mut user(home, url, line.context("the README does not run install.sh")?))?;
    let numax = home.join(".local/bin/numax");
    shell::output(shell::program(&numax).arg("--version"))?;
    Ok(numax)
}
