//! The layer with the static files: one line of JSON that lists each path and size, and then the contents in that order.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde_json::json;

use crate::Error;
use crate::error::printable;

pub(crate) const MEDIA_TYPE: &str = "application/vnd.numax.files.v1";

pub(crate) fn encode(files: &BTreeMap<String, Bytes>) -> Bytes {
    let list = Vec::from_iter(files.iter().map(|(path, bytes)| (path, bytes.len())));
    let mut layer = format!("{}\n", json!(list)).into_bytes();
    files.values().for_each(|bytes| layer.extend_from_slice(bytes));
    layer.into()
}

/// The caller checks the paths.
pub(crate) fn decode(layer: &Bytes) -> Result<BTreeMap<String, Bytes>, Error> {
    let malformed = |reason: &str| Error::Malformed("layer of static files", reason.to_owned());
    let end =
        layer.iter().position(|byte| *byte == b'\n').ok_or_else(|| malformed("it has no list of files"))?;
    let mut rest = layer.clone();
    let list: Vec<(String, usize)> =
        serde_json::from_slice(&rest.split_to(end + 1)).map_err(|error| malformed(&printable(error)))?;
    if list.iter().try_fold(0_usize, |sum, (_, size)| sum.checked_add(*size)) != Some(rest.len()) {
        return Err(malformed("the listed sizes differ from the contents"));
    }
    Ok(list.into_iter().map(|(path, size)| (path, rest.split_to(size))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_layer_of_another_length_is_refused() {
        let files = BTreeMap::from([("a".to_owned(), "1\n2".into()), ("b/ü".to_owned(), Bytes::new())]);
        let layer = encode(&files);
        assert_eq!(layer, "[[\"a\",3],[\"b/ü\",0]]\n1\n2");
        assert_eq!(decode(&layer).unwrap(), files);
        assert!((0..layer.len()).all(|end| decode(&layer.slice(..end)).is_err()));
        assert!(decode(&format!("[[\"a\",{}],[\"b\",2]]\n1", usize::MAX).into()).is_err());
    }
}
