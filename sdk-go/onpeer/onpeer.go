// Package onpeer has functions called when members of the cluster come and go.
package onpeer

import (
	"numax.dev/sdk"
	_ "numax.dev/sdk/internal/bind/exports/lifecycle"
	_ "numax.dev/sdk/internal/bind/exports/peer"
	"numax.dev/sdk/internal/bind/numax_runtime_cluster"
	"numax.dev/sdk/internal/guest"
)

// Handle has f called when a member's state changes.
func Handle(f func(numax.Peer) error) {
	guest.Here.Peers = append(guest.Here.Peers, func(p numax_runtime_cluster.Peer) error { return f(numax.PeerOf(p)) })
}
