//! The Wasm OCI artifact layout: a manifest, a config and one layer with the component.
//!
//! `wkg` refuses an artifact with a second layer. The policy, the signature and the static files are therefore in the
//! config, under `numax`. The manifest's digest covers them, and every tool that copies the artifact copies them too.
//!
//! That is version 1. Static files that would make the config too large go into a second layer, which is version 2. A numax
//! that knows only version 1 ignores other layers, but refuses the version, so it never runs a module without its files.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::json;
use wasmparser::{Parser, Payload};

use crate::digest::Digest;
use crate::error::printable;
use crate::manifest::{self, Descriptor, Manifest};
use crate::{Error, MAX_SIZE, Package, files_layer, index};

const CONFIG_TYPE: &str = "application/vnd.wasm.config.v0+json";
const LAYER_TYPE: &str = "application/wasm";
const TITLE: &str = "org.opencontainers.image.title";
const FILES_IN_CONFIG: u64 = 1;
const FILES_IN_LAYER: u64 = 2;

/// The largest config that skopeo, Podman and other users of the `containers/image` library read.
const MAX_CONFIG: usize = 4 << 20;

/// The blobs of an artifact, as a registry stores them.
pub(crate) struct Blobs {
    /// The index that lists the manifest, if the reference names one.
    pub index: Option<Bytes>,
    pub manifest: Bytes,
    /// Absent if the config is another tool's, with nothing for numax in it.
    pub config: Option<Bytes>,
    pub component: Bytes,
    /// The layer with the static files, in version 2.
    pub files: Option<Bytes>,
}

/// A blob that a manifest names.
#[derive(Clone, Copy)]
pub(crate) struct Blob {
    pub digest: Digest,
    pub size: u64,
}

/// The blobs of a manifest that numax reads.
pub(crate) struct Contents {
    pub config: Option<Blob>,
    pub component: Blob,
    pub files: Option<Blob>,
}

#[derive(Serialize, Deserialize)]
struct Attached {
    version: u64,
    policy: Option<String>,
    signature: Option<String>,
    /// The contents are in base64. Version 2 has none here.
    files: BTreeMap<String, String>,
}

impl Blobs {
    /// The same package under the same name always gives the same digest.
    pub(crate) fn encode(name: &str, package: &Package) -> Result<Self, Error> {
        package.check_paths()?;
        let Package { component, policy, signature, files } = package;
        let world = world(component).map_err(|error| Error::Malformed("component", error.to_string()))?;
        let descriptor = |kind: &str, bytes: &[u8]| json!({ "mediaType": kind, "digest": Digest::of(bytes).to_string(), "size": bytes.len() });
        let config = |version, files, layers: &[serde_json::Value]| {
            let config = json!({
                "created": "1970-01-01T00:00:00Z",
                "architecture": "wasm",
                "os": if world.is_some() { "wasip2" } else { "wasip1" },
                "layerDigests": Vec::from_iter(layers.iter().map(|layer| &layer["digest"])),
                "component": world,
                "numax": Attached { version, policy: policy.clone(), signature: signature.clone(), files },
            });
            Bytes::from(config.to_string())
        };
        let mut layer = descriptor(LAYER_TYPE, component);
        layer["annotations"] = json!({ TITLE: format!("{name}.wasm") });
        let mut layers = vec![layer];
        let may_fit = files.values().map(Bytes::len).sum::<usize>() <= MAX_CONFIG;
        let with_files = may_fit.then(|| {
            let encoded = files.iter().map(|(path, bytes)| (path.clone(), BASE64_STANDARD.encode(bytes)));
            config(FILES_IN_CONFIG, encoded.collect::<BTreeMap<_, _>>(), &layers)
        });
        let (config, files) = match with_files.filter(|config| config.len() <= MAX_CONFIG || files.is_empty())
        {
            Some(config) => (config, None),
            None => {
                let layer = files_layer::encode(files);
                layers.push(descriptor(files_layer::MEDIA_TYPE, &layer));
                (config(FILES_IN_LAYER, BTreeMap::new(), &layers), Some(layer))
            }
        };
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": manifest::OCI_MANIFEST,
            "config": descriptor(CONFIG_TYPE, &config),
            "layers": layers,
        });
        let manifest = Bytes::from(manifest.to_string());
        // What cannot be pulled is not pushed.
        Contents::of(&manifest)?;
        Ok(Self { index: None, manifest, config: Some(config), component: component.clone(), files })
    }

    /// The digest that the artifact's tag stands for.
    pub(crate) fn digest(&self) -> Digest {
        Digest::of(self.index.as_ref().unwrap_or(&self.manifest))
    }

    pub(crate) fn decode(&self) -> Result<Package, Error> {
        #[derive(Deserialize)]
        struct Config {
            numax: Option<serde_json::Value>,
        }
        let malformed = |error: &dyn std::error::Error| Error::Malformed("config", printable(error));
        if !self.component.starts_with(b"\0asm") {
            return Err(Error::NotWasm("a file of another kind"));
        }
        let mut package = Package { component: self.component.clone(), ..Package::default() };
        let config = self.config.as_deref().map(serde_json::from_slice::<Config>).transpose();
        let Some(attached) = config.map_err(|error| malformed(&error))?.and_then(|config| config.numax)
        else {
            return Ok(package);
        };
        match (attached["version"].as_u64(), &self.files) {
            (Some(FILES_IN_CONFIG), _) => {}
            (Some(FILES_IN_LAYER), Some(layer)) => package.files = files_layer::decode(layer)?,
            (Some(FILES_IN_LAYER), None) => {
                let reason = "the layer with the static files is missing; push the module again";
                return Err(Error::Malformed("manifest", reason.to_owned()));
            }
            _ => {
                return Err(Error::Malformed(
                    "config",
                    "a newer numax wrote it; upgrade this one".to_owned(),
                ));
            }
        }
        let attached: Attached = serde_json::from_value(attached).map_err(|error| malformed(&error))?;
        (package.policy, package.signature) = (attached.policy, attached.signature);
        for (path, text) in attached.files {
            package
                .files
                .insert(path, BASE64_STANDARD.decode(text).map_err(|error| malformed(&error))?.into());
        }
        package.check_paths().map(|()| package)
    }
}

