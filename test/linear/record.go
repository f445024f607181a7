package main

import (
	"fmt"

	"github.com/anishathalye/porcupine"
)

// recordCall is a call of wkim/store.h. No two writes have the same value, so a value stands for
// its version even if the answer with that version was lost. The empty value means no record.
type recordCall struct {
	Op       string // get, scan, put, swap, delete or delete_if
	Expect   string // swap, delete_if: the value whose version was passed
	Value    string // read or written
	Version  uint64 // from the answer
	Conflict bool
}

type record struct {
	value   string
	known   bool   // version is that of value
	version uint64 // the highest seen so far
}

// observe checks the version that an answer gave for the current value.
func (r record) observe(version uint64) (bool, record) {
	switch {
	case r.value == "":
		return version == 0, r
	case r.known:
		return version == r.version, r
	default:
		return version > r.version, record{r.value, true, version}
	}
}

func (r record) step(call recordCall, answered bool) (bool, record) {
	if call.Op == "get" || call.Op == "scan" {
		ok, after := r.observe(call.Version)
		return ok && call.Value == r.value, after
	}
	if (call.Op == "swap" || call.Op == "delete_if") && call.Expect != r.value {
		return call.Conflict || !answered, r
	}
	written := record{value: call.Value, version: r.version}
	if !answered {
		return true, written
	}
	ok, after := written.observe(call.Version)
	return ok && !call.Conflict, after
}

var recordModel = porcupine.Model{
	Init: func() any { return record{} },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(operation)
		return state.(record).step(*op.Record, op.Return != 0)
	},
	DescribeOperation: func(input, _ any) string { return fmt.Sprintf("%+v", *input.(operation).Record) },
}
