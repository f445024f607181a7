package wkim

import (
	"context"
	"testing"
	"time"
)

// The values of enum wkim_reader_state, which a test cannot import.
const stateNone, stateBusy, stateAway = 0, 2, 3

// The library does not wait at all in the state "none", so these are the waits of Close without a clock.
func TestOnlyAHandlerTellsThatItsWorkHasEnded(t *testing.T) {
	ctx, endReaders := context.WithCancel(context.Background())
	defer endReaders()
	node, err := Start(ctx, Options{DataDir: t.TempDir(), Config: map[string]string{"cluster.slotCount": "4"}})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	await := func(last int64, want int) {
		t.Helper()
		for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
			if state, _ := node.events.readerState(node.events.backlog(last), last, 0); int(state) == want {
				return
			} else if time.Now().After(end) {
				t.Fatalf("the state up to event %d is %d, not %d", last, state, want)
			}
		}
	}
	ask := func(to string) {
		if _, err := node.Send(context.Background(), Outgoing{From: "ann", To: Person(to), Payload: Text("?")}); err != nil {
			t.Fatal(err)
		}
	}
	questions, step := node.Messages(ctx, "robot"), make(chan bool)
	go Handle(node, questions, func(*Message) { step <- true; step <- true })
	ask("robot")
	<-step
	await(1, stateBusy)
	await(0, stateNone) // an event from after the beginning of the stop does not count
	<-step
	await(1, stateNone)

	others := node.Messages(ctx, "other")
	ask("other")
	await(2, stateAway)
	<-others
	await(2, stateAway)

	ask("robot")
	<-step
	endReaders()
	<-others
	await(3, stateBusy) // the handler outlives its channel
	<-step
	await(3, stateNone)
}
