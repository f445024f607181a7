package wkim_test

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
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

var portsTried atomic.Int32

// freeAddress stays below the ports that the kernel hands out, and gives none twice.
func freeAddress() string {
	for portsTried.Load() < 1000 {
		listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", 26000+portsTried.Add(1)))
		if err == nil {
			_ = listener.Close()
			return listener.Addr().String()
		}
	}
	panic("no free port")
}
