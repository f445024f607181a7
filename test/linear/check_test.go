package main

import (
	"testing"

	"github.com/anishathalye/porcupine"
)

func send(from, to int64, no string, seq int) operation {
	return operation{Call: from, Return: to, Send: &message{seq, no}}
}

func read(from, to int64, nos ...string) operation {
	op := operation{Call: from, Return: to, Limit: 5}
	for i, no := range nos {
		op.Read = append(op.Read, message{i + 1, no})
	}
	return op
}

func expect(t *testing.T, want porcupine.CheckResult, histories map[string][]operation) {
	for name, history := range histories {
		if got := check(history); got != want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestGoodHistoriesAreAccepted(t *testing.T) {
	expect(t, porcupine.Ok, map[string][]operation{
		"overlapping sends":       {send(1, 4, "a", 2), send(2, 3, "b", 1), read(5, 6, "b", "a")},
		"repeated send":           {send(1, 2, "a", 1), send(3, 4, "a", 1), read(5, 6, "a")},
		"unanswered, stored late": {send(1, 0, "a", 0), read(2, 3), read(4, 5, "a")},
		"unanswered, not stored":  {send(1, 0, "a", 0), send(2, 3, "b", 1), read(4, 5, "b")},
	})
}

func TestPlantedFaultsAreRefused(t *testing.T) {
	expect(t, porcupine.Illegal, map[string][]operation{
		"stale read":       {send(1, 2, "a", 1), read(3, 4), read(5, 6, "a")},
		"one number twice": {send(1, 4, "a", 1), send(2, 3, "b", 1)},
		"stored twice":     {send(1, 2, "a", 1), send(3, 4, "a", 2)},
		"gap":              {send(1, 2, "a", 1), send(3, 4, "b", 3)},
		"reordered":        {send(1, 2, "a", 2), send(3, 4, "b", 1)},
		"seen, then lost":  {send(1, 0, "a", 0), read(2, 3, "a"), read(4, 5)},
		"never sent":       {send(1, 2, "a", 1), read(3, 4, "b")},
	})
}
