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
