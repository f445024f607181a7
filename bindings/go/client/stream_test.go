package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"wkim/client"
)

func TestAStreamSurvivesACrashFailsAndIsStopped(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	s := server{t, t.TempDir(), "ws://" + freeAddress(), freeAddress(), freeAddress()}
	kill := s.start()
	s.await("POST", "/user/token", `{"uid": "bot", "token": "t"}`, "")
	s.await("POST", "/user/token", `{"uid": "bob", "token": "t"}`, "")
	bot := ok(client.DialWithCatchUp(ctx, client.Options{URLs: []string{s.ws}, UID: "bot", Token: "t"}, "http://"+s.clientAPI))
	defer bot.Close()
	shows := func(want string) {
		s.await("POST", "/channel/messagesync", `{"login_uid": "ann", "channel_id": "bot", "channel_type": 1, "limit": 1}`, want)
	}

	ok(0, bot.Stream(ctx, client.Person("ann"), func(_ context.Context, w io.Writer) error {
		ok(io.WriteString(client.Lane(w, "reasoning"), "hm"))
		ok(io.WriteString(w, "Pay 1\xe2"))
		shows(`"text":"Pay 1"`)
		kill()
		ok(io.WriteString(w, "\x82\xac"))
		s.start()
		shows(`"text":"Pay 1€"`)
		return nil
	}))
	shows(`"completed":true`)
	shows(`"text":"hm"`)

	if err := bot.StreamTopic(ctx, client.Person("ann"), "re:1", func(context.Context, io.Writer) error { return io.EOF }); !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	shows(`"topic":"re:1"`)
	shows(`"status":"error"`)

	bob := ok(client.Dial(ctx, client.Options{URLs: []string{s.ws}, UID: "bob", Token: "t"}))
	defer bob.Close()
	err := bot.Stream(ctx, client.Person("bob"), func(ctx context.Context, w io.Writer) error {
		s.await("POST", "/message/event", fmt.Sprintf(`{"enforce": true, "login_uid": "bob", "channel_id": "bot", "channel_type": 1,
			"client_msg_no": %q, "event_id": "stop", "event_type": "stream.cancel"}`, ok(bob.Receive(ctx)).ClientMsgNo), "")
		ok(io.WriteString(w, "late"))
		<-ctx.Done()
		return ctx.Err()
	})
	if !errors.Is(err, client.ErrStopped) {
		t.Fatal(err)
	}
}

func TestAnAnswerDoesNotWaitForARoomsSlowMode(t *testing.T) {
	a, room := newAudience(t), client.Channel{ID: roomID, Type: 9}
	ok(a.bot.Send(a.ctx, client.Outgoing{Channel: room, Payload: client.Text("first")}))
	err := a.bot.Stream(a.ctx, room, func(context.Context, io.Writer) error { return nil })
	if !errors.Is(err, client.ReasonRateLimit) {
		t.Fatal(err)
	}
}
