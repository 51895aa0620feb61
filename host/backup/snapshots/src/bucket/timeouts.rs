//! Timeouts that let a slow link finish its transfers.
//!
//! A download has no deadline, and fails when no byte arrives for a while. An upload cannot be watched in that way: the buffers of
//! the system and of proxies take megabytes at once, and the server is silent until it has them all. So an upload has a deadline that
//! grows with its size. A dead link is noticed much earlier, by the keep-alives and the TCP timeout of the HTTP client.

use std::{io, time::Duration};

use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
        ReqwestConnector,
    },
};

/// The slowest upload that succeeds, in bytes a second for each request. Eight parts at once need 128 kbit/s.
const MIN_UPLOAD_RATE: usize = 2000;

/// Makes HTTP clients with these timeouts.
#[derive(Debug)]
pub(super) struct Timeouts {
    /// How long the server may be silent.
    pub silence: Duration,
}

impl HttpConnector for Timeouts {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let connector = ReqwestConnector::default();
        Ok(HttpClient::new(TimedClient {
            downloads: connector.connect(&options.clone().with_read_timeout(self.silence))?,
            uploads: connector.connect(options)?,
            silence: self.silence,
        }))
    }
}

#[derive(Debug)]
struct TimedClient {
    /// For requests without a body. Its read timeout would also count the time that a body takes.
    downloads: HttpClient,
    uploads: HttpClient,
    silence: Duration,
}

#[async_trait::async_trait]
impl HttpService for TimedClient {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let bytes = request.body().content_length();
        if bytes == 0 {
            return self.downloads.execute(request).await;
        }
        let limit = self.silence + Duration::from_secs((bytes / MIN_UPLOAD_RATE) as u64);
        let exchange = async {
            let (head, body) = self.uploads.execute(request).await?.into_parts();
            Ok(HttpResponse::from_parts(head, body.bytes().await?.into()))
        };
        tokio::time::timeout(limit, exchange).await.unwrap_or_else(|_| {
            let detail = format!("an upload of {bytes} bytes got no response in {} s", limit.as_secs());
            Err(HttpError::new(HttpErrorKind::Timeout, io::Error::other(detail)))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::{
        io::{Read, Write},
        net::TcpListener,
        thread,
    };

    use super::*;

    const SILENCE: Duration = Duration::from_secs(2);
    const PAUSE: Duration = Duration::from_millis(100);
    /// The pauses add up to more than [`SILENCE`].
    const PAUSES: u32 = 25;

    /// Sends a request with a body of `bytes` to a server that `respond`s once the request has begun. Returns the response's body.
    async fn exchange(bytes: usize, respond: fn(&mut dyn Write)) -> Result<bytes::Bytes, HttpError> {
        let _ = rustls::crypto::ring::default_provider().install_default();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut request = HttpRequest::new(vec![0; bytes].into());
        *request.uri_mut() = format!("http://{}/", listener.local_addr().unwrap()).parse().unwrap();
        thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            stream.read_exact(&mut [0]).unwrap();
            respond(&mut stream);
            let _ = io::copy(&mut stream, &mut io::sink());
        });
        let options = ClientOptions::new().with_allow_http(true).with_timeout_disabled();
        let client = Timeouts { silence: SILENCE }.connect(&options).unwrap();
        client.execute(request).await?.into_body().bytes().await
    }

    #[tokio::test]
    async fn slow_transfers_finish_and_a_silent_server_times_out() {
        let slow_upload = exchange(1 << 20, |stream| {
            thread::sleep(PAUSE * PAUSES);
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok").unwrap();
        });
        let slow_download = exchange(0, |stream| {
            write!(stream, "HTTP/1.1 200 OK\r\ncontent-length: {PAUSES}\r\n\r\n").unwrap();
            for _ in 0..PAUSES {
                thread::sleep(PAUSE);
                stream.write_all(b"x").unwrap();
            }
        });
        let (uploaded, downloaded, silent_upload, silent_download) =
            tokio::join!(slow_upload, slow_download, exchange(100, |_| {}), exchange(0, |_| {}));
        assert_eq!(uploaded.unwrap(), "ok");
        assert_eq!(downloaded.unwrap().len(), PAUSES as usize);
        assert_eq!(silent_upload.unwrap_err().kind(), HttpErrorKind::Timeout);
        assert_eq!(silent_download.unwrap_err().kind(), HttpErrorKind::Timeout);
    }
}
