package main

import (
	"testing"

	"github.com/anishathalye/porcupine"
)

// inTurn runs the calls one after the other. A swap without a version or conflict has no answer.
func inTurn(calls ...recordCall) (history []operation) {
	for i := range calls {
		op := operation{Call: int64(2*i + 1), Return: int64(2*i + 2), Record: &calls[i]}
		if calls[i].Op == "swap" && calls[i].Version == 0 && !calls[i].Conflict {
			op.Return = 0
		}
		history = append(history, op)
	}
	return history
}

func swap(expect, value string, version uint64) recordCall {
	return recordCall{Op: "swap", Expect: expect, Value: value, Version: version}
}

func conflict(expect, value string) recordCall {
	return recordCall{Op: "swap", Expect: expect, Value: value, Conflict: true}
}

func get(value string, version uint64) recordCall {
	return recordCall{Op: "get", Value: value, Version: version}
}

var remove = recordCall{Op: "delete"}

func TestGoodRecordHistoriesAreAccepted(t *testing.T) {
	expect(t, porcupine.Ok, map[string][]operation{
		"one winner":               inTurn(swap("", "a", 1), conflict("", "b"), get("a", 1)),
		"created again":            inTurn(swap("", "a", 1), remove, swap("", "b", 2), conflict("a", "c")),
		"unanswered, applied late": inTurn(swap("", "a", 0), get("", 0), get("a", 7)),
		"unanswered, not applied":  inTurn(swap("", "a", 0), swap("", "b", 1)),
	})
}

func TestBadRecordHistoriesAreRefused(t *testing.T) {
	expect(t, porcupine.Illegal, map[string][]operation{
		"two winners":              inTurn(swap("", "a", 1), swap("", "b", 2)),
		"false conflict":           inTurn(swap("", "a", 1), conflict("a", "b")),
		"stale read":               inTurn(swap("", "a", 1), swap("a", "b", 2), get("a", 1)),
		"applied twice":            inTurn(swap("", "a", 0), get("a", 1), get("a", 2)),
		"version reused":           inTurn(swap("", "a", 1), remove, swap("", "b", 1)),
		"old version after delete": inTurn(swap("", "a", 1), remove, swap("", "b", 2), swap("a", "c", 3)),
	})
}
