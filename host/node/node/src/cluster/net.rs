//! Between the protocol's terms and the network's.

use numax_cluster::{Event, LinkId};
use numax_crdt::NodeId;
use numax_net::{CloseCode, Closed, NetEvent, NetHandle, PeerAddr};
use numax_wire::{Class, WireError};

use super::members::Members;

/// What the protocol hears of an event of the network; none if it is only for people.
pub(super) fn event(event: NetEvent, members: &Members) -> Option<Event> {
    match event {
        NetEvent::LinkUp { link, peer, addr, dialed } => {
            tracing::debug!(link, peer = %peer.short(), %addr, dialed, "link up");
            Some(Event::LinkUp { link: LinkId(link), peer, dialed })
        }
        NetEvent::LinkDown { link, reason } => {
            let peer = members.peer(LinkId(link)).map(|peer| tracing::field::display(peer.short()));
            tracing::info!(peer, "link down: {reason}");
            Some(match reason {
                Closed::Peer { code: CloseCode::REFUSED, .. } => Event::LinkRefused { link: LinkId(link) },
                _ => Event::LinkDown { link: LinkId(link) },
            })
        }
        NetEvent::Frame { link, class: _, bytes } => {
            let link = LinkId(link);
            Some(match numax_wire::decode(bytes) {
                Ok(message) => Event::Frame { link, message },
                Err(error) => {
                    let error = WireError::Malformed { detail: error.to_string() };
                    Event::BadFrame { link, error }
                }
            })
        }
        NetEvent::Receiving { link, class } => {
            Some(Event::Receiving { link: LinkId(link), class: Class::from_u8(class)? })
        }
        NetEvent::Contacts(all) => Some(Event::Contacts(all.iter().map(ToString::to_string).collect())),
        NetEvent::Found { address, peer } => Some(Event::Found { address: address.to_string(), peer }),
        NetEvent::Moved(addresses) => {
            let addresses: Vec<_> = addresses.iter().map(ToString::to_string).collect();
            tracing::info!(at = addresses.join(" "), "this node's advertised address has changed");
            Some(Event::Addresses(addresses))
        }
        NetEvent::Report(report) => {
            tracing::warn!("{report}");
            None
        }
    }
}

/// Tries each address once. Members say where they are themselves, so some may be no addresses at all.
pub(super) fn dial(net: &NetHandle, peer: Option<NodeId>, addresses: &[String]) {
    let addresses = addresses.iter().filter_map(|address| address.parse::<PeerAddr>().ok());
    net.try_peer(addresses.map(|address| PeerAddr { node: peer.or(address.node), ..address }));
}

/// Ends a link, with the protocol's reason if it has one.
pub(super) fn close(net: &NetHandle, link: LinkId, error: Option<&WireError>) {
    match error {
        Some(WireError::Shutdown) => net.close(link.0, CloseCode::SHUTDOWN, "shutting down"),
        Some(error) => net.close(link.0, CloseCode::PROTOCOL, &error.to_string()),
        None => net.close(link.0, CloseCode::PROTOCOL, "ended"),
    }
}
