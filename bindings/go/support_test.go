package wkim_test

import (
	"context"
	"net"
	"testing"
	"time"

	"wkim"
)

func ok[T any](value T, err error) T {
	check(err)
	return value
}

func say(ctx context.Context, node *wkim.Node, from string, to wkim.Channel, text string) wkim.Sent {
	return ok(node.Send(ctx, wkim.Outgoing{From: from, To: to, Payload: wkim.Text(text), Flags: wkim.FlagRedDot}))
}

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the condition did not become true")
		}
	}
}

func receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(time.Minute):
		t.Fatal("nothing was received")
	}
	return value
}

func freeAddress() string {
	listener := ok(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	return listener.Addr().String()
}
