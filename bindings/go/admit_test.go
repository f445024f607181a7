package wkim_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"runtime"
	"strings"
	"testing"
	"time"

	"wkim"
)

func TestHandlersSeeTheClientAndMayCallTheNode(t *testing.T) {
	drafts := make(chan *wkim.Draft, 1)
	_, node := startWith(t, wkim.Options{Listen: anyPort, AdmitTimeout: time.Minute,
		OnSend: func(ctx context.Context, d *wkim.Draft) error {
			drafts <- d
			if _, err := d.Node.Send(ctx, wkim.Outgoing{From: "guard", To: wkim.Person(d.UID), Payload: wkim.Text("no")}); err != nil {
				return err
			}
			return fmt.Errorf("our own rule: %w", wkim.Reason(200))
		}})
	alice := dial(node)
	defer alice.Close()
	same(t, []any{alice.login("alice", ""), alice.say("bob", "hello"), alice.hear()}, []any{1, 200, "no"})
	d := <-drafts
	same(t, []any{d.UID, d.DeviceID, d.Remote, d.To, d.Text()},
		[]any{"alice", "phone", alice.LocalAddr(), wkim.Person("bob"), "hello"})
}

func TestAHandlerThatFailsIsLoggedAndHarmsNobodyElse(t *testing.T) {
	fail := func(how string) error {
		switch how {
		case "panic":
			panic("oops")
		case "database":
			return errors.New("the database is away")
		case "goroutine":
			runtime.Goexit()
		}
		return nil
	}
	for accept, want := range map[bool][]int{false: {closed, int(wkim.ReasonSystemError)}, true: {1, 1}} {
		logged := make(lines, 100)
		ctx, node := startWith(t, wkim.Options{Listen: anyPort, Log: log.New(logged, "", 0),
			AdmitTimeout: time.Minute, AdmitOnFailure: accept,
			OnLogin: func(_ context.Context, l *wkim.Login) error { return fail(l.Token) },
			OnSend:  func(_ context.Context, d *wkim.Draft) error { return fail(d.Text()) }})
		alice := dial(node)
		defer alice.Close()
		same(t, alice.login("alice", ""), 1)
		for _, how := range []string{"panic", "database", "goroutine"} {
			eve := dial(node)
			same(t, eve.login("eve", how), want[0])
			eve.Close()
			logged.await(ctx, t, `OnLogin failed for uid "eve": .*`+how)
			same(t, alice.say("bob", how), want[1])
			logged.await(ctx, t, `OnSend failed for uid "alice": .*`+how)
		}
		same(t, alice.say("bob", "fine"), 1)
	}
}

func TestALateAnswerDoesNotCount(t *testing.T) {
	logged, refused := make(lines, 100), make(chan struct{})
	ctx, node := startWith(t, wkim.Options{Listen: anyPort, Log: log.New(logged, "", 0), AdmitTimeout: 50 * time.Millisecond,
		OnSend: func(ctx context.Context, _ *wkim.Draft) error {
			<-ctx.Done()
			<-refused
			return nil
		}})
	alice := dial(node)
	defer alice.Close()
	same(t, []int{alice.login("alice", ""), alice.say("bob", "slow")}, []int{1, int(wkim.ReasonSystemError)})
	close(refused)
	logged.await(ctx, t, "OnSend failed")
}

func TestKickEndsAUserWithoutAToken(t *testing.T) {
	ctx, node := startWith(t, wkim.Options{Listen: anyPort})
	events, alice := node.Events(ctx), dial(node)
	defer alice.Close()
	same(t, []any{alice.login("alice", ""), (<-events).(*wkim.Presence).Online}, []any{1, true})
	must(t, node.Kick(ctx, "alice"))
	same(t, (<-events).(*wkim.Presence).Online, false)
}

func TestALoggerThatWaitsDoesNotHoldUpTheNode(t *testing.T) {
	logged := make(lines)
	ctx, node := startWith(t, wkim.Options{Listen: anyPort, Log: log.New(logged, "", 0), AdmitTimeout: 50 * time.Millisecond,
		OnLogin: func(ctx context.Context, _ *wkim.Login) error { <-ctx.Done(); time.Sleep(time.Second); return nil }})
	alice := dial(node)
	defer alice.Close()
	same(t, alice.login("alice", ""), closed)
	_, err := node.Send(ctx, wkim.Outgoing{From: "log", To: wkim.Person("admin")})
	must(t, err)
	logged.await(ctx, t, "OnLogin failed")
}

func TestAHandlerMayCloseTheNode(t *testing.T) {
	ended := make(chan error)
	_, node := startWith(t, wkim.Options{Listen: anyPort, AdmitTimeout: time.Minute,
		OnLogin: func(ctx context.Context, l *wkim.Login) error {
			l.Node.Close()
			ended <- ctx.Err()
			return nil
		}})
	alice := dial(node)
	defer alice.Close()
	same(t, alice.login("alice", ""), closed)
	is(t, <-ended, context.Canceled)
}

func TestAModeratorReadsTheTextThatClientsShow(t *testing.T) {
	for payload, want := range map[string]string{
		`{"type":1,"content":"casino","Content":"hello","TYPE":2}`: "casino",
		`{"type":1.0,"content":"c\u0061sino","x":1e999}`:           "casino",
		`{"type":2,"content":"picture"}`:                           "",
		strings.Repeat("[", 20000):                                 "",
	} {
		same(t, (&wkim.Draft{Payload: []byte(payload)}).Text(), want)
	}
}