impl Contents {
    /// Refuses a manifest that is too large or holds no component, before any blob is downloaded.
    pub(crate) fn of(manifest: &[u8]) -> Result<Self, Error> {
        if index::candidates(manifest).is_some() {
            return Err(Error::NotWasm("an index of container images"));
        }
        let Manifest { config, layers } = serde_json::from_slice(manifest)
            .map_err(|error| Error::Malformed("manifest", printable(error)))?;
        let is_image =
            [manifest::OCI_IMAGE_CONFIG, manifest::DOCKER_IMAGE_CONFIG].contains(&config.media_type.as_str());
        let component = match Vec::from_iter(layers.iter().filter(|layer| is_wasm(layer)))[..] {
            [layer] => Blob::of(layer)?,
            [] if is_image => return Err(Error::NotWasm("a container image")),
            [] => return Err(Error::NotWasm("an artifact without a layer of type application/wasm")),
            _ => return Err(Error::NotWasm("an application of several components")),
        };
        let config = (config.media_type == CONFIG_TYPE).then(|| Blob::of(&config)).transpose()?;
        let files = layers.iter().find(|layer| layer.media_type == files_layer::MEDIA_TYPE);
        let files = files.map(Blob::of).transpose()?;
        let size =
            config.iter().chain(&files).fold(component.size, |sum, blob| sum.saturating_add(blob.size));
        if size > MAX_SIZE { Err(Error::TooLarge(size)) } else { Ok(Self { config, component, files }) }
    }
}

impl Blob {
    fn of(descriptor: &Descriptor) -> Result<Self, Error> {
        let blob = Digest::parse(&descriptor.digest).zip(u64::try_from(descriptor.size).ok());
        let invalid =
            || Error::Malformed("manifest", "a blob lacks its SHA-256 digest or its size".to_owned());
        blob.map(|(digest, size)| Self { digest, size }).ok_or_else(invalid)
    }

    pub(crate) fn matches(self, bytes: &[u8]) -> bool {
        bytes.len() as u64 == self.size && Digest::of(bytes) == self.digest
    }
}

/// `oras push` gives a file a generic type unless it is told one, so the file's name counts too.
fn is_wasm(layer: &Descriptor) -> bool {
    let title = layer.annotations.as_ref().and_then(|annotations| annotations.get(TITLE));
    [LAYER_TYPE, manifest::WASM_CONTENT_LAYER].contains(&layer.media_type.as_str())
        || title.is_some_and(|title| title.ends_with(".wasm"))
}

/// The names that a component imports and exports. A core module has none.
fn world(wasm: &[u8]) -> wasmparser::Result<Option<serde_json::Value>> {
    let mut imports = Vec::new();
    let mut exports = Vec::new();
    let mut depth = 0;
    for payload in Parser::new(0).parse_all(wasm) {
        match payload? {
            Payload::Version { .. } => depth += 1,
            Payload::End(_) => depth -= 1,
            Payload::ComponentImportSection(section) if depth == 1 => {
                for import in section {
                    imports.push(import?.name.name);
                }
            }
            Payload::ComponentExportSection(section) if depth == 1 => {
                for export in section {
                    exports.push(export?.name.name);
                }
            }
            _ => {}
        }
    }
    Ok(Parser::is_component(wasm).then(|| json!({ "imports": imports, "exports": exports })))
}
