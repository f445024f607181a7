package wkim_test

import (
	"testing"

	"wkim"
)

// test/bindings/operators.py asks the members of a cluster.
func TestASingleNodeMayNotStopAndIsVerified(t *testing.T) {
	ctx, node := start(t)
	eventually(t, func() bool { return ok(node.MayStop(ctx)).Settled })
	answer := ok(node.MayStop(ctx))
	same(t, []any{answer.Node, answer.MayStop, answer.Reason != ""}, []any{ok(node.Stats(ctx)).NodeID, false, true})

	say(ctx, node, "ann", wkim.Person("bob"), "hello")
	started := ok(node.Verify(ctx))
	eventually(t, func() bool { return ok(node.Verification(ctx)).Done() })
	pass := ok(node.Verification(ctx))
	same(t, []any{started.State != "idle", pass.FinishedMs > 0, pass.DamagedTables}, "[true true 0]")
}
