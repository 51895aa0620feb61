//! A wire between two nodes: it carries their datagrams, until it is cut, and slowly if told so.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use tokio::net::UdpSocket;
use tokio::task::JoinHandle;
use tokio::time::{Duration, Instant, sleep_until};

pub struct Wire {
    address: SocketAddr,
    cut: Arc<AtomicBool>,
    slow: Arc<AtomicBool>,
    carrier: JoinHandle<()>,
}

impl Wire {
    /// A wire to a node: who dials the wire's address reaches that one.
    pub async fn to(target: SocketAddr) -> Self {
        let near = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let far = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        far.connect(target).await.unwrap();
        let [cut, slow] = <[Arc<AtomicBool>; 2]>::default();
        Self {
            address: near.local_addr().unwrap(),
            cut: cut.clone(),
            slow: slow.clone(),
            carrier: tokio::spawn(carry(near, far, cut, slow)),
        }
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// 500 kB a second to the dialer.
    pub fn slow(&self, slow: bool) {
        self.slow.store(slow, SeqCst);
    }

    pub fn cut(&self, cut: bool) {
        self.cut.store(cut, SeqCst);
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        self.carrier.abort();
    }
}

async fn carry(near: UdpSocket, far: UdpSocket, cut: Arc<AtomicBool>, slow: Arc<AtomicBool>) {
    let mut there = vec![0; 1 << 16];
    let mut back = vec![0; 1 << 16];
    let mut dialer = None;
    let mut is_free = Instant::now();
    loop {
        // A send that fails is a datagram that is lost.
        tokio::select! {
            Ok((length, from)) = near.recv_from(&mut there) => {
                dialer = Some(from);
                if !cut.load(SeqCst) {
                    let _ = far.send(&there[..length]).await;
                }
            }
            Ok(length) = far.recv(&mut back) => {
                if slow.load(SeqCst) {
                    // What a busy machine has overslept is made up for.
                    is_free = is_free.max(Instant::now() - Duration::from_millis(100));
                    is_free += Duration::from_micros(2 * length as u64);
                    sleep_until(is_free).await;
                }
                if let Some(dialer) = dialer
                    && !cut.load(SeqCst)
                {
                    let _ = near.send_to(&back[..length], dialer).await;
                }
            }
            else => return,
        }
    }
}
