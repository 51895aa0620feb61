//! What is stored: bytes.

use crate::Result;
use std::borrow::Cow;
use std::ops::Deref;

/// Stored bytes, which can read themselves. In JSON they show as their text.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Value(pub Vec<u8>);

impl Value {
    /// The text; what is not UTF-8 shows as U+FFFD.
    pub fn text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.0)
    }

    /// What the JSON says.
    ///
    /// # Errors
    /// `Json` when it is none, or not that of a `T`.
    #[cfg(feature = "json")]
    pub fn json<T: serde::de::DeserializeOwned>(&self) -> Result<T> {
        serde_json::from_slice(&self.0)
            .map_err(|e| crate::Error::Json(format!("what is stored is no such JSON: {e}")))
    }
}

impl Deref for Value {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

#[cfg(feature = "json")]
impl serde::Serialize for Value {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&self.text())
    }
}

/// What can be stored: a text as its UTF-8, bytes as they are, and everything else by `Json(…)`.
#[diagnostic::on_unimplemented(
    note = "texts and bytes are stored as they are; anything else as `numax::Json(…)`"
)]
pub trait IntoValue {
    /// The bytes.
    ///
    /// # Errors
    /// `Json` when it has no form in JSON.
    fn into_value(self) -> Result<Vec<u8>>;
}

macro_rules! stored {
    ($($ty:ty: |$value:ident| $bytes:expr;)*) => {
        $(impl IntoValue for $ty {
            fn into_value(self) -> Result<Vec<u8>> {
                let $value = self;
                Ok($bytes)
            }
        })*
    };
}

stored! {
    &str: |text| text.into();
    String: |text| text.into();
    &String: |text| text.as_str().into();
    Vec<u8>: |bytes| bytes;
    &[u8]: |bytes| bytes.into();
    Value: |value| value.0;
    &Value: |value| value.0.clone();
}

impl<const N: usize> IntoValue for &[u8; N] {
    fn into_value(self) -> Result<Vec<u8>> {
        Ok(self.to_vec())
    }
}

/// Something as JSON: to store it, and to answer with it.
#[cfg(feature = "json")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Json<T = serde_json::Value>(pub T);

#[cfg(feature = "json")]
impl<T: serde::Serialize> IntoValue for Json<T> {
    fn into_value(self) -> Result<Vec<u8>> {
        serde_json::to_vec(&self.0).map_err(|e| crate::Error::Json(format!("it has no form in JSON: {e}")))
    }
}
