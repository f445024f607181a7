package wkim

// #include "native.h"
import "C"

import "context"

// StopAnswer is the answer of `wkim-server status --ok-to-stop`.
type StopAnswer struct {
	_       struct{} // fields may be added
	Node    NodeID   `json:"node"`
	MayStop bool     `json:"may_stop"` // never with fewer than three replicas
	Reason  string   `json:"reason"`   // why not
	Settled bool     `json:"settled"`  // all slots are served, no change is pending, and there is no fault
}

// MayStop asks whether this node may be stopped now; "no" is not an error. The answer reserves nothing, so ask
// and stop one node at a time. A remote node needs exactly one URL.
func (n *Node) MayStop(ctx context.Context) (StopAnswer, error) {
	return decoded[StopAnswer](call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_node_may_stop(n.c, a.queue, a.tag)
	}), replyJSON))
}

// Verification is the latest pass over this node's data, and what is wrong now, as in GET /cluster/verify.
type Verification struct {
	_             struct{} // fields may be added
	State         string   `json:"state"` // "idle", "running" or "done"
	StartedMs     uint64   `json:"started_ms"`
	FinishedMs    uint64   `json:"finished_ms"`
	LastPassMs    uint64   `json:"last_pass_ms"` // the end of the last complete pass, or 0
	TablesChecked int      `json:"tables_checked"`
	SlotsCompared int      `json:"slots_compared"`
	SlotsLeft     int      `json:"slots_left"`
	Differences   int      `json:"differences"` // comparisons that found a difference
	DamagedTables int      `json:"damaged_tables"`
	DamagedSlots  int      `json:"damaged_slots"`  // replicas that are not repaired yet
	DisputedSlots int      `json:"disputed_slots"` // without a majority of equal replicas
	LossySlots    int      `json:"lossy_slots"`    // replicas that repair-data has left incomplete
	AsideSlots    int      `json:"aside_slots"`    // with messages that a repair has set aside
}

// Done reports whether the pass has finished.
func (v Verification) Done() bool { return v.State == "done" }

// Verify starts a pass that checks this node's files and compares its replicas with the others. It returns at
// once, so call Verification until that is Done.
func (n *Node) Verify(ctx context.Context) (Verification, error) {
	return n.verifier(ctx, C.WKIM_VERIFY_START)
}

// Verification returns the progress or the result of the latest pass.
func (n *Node) Verification(ctx context.Context) (Verification, error) {
	return n.verifier(ctx, C.WKIM_VERIFY_STATUS)
}

// MergeReplicas starts merging the replicas that differ, as `wkim-server verify --merge` does.
func (n *Node) MergeReplicas(ctx context.Context) (Verification, error) {
	return n.verifier(ctx, C.WKIM_VERIFY_MERGE)
}

func (n *Node) verifier(ctx context.Context, action C.int) (Verification, error) {
	return decoded[Verification](call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_node_verify(n.c, action, a.queue, a.tag)
	}), replyJSON))
}
