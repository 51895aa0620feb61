//! `numax pull`.

use std::path::Path;
use std::{fs, io};

use numax_oci::Package;

use super::args::PullArgs;
use super::fetch::{distrust, fetch, grants, local_config, policy_of};
use crate::commands::print;
use crate::exit::Failure;

pub(crate) fn pull(args: &PullArgs) -> Result<(), Failure> {
    let pulled = fetch(&args.reference, args.registry.connect)?;
    let name = pulled.pinned.name();
    let Package { component, policy: text, signature, files } = &pulled.package;
    let policy = policy_of(&pulled)?;
    let distrust = match &policy {
        Some(policy) => distrust(&pulled, name, policy, &local_config()?),
        None => None,
    };
    // A node does not read a file with this suffix.
    let suffix = |is_usable: bool| if is_usable { "" } else { ".pulled" };
    let is_accepted = distrust.is_none() || args.registry.accept_policy;
    let wasm = format!("{name}.wasm");
    let policy_file = format!("{name}.policy.toml{}", suffix(is_accepted));
    let signature_file = format!("{name}.policy.toml.sig{}", suffix(distrust.is_none()));
    let mut all =
        Vec::from_iter(files.iter().map(|(path, bytes)| (format!("{name}.public/{path}"), &bytes[..])));
    all.extend(text.as_ref().map(|text| (policy_file.clone(), text.as_bytes())));
    all.extend(signature.as_ref().map(|text| (signature_file, text.as_bytes())));
    all.push((wasm.clone(), component));
    write_new(&args.out, &all)
        .map_err(|error| Failure::failed(format!("cannot write to {}: {error}", args.out.display())))?;
    if let (Some(policy), Some(reason), false) = (policy, distrust, is_accepted) {
        eprintln!(
            "warning: the policy is not trusted, because {reason}\nit would grant:{}\n\
             to accept it, rename {policy_file} to {name}.policy.toml",
            grants(&policy)
        );
    }
    print(&args.out.join(wasm).display().to_string());
    Ok(())
}

/// Writes all files to a temporary folder first, and replaces nothing.
fn write_new(out: &Path, files: &[(String, &[u8])]) -> io::Result<()> {
    let mut entries = Vec::from_iter(files.iter().filter_map(|(path, _)| path.split('/').next()));
    entries.dedup();
    if let Some(entry) = entries.iter().find(|entry| out.join(entry).symlink_metadata().is_ok()) {
        return Err(io::Error::other(format!(
            "{entry} exists; remove it, or choose another directory with --out"
        )));
    }
    fs::create_dir_all(out)?;
    let staged = tempfile::tempdir_in(out)?;
    for (path, bytes) in files {
        let path = staged.path().join(path);
        fs::create_dir_all(path.parent().unwrap_or(out))?;
        fs::write(path, bytes)?;
    }
    entries.into_iter().try_for_each(|entry| fs::rename(staged.path().join(entry), out.join(entry)))
}
