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

// RecoverOptions are the flags of `wkim-server recover`.
type RecoverOptions struct {
	_      struct{} // fields may be added
	DryRun bool     // only make the plan
	Lossy  bool     // slots that have no surviving replica start empty
}

// RecoveryPlan is what a recovery does.
type RecoveryPlan struct {
	_          struct{}       // fields may be added
	Nodes      []NodeID       `json:"nodes"`      // whose data is given up
	Controller NodeID         `json:"controller"` // the node that continues the cluster metadata
	Slots      []RecoverySlot `json:"slots"`
	Text       string         `json:"text"` // the same in English, with what can be lost
}

// RecoverySlot is a slot without a majority, and the survivor that continues it.
type RecoverySlot struct {
	_       struct{} // fields may be added
	Slot    uint32   `json:"slot"`
	Node    NodeID   `json:"node"`
	Replica string   `json:"replica"` // "intact", "lossy", "partial" or "empty"
}

// Recover continues a cluster that has lost a majority for good, as `wkim-server recover` does. Name all nodes
// whose data is lost. Writes that have reached no survivor are lost, so first show the Text of a dry run to a person.
func (n *Node) Recover(ctx context.Context, lost []NodeID, options RecoverOptions) (RecoveryPlan, error) {
	var flags C.uint32_t
	if options.DryRun {
		flags |= C.WKIM_RECOVER_DRY_RUN
	}
	if options.Lossy {
		flags |= C.WKIM_RECOVER_LOSSY
	}
	ids := make([]C.uint32_t, len(lost))
	for i, id := range lost {
		ids[i] = C.uint32_t(id)
	}
	return decoded[RecoveryPlan](call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_node_recover(n.c, array(a, ids), C.size_t(len(ids)), flags, a.queue, a.tag)
	}), replyJSON))
}
