package wkim_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"wkim"
)

func TestAReaderAnswersWhileAServiceCloses(t *testing.T) {
	const questions = 20
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	service := ok(wkim.StartService(ctx, wkim.ServiceOptions{Options: wkim.Options{Config: map[string]string{
		"rootDir": t.TempDir(), "cluster.slotCount": "4", "addr": "tcp://127.0.0.1:0", "wsAddr": "ws://127.0.0.1:0",
		"httpAddr": "127.0.0.1:0", "manager.on": "false"}}}))
	messages := service.Messages(ctx, "robot")
	for i := 0; i < questions; i++ {
		say(ctx, service.Node, "ann", wkim.Person("robot"), "?")
	}
	closed := make(chan error)
	go func() { closed <- service.Close() }()
	eventually(t, func() bool { return errors.Is(service.CheckReady(ctx), wkim.ErrAgain) })
	answers := 0
	for m := range messages {
		must(t, errorOf(service.Reply(ctx, m, wkim.Text("yes"))))
		answers++
	}
	must(t, <-closed)
	same(t, answers, questions)
}

func startSmall(t *testing.T, o wkim.Options) *wkim.Node {
	o.DataDir, o.Config = t.TempDir(), map[string]string{"cluster.slotCount": "4"}
	return ok(wkim.Start(context.Background(), o))
}

func TestCloseWaitsForAnAnswer(t *testing.T) {
	ctx := context.Background()
	const long = 2200 * time.Millisecond // more than a reader gets that shows no work
	reply := func(node *wkim.Node, m *wkim.Message, after time.Duration) error {
		time.Sleep(after)
		return errorOf(node.Reply(ctx, m, wkim.Text("yes")))
	}
	bots := []struct {
		name   string
		handle func(*wkim.Node, *wkim.Message, chan<- error)
	}{
		{"in the loop", func(node *wkim.Node, m *wkim.Message, result chan<- error) {
			result <- reply(node, m, 100*time.Millisecond)
		}},
		{"as a stream", func(node *wkim.Node, m *wkim.Message, result chan<- error) {
			answer := ok(node.OpenStream(ctx, wkim.Outgoing{From: "robot", To: wkim.Person(m.From)}))
			time.Sleep(long)
			check(answer.Append(ctx, "yes"))
			check(answer.Close(ctx))
			result <- answer.Finish(ctx)
		}},
		{"passed on with Answering", func(node *wkim.Node, m *wkim.Message, result chan<- error) {
			done := node.Answering()
			go func() { defer done(); result <- reply(node, m, long) }()
		}},
	}
	for _, bot := range bots {
		t.Run(bot.name, func(t *testing.T) {
			t.Parallel()
			node := startSmall(t, wkim.Options{})
			questions, result, closed := node.Messages(ctx, "robot"), make(chan error, 1), make(chan error)
			say(ctx, node, "ann", wkim.Person("robot"), "?")
			for m := range questions {
				go func() { closed <- node.Close() }()
				bot.handle(node, m, result)
			}
			must(t, receive(t, result))
			must(t, receive(t, closed))
		})
	}
}

func TestAnOutageHasItsReason(t *testing.T) {
	failing := wkim.Options{OnSend: func(context.Context, *wkim.Draft) error { return errors.New("no database") }}
	node := startSmall(t, failing)
	err := errorOf(node.Viewer("ann").Send(context.Background(), wkim.Outgoing{To: wkim.Person("bob"), Payload: wkim.Text("?")}))
	is(t, err, wkim.ErrBusy)
	is(t, err, wkim.ReasonSystemError)
	same(t, wkim.OutcomeOf(err), wkim.OutcomeRetry)
	must(t, node.Close())
}
