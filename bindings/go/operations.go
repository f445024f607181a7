package wkim

// #include "native.h"
import "C"

import (
	"context"
	"time"
)

// Erasure is the progress of erasing a user.
type Erasure struct {
	_                     struct{} // fields may be added
	Started, Finished     time.Time
	Messages, Memberships uint64 // deleted so far
	SlotsDone, SlotsTotal int
}

// Done reports whether the erasure has finished.
func (e Erasure) Done() bool { return !e.Finished.IsZero() }

// EraseUser starts erasing a user with their messages and memberships, for good. It goes on after a restart.
func (n *Node) EraseUser(ctx context.Context, uid string) error {
	return n.exec(ctx, func(a *arguments) C.int { return C.wkim_user_erase(n.c, a.text(uid), a.queue, a.tag) })
}

// Erasure returns the progress of EraseUser, or ErrNotFound.
func (n *Node) Erasure(ctx context.Context, uid string) (Erasure, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_user_erasure(n.c, a.text(uid), a.queue, a.tag)
	}), func(r *C.wkim_reply) Erasure {
		e := C.wkim_reply_erasure(r)
		return Erasure{Started: timeOf(e.started_ms), Finished: timeOf(e.finished_ms), Messages: uint64(e.messages),
			Memberships: uint64(e.memberships), SlotsDone: int(e.slots_done), SlotsTotal: int(e.slots_total)}
	})
}

// Scrub returns when all that has been deleted so far has left this node's files. The scrub goes on
// if ctx ends. ErrBusy: one is running.
func (n *Node) Scrub(ctx context.Context) error {
	return n.exec(ctx, func(a *arguments) C.int { return C.wkim_node_scrub(n.c, a.queue, a.tag) })
}

// HealthProblem is one reason for a verdict.
type HealthProblem struct {
	_        struct{} // fields may be added
	Key      string   `json:"key"`
	Severity string   `json:"severity"` // critical, degraded or notice
	Text     string   `json:"text"`
	Advice   string   `json:"advice"`
	Node     uint32   `json:"node"` // 0: the whole cluster
	SinceMs  uint64   `json:"since_ms"`
}

// Health is the verdict on the whole cluster.
type Health struct {
	_       struct{}        // fields may be added
	Verdict string          `json:"verdict"` // healthy, degraded or critical
	Ready   bool            `json:"ready"`   // of the node that answers
	Reasons []HealthProblem `json:"reasons"`
}

// Health returns what `wkim-server status` shows. It needs a Service or a remote node.
func (n *Node) Health(ctx context.Context) (Health, error) {
	return decoded[Health](call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_node_health(n.c, a.queue, a.tag)
	}), replyJSON))
}
