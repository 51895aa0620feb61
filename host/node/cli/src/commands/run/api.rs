//! Reads the settings of the API's TCP listener.

use std::path::PathBuf;

use numax_admin::{ApiConfig, TlsFiles, Token};
use numax_node::config::{API_READ_TOKEN_VARIABLE, API_TOKEN_VARIABLE, Address, NodeConfig, Setting};

use crate::exit::Failure;

/// Returns the validated settings, or `None` if no address is configured.
pub(crate) fn settings(config: &NodeConfig) -> Result<Option<ApiConfig>, Failure> {
    listener_settings(config, "the API", &config.api_listen)
}

/// The same for any listener that the API's tokens protect. `name` is for error messages.
pub(super) fn listener_settings(
    config: &NodeConfig,
    name: &str,
    address: &Setting<Option<Address>>,
) -> Result<Option<ApiConfig>, Failure> {
    let Some(listen) = address.value else { return Ok(None) };
    let missing = || {
        Failure::usage(format!(
            "{}: {name} needs a token; create one with `openssl rand -hex 32 > api.token` and pass \
             --api-token-file api.token, or set {API_TOKEN_VARIABLE}",
            address.source
        ))
    };
    let cert = config.api_tls_cert.value.as_ref();
    let key = config.api_tls_key.value.as_ref();
    let api = ApiConfig {
        listen: listen.into(),
        token: token(&config.api_token_file, API_TOKEN_VARIABLE)?.ok_or_else(missing)?,
        read_token: token(&config.api_read_token_file, API_READ_TOKEN_VARIABLE)?,
        // One file may hold both. A key alone is then an error, and never plain HTTP.
        tls: cert.or(key).cloned().zip(key.or(cert).cloned()).map(|(cert, key)| TlsFiles { cert, key }),
        behind_proxy: config.api_behind_proxy.value,
        hosts: config.api_hosts.value.clone(),
    };
    api.validate().map_err(Failure::usage)?;
    Ok(Some(api))
}

fn token(file: &Setting<Option<PathBuf>>, variable: &'static str) -> Result<Option<Token>, Failure> {
    match (file.value.clone(), Token::from_variable(variable)) {
        (Some(_), Some(_)) => Err(Failure::usage(format!(
            "{} and {variable} both set the same API token; remove one",
            file.source
        ))),
        (file, variable) => Ok(file.map(Token::File).or(variable)),
    }
}
