//! The arguments and the standard input of a command that runs through the API.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use utoipa::ToSchema;

/// What a command is given. Its policy must grant each part that is not empty.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CommandInput {
    /// The arguments, without the command's name.
    #[serde(default)]
    pub args: Vec<String>,
    /// All of standard input. JSON has it in Base64.
    #[serde(default, serialize_with = "encode", deserialize_with = "decode")]
    #[schema(value_type = String, format = Byte)]
    pub stdin: Bytes,
}

impl CommandInput {
    /// Whether the command is given nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.args.is_empty() && self.stdin.is_empty()
    }
}

fn encode<S: Serializer>(bytes: &Bytes, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&BASE64_STANDARD.encode(bytes))
}

fn decode<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Bytes, D::Error> {
    let bytes = BASE64_STANDARD.decode(String::deserialize(deserializer)?);
    bytes.map(Bytes::from).map_err(|error| D::Error::custom(format!("`stdin` is not Base64: {error}")))
}
