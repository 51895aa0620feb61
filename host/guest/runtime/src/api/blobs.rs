//! `numax:runtime/blobs`.

use super::bindings::host::blobs::{Host, Metadata, ServeOptions};
use super::bindings::host::common::{KeyPage, Range};
use super::{Answer, page};
use crate::session::blobs::entity_tag;
use crate::session::{Session, fits};
use numax_blobs::Manifest;
use numax_crdt::Kind;

/// Bytes of a suggested file name. File systems allow about 255 characters.
const MAX_FILENAME: usize = 1024;

fn metadata(manifest: Manifest) -> Metadata {
    Metadata { size: manifest.size, etag: entity_tag(&manifest), content_type: manifest.content_type }
}

impl Host for Session {
    async fn begin(&mut self, key: String, content_type: String) -> Answer<u64> {
        self.begin_upload(&key, &content_type).await
    }

    async fn append(&mut self, upload: u64, bytes: Vec<u8>) -> Answer<()> {
        self.append_to_upload(upload, &bytes).await
    }

    async fn finish(&mut self, upload: u64) -> Answer<Metadata> {
        self.finish_upload(upload).await.map(metadata)
    }

    async fn abort(&mut self, upload: u64) -> wasmtime::Result<()> {
        self.abort_upload(upload).await;
        Ok(())
    }

    async fn stat(&mut self, key: String) -> Answer<Option<Metadata>> {
        let key = self.readable(Kind::BLOBS, &key)?;
        Ok(self.step(|draft| numax_blobs::stat(draft, &key)).await?.map(metadata))
    }

    async fn read(&mut self, key: String, etag: String, offset: u64, length: u32) -> Answer<Vec<u8>> {
        let key = self.readable(Kind::BLOBS, &key)?;
        let mut piece = self
            .step(|draft| match numax_blobs::stat(draft, &key)? {
                // A module may have stored the tag that earlier releases gave it, which covers only the content.
                Some(manifest) if entity_tag(&manifest) == etag || manifest.etag() == etag => {
                    numax_blobs::read(draft, &key, &manifest, offset)
                }
                _ => Err(numax_blobs::replaced()),
            })
            .await?;
        piece.truncate(length as usize);
        self.give(piece.to_vec())
    }

    async fn remove(&mut self, key: String) -> Answer<()> {
        self.remove_file(&key).await
    }

    async fn keys(&mut self, within: Range) -> Answer<KeyPage> {
        page::keys(self, Kind::BLOBS, &within).await.map(|(keys, next)| KeyPage { keys, next })
    }

    async fn serve(&mut self, key: String, options: ServeOptions) -> Answer<Option<String>> {
        fits("file name", options.filename.as_ref().map_or(0, String::len), MAX_FILENAME)?;
        self.offer_file(&key, options.inline, options.filename).await
    }
}
