package wkim_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"wkim"
)

const longAnswer = 2200 * time.Millisecond // more than a reader gets that shows no work

func pool(size int, work func()) *sync.WaitGroup {
	var workers sync.WaitGroup
	for i := 0; i < size; i++ {
		workers.Go(work)
	}
	return &workers
}

// closeBesidePool closes the node while one of four goroutines answers an event, and the others wait for theirs.
func closeBesidePool[T any](t *testing.T, node *wkim.Node, events <-chan T, cause func()) {
	taken, result := make(chan bool, 1), make(chan error, 1)
	var first sync.Once
	workers := pool(4, func() {
		for range events {
			first.Do(func() {
				taken <- true
				time.Sleep(300 * time.Millisecond)
				result <- errorOf(node.Store("robot").Put(context.Background(), "answer", []byte("yes")))
			})
		}
	})
	cause()
	receive(t, taken)
	must(t, node.Close())
	must(t, receive(t, result))
	workers.Wait()
}

func TestAPoolOnAnyChannelAnswersAtClose(t *testing.T) {
	ctx := context.Background()
	for _, kind := range []string{"Messages", "Events", "Changes"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			node := startSmall(t, wkim.Options{})
			ask := func() { say(ctx, node, "ann", wkim.Person("robot"), "?") }
			switch kind {
			case "Messages":
				closeBesidePool(t, node, node.Messages(ctx, "robot"), ask)
			case "Events":
				closeBesidePool(t, node, node.Events(ctx), ask)
			case "Changes":
				ask()
				asked := ok(node.History(ctx, wkim.Person("robot"), wkim.Range{As: "ann"}))[0]
				closeBesidePool(t, node, node.Changes(ctx), func() { must(t, node.Delete(ctx, asked)) })
			}
		})
	}
}

func TestASlowPoolGetsMoreTimeAtClose(t *testing.T) {
	t.Parallel()
	ctx, node := start(t)
	questions, results := node.Messages(ctx, "robot"), make(chan error, 3)
	workers := pool(2, func() {
		for m := range questions {
			time.Sleep(longAnswer)
			results <- errorOf(node.Reply(ctx, m, wkim.Text("yes")))
		}
	})
	for i := 0; i < cap(results); i++ {
		say(ctx, node, "ann", wkim.Person("robot"), "?")
	}
	must(t, receive(t, results))
	must(t, receive(t, results)) // the third question has waited for these two
	must(t, node.Close())
	must(t, receive(t, results))
	workers.Wait()
}

func TestCloseWaitsForHandlers(t *testing.T) {
	for _, size := range []int{1, 4} {
		t.Run(fmt.Sprint(size, " workers"), func(t *testing.T) {
			t.Parallel()
			ctx, node := start(t)
			questions, results := node.Messages(ctx, "robot"), make(chan error, 6)
			started := make(chan bool, cap(results))
			workers := pool(size, func() {
				wkim.Handle(node, questions, func(m *wkim.Message) {
					if started <- true; m.Seq == 1 {
						eventually(t, func() bool { return errors.Is(node.CheckReady(ctx), wkim.ErrAgain) })
						time.Sleep(longAnswer)
					}
					results <- errorOf(node.Reply(ctx, m, wkim.Text("yes")))
				})
			})
			for i := 0; i < cap(results); i++ {
				say(ctx, node, "ann", wkim.Person("robot"), "?")
			}
			receive(t, started)
			must(t, node.Close())
			workers.Wait()
			same(t, len(results), cap(results))
			for len(results) > 0 {
				must(t, <-results)
			}
		})
	}
}

func TestAHandlerGetsTheEventsThatAreLeftAfterClose(t *testing.T) {
	t.Parallel() // Close waits for the first handler until its time is up
	ctx := context.Background()
	node := startSmall(t, wkim.Options{})
	questions, closed, seqs := node.Messages(ctx, "robot"), make(chan bool), []uint64{}
	worker := pool(1, func() {
		wkim.Handle(node, questions, func(m *wkim.Message) { <-closed; seqs = append(seqs, m.Seq) })
	})
	for i := 0; i < 4; i++ {
		say(ctx, node, "ann", wkim.Person("robot"), "?")
	}
	must(t, node.Close())
	close(closed)
	worker.Wait()
	same(t, seqs, "[1 2 3 4]")
}
