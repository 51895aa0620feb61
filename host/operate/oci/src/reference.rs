//! The address of an artifact: `oci://registry/name:tag` or `oci://registry/name@sha256:…`.
//!
//! The parts follow the rules of the OCI distribution specification. They therefore need no escaping in a URL or a file name.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use crate::Error;
use crate::digest::Digest;

const SCHEME: &str = "oci://";
const DEFAULT_TAG: &str = "latest";
const DOCKER_HUB: &str = "docker.io";
const DOCKER_HUB_API: &str = "index.docker.io";
const MAX_REPOSITORY: usize = 255;
const MAX_TAG: usize = 128;

/// The address of an artifact in a registry.
#[derive(Debug, Clone)]
pub struct Reference {
    /// A host, which may have a port.
    pub(crate) registry: String,
    pub(crate) repository: String,
    tag: Option<String>,
    pub(crate) digest: Option<Digest>,
}

impl FromStr for Reference {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        Self::parse(text).map_err(|reason| Error::Reference(text.to_owned(), reason.to_owned()))
    }
}

impl Reference {
    fn parse(text: &str) -> Result<Self, &'static str> {
        let rest = text.strip_prefix(SCHEME).ok_or("it does not start with oci://")?;
        // Docker would fall back to Docker Hub, which the user did not ask for.
        let (registry, rest) = rest
            .split_once('/')
            .filter(|(host, _)| host.contains(['.', ':']) || *host == "localhost")
            .ok_or("it names no registry")?;
        let (rest, digest) = split_suffix(rest, '@');
        let (repository, tag) = split_suffix(rest, ':');
        if !is_registry(registry) {
            return Err("the registry is not a host name with an optional port");
        }
        if repository.len() > MAX_REPOSITORY {
            return Err("the name has more than 255 characters");
        }
        if !repository.split('/').all(is_name_part) {
            return Err("a name has lowercase letters and digits, with `/`, `.`, `_` or `-` between them");
        }
        if !tag.is_none_or(is_tag) {
            return Err(
                "a tag has 1 to 128 letters, digits, `_`, `.` or `-`, and does not start with `.` or `-`",
            );
        }
        let digest = digest
            .map(|text| {
                Digest::parse(text).ok_or("only sha256 digests of 64 hexadecimal digits are supported")
            })
            .transpose()?;

        let registry = if registry == DOCKER_HUB_API { DOCKER_HUB } else { registry };
        // Docker Hub keeps the repositories without an owner under `library`.
        let owner = if registry == DOCKER_HUB && !repository.contains('/') { "library/" } else { "" };
        let tag = tag.or(digest.is_none().then_some(DEFAULT_TAG));
        Ok(Self {
            registry: registry.to_owned(),
            repository: format!("{owner}{repository}"),
            tag: tag.map(str::to_owned),
            digest,
        })
    }

    /// The name of the module, which is the last part of the repository's name.
    #[must_use]
    pub fn name(&self) -> &str {
        self.repository.rsplit('/').next().unwrap_or_default()
    }

    /// The same repository with a digest instead of a tag.
    pub(crate) fn pinned(&self, digest: Digest) -> Self {
        Self { tag: None, digest: Some(digest), ..self.clone() }
    }

    /// The digest or the tag under which the registry has the manifest.
    pub(crate) fn version(&self) -> String {
        match self.digest {
            Some(digest) => digest.to_string(),
            None => self.tag.as_deref().unwrap_or(DEFAULT_TAG).to_owned(),
        }
    }

    /// The host that serves the registry's API, with its port.
    pub(crate) fn api_host(&self) -> &str {
        if self.registry == DOCKER_HUB { DOCKER_HUB_API } else { &self.registry }
    }

    pub(crate) fn is_loopback(&self) -> bool {
        let (host, _port) = split_suffix(&self.registry, ':');
        host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{SCHEME}{}/{}", self.registry, self.repository)?;
        if let Some(tag) = &self.tag {
            write!(f, ":{tag}")?;
        }
        if let Some(digest) = self.digest {
            write!(f, "@{digest}")?;
        }
        Ok(())
    }
}

/// The text before the first `separator`, and the text after it if there is one.
fn split_suffix(text: &str, separator: char) -> (&str, Option<&str>) {
    text.split_once(separator).map_or((text, None), |(start, suffix)| (start, Some(suffix)))
}

fn is_registry(registry: &str) -> bool {
    let (host, port) = split_suffix(registry, ':');
    let is_label = |label: &str| {
        !label.is_empty()
            && label.trim_matches('-') == label
            && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    };
    let is_port = |port: &str| !port.is_empty() && port.chars().all(|c| c.is_ascii_digit());
    host.split('.').all(is_label) && port.is_none_or(is_port)
}

/// Whether `part` is words of lowercase letters and digits, with one `.`, one or two `_`, or any number of `-` between them.
fn is_name_part(part: &str) -> bool {
    let is_in_word = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_separator = |text: &str| matches!(text, "." | "_" | "__") || text.chars().all(|c| c == '-');
    part.starts_with(is_in_word) && part.ends_with(is_in_word) && part.split(is_in_word).all(is_separator)
}

fn is_tag(tag: &str) -> bool {
    (1..=MAX_TAG).contains(&tag.len())
        && !tag.starts_with(['.', '-'])
        && tag.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(address: &str) -> Result<Reference, &'static str> {
        Reference::parse(&format!("{SCHEME}{address}"))
    }

    #[test]
    fn a_reference_is_completed_and_printed() {
        let digest = Digest::of(b"").to_string();
        let table = [
            ("ghcr.io/acme/shop:V1.4_a-b", "ghcr.io/acme/shop:V1.4_a-b", "V1.4_a-b"),
            ("localhost/a.b/c__d---e_f", "localhost/a.b/c__d---e_f:latest", "latest"),
            ("my-host:5000/shop@DIGEST", "my-host:5000/shop@DIGEST", "DIGEST"),
            ("127.0.0.1:5000/shop:1@DIGEST", "127.0.0.1:5000/shop:1@DIGEST", "DIGEST"),
            ("docker.io/acme/shop:1", "docker.io/acme/shop:1", "1"),
            ("index.docker.io/shop:1", "docker.io/library/shop:1", "1"),
        ];
        for (address, printed, version) in table {
            let reference = parse(&address.replace("DIGEST", &digest)).unwrap();
            assert_eq!(reference.to_string(), format!("oci://{printed}").replace("DIGEST", &digest));
            assert_eq!(reference.version(), version.replace("DIGEST", &digest));
        }
        assert_eq!(parse("docker.io/shop").unwrap().api_host(), "index.docker.io");
        assert_eq!(parse("my-host:5000/shop").unwrap().api_host(), "my-host:5000");
    }

    #[test]
    fn an_error_names_the_invalid_part() {
        let table: [(&str, &[&str]); 5] = [
            ("no registry", &["", "shop", "acme/shop:1", "ghcr.io"]),
            ("the registry", &["a..io/b", "-a.io/b", "a.io:/b", "a.io:x/b", "user@a.io/b"]),
            ("a name", &["a.io/", "a.io/Shop", "a.io/b//c", "a.io/../b", "a.io/b..c", "a.io/b-", "a.io/b?c"]),
            ("a tag", &["a.io/b:", "a.io/b:.1", "a.io/b:1/2", "a.io/b:1:2"]),
            ("sha256", &["a.io/b@", "a.io/b@sha256:00", "a.io/b@sha512:00"]),
        ];
        for (part, addresses) in table {
            for address in addresses {
                let reason = parse(address).unwrap_err();
                assert!(reason.contains(part), "{address}: {reason}");
            }
        }
    }
}
