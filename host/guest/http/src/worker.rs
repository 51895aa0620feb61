//! What the connections of one worker thread share.

use crate::body::RequestBody;
use crate::buffers::Buffers;
use crate::config::Config;
use crate::connection::Exchange;
use crate::connections::Connections;
use crate::handler::Handler;
use crate::held::HeldPool;
use crate::proxy::{self, Client};
use crate::tls::Certificate;
use http::header::HOST;
use http::{HeaderValue, Request, Response, Version};
use std::net::SocketAddr;
use std::sync::Arc;

/// The state that all workers of a server have in common.
#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) config: Config,
    pub(crate) address: SocketAddr,
    pub(crate) connections: Arc<Connections>,
    pub(crate) held: HeldPool,
    pub(crate) buffers: Arc<Buffers>,
    pub(crate) certificate: Option<Arc<Certificate>>,
}

pub(crate) struct Worker<H> {
    pub(crate) shared: Shared,
    pub(crate) handler: H,
}

impl<H: Handler> Worker<H> {
    /// Passes a request of either HTTP version to the handler.
    pub(crate) fn handle(
        &self,
        mut request: Request<RequestBody>,
        peer: SocketAddr,
        exchange: &Exchange,
    ) -> impl Future<Output = Response<H::Body>> + Send {
        let Shared { config, address, certificate, .. } = &self.shared;
        // HTTP/1.0 does not require a host.
        if request.version() == Version::HTTP_10
            && request.uri().authority().is_none()
            && !request.headers().contains_key(HOST)
            && let Ok(host) = HeaderValue::try_from(address.to_string())
        {
            let _ = request.headers_mut().try_insert(HOST, host);
        }
        let peer = Client { address: proxy::canonical(peer), is_https: certificate.is_some() };
        let client = proxy::resolve(&mut request, peer, &config.trusted_proxies);
        self.handler.handle(request, client, exchange)
    }
}
