//! The `NX_` variables: which of them numax reads, and which of the others are misspelt.
//!
//! Other programs set variables with this prefix too, so an unknown name is an error only if it resembles a setting.

use std::collections::BTreeMap;

use numax_policy::text::suggest;

use crate::ConfigError;
use crate::settings::KEYS;

/// The variable that names the file.
pub(crate) const CONFIG_VARIABLE: &str = "NX_CONFIG";

/// Holds the API's admin token. It is not a setting, so it has no flag and is never shown.
pub const API_TOKEN_VARIABLE: &str = "NX_API_TOKEN";

/// Holds the API's read-only token.
pub const API_READ_TOKEN_VARIABLE: &str = "NX_API_READ_TOKEN";

/// Variables that replace a default, each with the flag of its setting. The container image sets them, because the user's
/// `numax.toml` overrides them.
pub(crate) const DEFAULT_VARIABLES: [(&str, &str); 2] =
    [("NX_DEFAULT_DATASTORE_PATH", "--datastore-path"), ("NX_DEFAULT_HTTP", "--http")];

const PREFIX: &str = "NX_";

/// The one variable of the build tool Nx that resembles a setting, `NX_SECRETS_DIR`.
const NX_TOOL_VARIABLE: &str = "NX_SOCKET_DIR";

/// The environment variables that numax itself reads. Guests never inherit them.
pub fn own_variables() -> impl Iterator<Item = &'static str> {
    let others = [CONFIG_VARIABLE, API_TOKEN_VARIABLE, API_READ_TOKEN_VARIABLE];
    KEYS.iter().map(|key| key.variable).chain(others).chain(DEFAULT_VARIABLES.map(|(name, _)| name))
}

/// The names among these variables that set nothing.
pub fn unknown_variables(variables: &BTreeMap<String, String>) -> impl Iterator<Item = &str> {
    variables.keys().map(String::as_str).filter(|name| !own_variables().any(|own| own == *name))
}

/// Fails for an unknown variable that resembles a setting. Ignoring it could leave a protection turned off.
pub(crate) fn refuse_misspelt(variables: &BTreeMap<String, String>) -> Result<(), ConfigError> {
    for name in unknown_variables(variables).filter(|name| !is_injected(name, variables)) {
        if let Some(meant) = intended(name) {
            return Err(ConfigError::Value {
                origin: name.to_owned(),
                wrong: format!(
                    "this is not a numax setting; did you mean {meant}? Correct the name, or unset it"
                ),
            });
        }
    }
    Ok(())
}

/// The variable that an unknown name resembles. People also derive a name from a setting's flag, or from its key in the file.
fn intended(name: &str) -> Option<&'static str> {
    let mut spellings = BTreeMap::new();
    for key in KEYS {
        spellings.insert(key.flag.trim_start_matches('-').replace('-', "_"), key.variable);
        spellings.insert(format!("{}_{}", key.section, key.name), key.variable);
        // A single word, such as `key` or `profile`, could belong to any program.
        if key.name.contains('_') {
            spellings.insert(key.name.to_owned(), key.variable);
        }
    }
    for alias in ["data", "data_dir", "datastore", "datastore_dir"] {
        spellings.insert(alias.to_owned(), "NX_DATASTORE_PATH");
    }
    // The prefix is left out, because a longer word may have more wrong letters.
    for variable in own_variables() {
        spellings.insert(variable.trim_start_matches(PREFIX).to_ascii_lowercase(), variable);
    }
    let candidates: Vec<&str> = spellings.keys().map(String::as_str).collect();
    spellings.get(suggest(name.strip_prefix(PREFIX)?, &candidates)?).copied()
}

/// Whether another program has set the variable. Kubernetes and Docker links do so for a service with a name such as `nx-http`.
fn is_injected(name: &str, variables: &BTreeMap<String, String>) -> bool {
    // Docker sets LINK_NAME to a path, and LINK_ENV_X for each variable X of the linked container.
    let is_link =
        |link: &str| variables.get(&format!("{link}_NAME")).is_some_and(|path| path.starts_with('/'));
    name == NX_TOOL_VARIABLE
        || name.split('_').any(|word| matches!(word, "PORT" | "SERVICE"))
        || name.strip_suffix("_NAME").is_some_and(is_link)
        || name.split_once("_ENV_").is_some_and(|(link, _)| is_link(link))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(pairs: &str) -> Result<(), String> {
        let pair = |text: &str| {
            let (name, value) = text.split_once('=').unwrap_or((text, "1"));
            (format!("NX_{name}"), value.to_owned())
        };
        refuse_misspelt(&pairs.split_whitespace().map(pair).collect()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_name_that_resembles_a_setting_is_refused() {
        for (name, meant) in [
            ("REQUIRE_SIGNATURES", "REQUIRE_SIGNATURE"),
            ("require_signature", "REQUIRE_SIGNATURE"),
            ("POLICY_REQUIRE_SIGNATURE", "REQUIRE_SIGNATURE"),
            ("STORAGE_DURABILITY", "DURABILITY"),
            ("DURABILTY", "DURABILITY"),
            ("COPY_WAIT", "COPIES_WAIT"),
            ("VOTER", "VOTERS"),
            ("PEER", "PEERS"),
            ("DATA", "DATASTORE_PATH"),
            ("TRUSTED_PROXIES", "HTTP_TRUSTED_PROXIES"),
            ("API_TOKN", "API_TOKEN"),
            ("ENV_FILES", "ENV_FILE"),
        ] {
            let error = check(name).unwrap_err();
            assert!(error.starts_with(&format!("NX_{name}: ")), "{error}");
            assert!(error.contains(&format!("did you mean NX_{meant}?")), "{error}");
        }
    }

    #[test]
    fn the_variables_of_other_programs_are_not() {
        let kubernetes =
            "PORT SERVICE_HOST SERVICE_PORT_HTTP PORT_80_TCP_ADDR HTTP_PORT API_PORT PEERS_PORT TLS_PORT";
        let docker = "NAME=/web/nx ENV_FILES ENV_NX_HTTP NODES_NAME=/web/nx-nodes";
        let nx = "BASE HEAD DAEMON KEY PROFILE PARALLEL RUNNER TUI BAIL DRY_RUN CACHE_DIRECTORY MAX_CACHE_SIZE \
                  CLOUD_ACCESS_TOKEN DEFAULT_PROJECT TASK_HASH WORKSPACE_ROOT VERBOSE_LOGGING API_URL API_KEY SOCKET_DIR";
        let remote_desktop = "CLIENT CONNECTION ROOT SYSTEM TEMP SESSION_ID";
        for variables in [kubernetes, docker, nx, remote_desktop] {
            assert_eq!(check(variables), Ok(()));
        }
    }
}
