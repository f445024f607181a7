package wkim

// #include "native.h"
import "C"

import (
	"context"
	"time"
)

// Version returns the version of the C library.
func Version() string { return C.GoString(C.wkim_version()) }

// Ready reports whether every slot has a leader. For a readiness probe, use CheckReady.
func (n *Node) Ready() bool {
	if n.enter(context.Background()) != nil {
		return false
	}
	defer n.leave()
	return C.wkim_node_ready(n.c) != 0
}

// CheckReady returns nil if a load balancer should send clients to this node, by the rule of
// /readyz. Otherwise the error gives the reason.
func (n *Node) CheckReady(ctx context.Context) error {
	_, err := query(ctx, n, func(*struct{}) C.int { return C.wkim_node_check_ready(n.c) })
	return err
}

// Stats holds the main counters of one node. Metrics has all of them.
type Stats struct {
	NodeID                   NodeID
	Started                  time.Time
	Connections, UsersOnline uint64
	InMessages, OutMessages  uint64
	InBytes, OutBytes        uint64
	RetryQueue, SlowClients  uint64
}

// Stats returns the counters of this node.
func (n *Node) Stats(ctx context.Context) (Stats, error) {
	s, err := query(ctx, n, func(s *C.wkim_node_stats) C.int {
		s.size = C.sizeof_wkim_node_stats
		return C.wkim_node_stats_get(n.c, s)
	})
	return Stats{NodeID: NodeID(s.node_id), Started: timeOf(s.start_unix_ms),
		Connections: uint64(s.connections), UsersOnline: uint64(s.users_online),
		InMessages: uint64(s.in_msgs), OutMessages: uint64(s.out_msgs),
		InBytes: uint64(s.in_bytes), OutBytes: uint64(s.out_bytes),
		RetryQueue: uint64(s.retry_queue), SlowClients: uint64(s.slow_clients)}, err
}

// SlotState says which requests a slot accepts.
type SlotState int

const (
	SlotWaiting  SlotState = C.WKIM_SLOT_WAITING
	SlotServing  SlotState = C.WKIM_SLOT_SERVING
	SlotReadOnly SlotState = C.WKIM_SLOT_READ_ONLY
)

// SlotHealth is the state of a slot as this node sees it.
type SlotHealth struct {
	State SlotState
	Err   error // why writes fail, or nil
	Since time.Time
}

// SlotHealth returns the state of every slot, indexed by slot number.
func (n *Node) SlotHealth(ctx context.Context) (slots []SlotHealth, err error) {
	err = n.immediate(ctx, func() C.int {
		var total C.uint32_t
		C.wkim_node_slots_ready(n.c, &total)
		for i := C.uint32_t(0); i < total; i++ {
			info := C.wkim_slot_info{size: C.sizeof_wkim_slot_info}
			if code := C.wkim_node_slot(n.c, i, &info); code < 0 {
				return code
			}
			slot := SlotHealth{State: SlotState(info.state), Since: timeOf(info.since_unix_ms)}
			if info.code < 0 {
				slot.Err = &Error{Code: Code(info.code), Text: C.GoString(&info.reason[0])}
			}
			slots = append(slots, slot)
		}
		return C.WKIM_OK
	})
	return slots, err
}
