package wkim

// #include "native.h"
import "C"

import (
	"context"
	"time"
)

// Peer is a node that Options.Discover found.
type Peer struct {
	ID      NodeID // 0 if unknown
	Address string // "host[:port]" of its cluster.addr
}

type discovery struct {
	node *Node
	find func(context.Context) ([]Peer, error)
}

func (n *Node) startDiscovery(o Options) error {
	if o.Discover == nil {
		return nil
	}
	n.discovery = newUserData(&discovery{node: n, find: o.Discover})
	return n.direct(context.Background(), func(name []*C.char) C.wkim_error {
		return checked(func() C.int { return C.wkim_node_discovery(n.c, name[0], discoverCallback, n.discovery) })
	}, "application")
}

// A stopping node waits for its providers, so a lookup is bounded.
const discoverTimeout = 10 * time.Second

// lookUp returns when the node closes, even if the application's function does not.
func (d *discovery) lookUp() ([]Peer, error) {
	ctx, cancel := context.WithTimeout(context.Background(), discoverTimeout)
	defer cancel()
	var peers []Peer
	done := make(chan error, 1)
	go func() {
		err := guarded(func() (err error) {
			peers, err = d.find(ctx)
			return err
		})
		if err != nil && ctx.Err() != context.Canceled {
			d.node.log.Printf("wkim: error: Discover failed: %v", err)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return peers, err
	case <-d.node.ended:
		return nil, stopped()
	}
}

func (d *discovery) fill(list *C.wkim_discovery_list) C.int {
	peers, err := d.lookUp()
	if err != nil {
		return C.WKIM_EIO
	}
	for _, peer := range peers {
		address, err := terminated(peer.Address)
		if err != nil {
			return C.WKIM_EINVAL
		}
		if code := C.wkim_discovery_add(list, C.uint64_t(peer.ID), address[0]); code < 0 {
			return code
		}
	}
	return C.WKIM_OK
}

// RefreshDiscovery makes the node ask all providers now, for example after a watch saw a change.
func (n *Node) RefreshDiscovery(ctx context.Context) error {
	return n.immediate(ctx, func() C.int {
		C.wkim_node_discovery_changed(n.c)
		return C.WKIM_OK
	})
}

// DiscoveryProvider is the state of a source of peers. Options.Discover is named "application".
type DiscoveryProvider struct {
	Name        string
	Addresses   int
	Lookups     uint64
	LastSuccess time.Time
	Err         error  // of the last lookup
	Warning     string // set while it has listed nobody for too long
}

// DiscoveryProviders returns the state of all providers, including the built-in ones.
func (n *Node) DiscoveryProviders(ctx context.Context) (all []DiscoveryProvider, err error) {
	err = n.immediate(ctx, func() C.int {
		for {
			info := C.wkim_discovery_info{size: C.sizeof_wkim_discovery_info}
			if code := C.wkim_node_discovery_info(n.c, C.uint32_t(len(all)), &info); code == C.WKIM_ENOTFOUND {
				return C.WKIM_OK
			} else if code < 0 {
				return code
			}
			provider := DiscoveryProvider{Name: C.GoString(info.name), Addresses: int(info.addresses),
				Lookups: uint64(info.lists), LastSuccess: timeOf(info.last_success_unix_ms),
				Warning: C.GoString(&info.warning[0])}
			if info.code < 0 {
				provider.Err = Code(info.code)
			}
			all = append(all, provider)
		}
	})
	return all, err
}
