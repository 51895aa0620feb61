mod modules;
mod node;
mod places;

use super::state::STALL;
use super::*;
use crate::grant::ModuleGrant;
use crate::supply::tests::sure_of;
use std::task::{Context, Poll};

const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

fn grant() -> Arc<ModuleGrant> {
    Arc::new(ModuleGrant::new("test".to_owned(), numax_policy::Policy::default_denied(), None))
}

/// One request for each of these hosts, each later than the one before.
async fn requests_of(
    all: &Arc<Connections>,
    grant: &Arc<ModuleGrant>,
    hosts: impl IntoIterator<Item = u8>,
) -> Vec<Request> {
    let mut held = Vec::new();
    for host in hosts {
        let request = Arc::new(all.admit([127, 0, 0, host].into()).await).begin();
        assert!(request.claim(grant, Duration::MAX).await);
        held.push(request);
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    held
}

fn closing(requests: &[Request]) -> Vec<usize> {
    Vec::from_iter(
        (0..requests.len()).filter(|at| requests[*at].connection().state.closing.load(Ordering::Relaxed)),
    )
}
