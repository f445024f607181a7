package client_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"wkim/client"
)

type audience struct {
	server
	ctx     context.Context
	bot     *client.Client
	kill    func()
	offline sync.Mutex
	events  chan client.Event
}

const roomID = "直播 a+b"

func newAudience(t *testing.T) *audience {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	a := &audience{server: server{t, t.TempDir(), "ws://" + freeAddress(), freeAddress(), freeAddress()}, ctx: ctx,
		events: make(chan client.Event, 9)}
	a.kill = a.start()
	a.await("POST", "/user/token", `{"uid": "bot", "token": "t"}`, "")
	a.post("/channel", `"open": 1, "slow_mode": 3600`)
	a.bot = ok(client.DialWithCatchUp(ctx, client.Options{URLs: []string{a.ws}, UID: "bot",
		OnEvent: func(e client.Event) { a.events <- e },
		TokenFunc: func(context.Context) (string, error) {
			a.offline.Lock()
			defer a.offline.Unlock()
			return "t", nil
		}}, "http://"+a.clientAPI))
	t.Cleanup(func() { _ = a.bot.Close() })
	return a
}

func (a *audience) post(path, fields string) {
	a.await("POST", path, fmt.Sprintf(`{"channel_id": %q, "channel_type": 9, %s}`, roomID, fields), "")
}

func (a *audience) say(first, last int) {
	for n := first; n <= last; n++ {
		a.post("/message/send", fmt.Sprintf(`"from_uid": "host", "client_msg_no": "%d", "payload": %q`,
			n, base64.StdEncoding.EncodeToString(client.Text(fmt.Sprint(n)))))
	}
}

func (a *audience) expect(room *client.Room, first, last int) {
	for n := first; n <= last; n++ {
		if text := ok(room.Receive(a.ctx)).Text(); text != fmt.Sprint(n) {
			a.Fatalf("%s, not %d", text, n)
		}
	}
}

func (a *audience) away(meanwhile func()) {
	a.offline.Lock()
	defer a.offline.Unlock()
	a.kill()
	a.kill = a.start()
	meanwhile()
}

func (a *audience) awaitViewers(room *client.Room, n int) {
	for ok(room.Viewers(a.ctx)) != n {
		time.Sleep(50 * time.Millisecond)
	}
}

func (a *audience) failsWith(want error) func(any, error) {
	return func(_ any, err error) {
		if !errors.Is(err, want) {
			a.Fatalf("%v, not %v", err, want)
		}
	}
}

func TestARoomMergesHistoryAndLiveMessages(t *testing.T) {
	a := newAudience(t)
	a.say(1, 3)
	room := ok(a.bot.Join(a.ctx, roomID, 2))
	own := client.Outgoing{Channel: room.Channel(), Payload: client.Text("its own")}
	ok(a.bot.Send(a.ctx, own))
	a.failsWith(client.ReasonRateLimit)(a.bot.Send(a.ctx, own))
	a.say(4, 4)
	a.expect(room, 2, 4)

	a.away(func() { a.say(5, 6) })
	a.expect(room, 5, 6)

	a.away(func() { a.say(7, 210) })
	a.awaitViewers(room, 1)
	a.post("/message/send", fmt.Sprintf(`"from_uid": "host", "client_msg_no": "s", "is_stream": 1, "payload": %q`,
		base64.StdEncoding.EncodeToString(client.Text("211"))))
	a.post("/message/event", `"from_uid": "host", "client_msg_no": "s", "event_id": "e", "event_type": "stream.close"`)
	<-a.events              // so its message has arrived
	a.expect(room, 11, 211) // one page of the gap

	a.away(func() { a.post("/channel", `"open": 0`) })
	a.failsWith(client.ReasonNotSubscriber)(room.Receive(a.ctx))
	ok(0, a.bot.Close())
	a.failsWith(client.ErrClosed)(a.bot.Receive(a.ctx)) // no message of the room is among the chats'
}

func TestARoomEnds(t *testing.T) {
	a := newAudience(t)
	a.failsWith(client.ReasonNotSubscriber)(a.bot.Join(a.ctx, "unknown", 0))
	a.say(1, 1)
	var room *client.Room
	for i := 0; i < 36; i++ { // more than a burst, so reason 22 is retried
		room = ok(a.bot.Join(a.ctx, roomID, 0))
		room.Leave()
		a.failsWith(client.ErrLeft)(room.Receive(a.ctx))
	}
	a.awaitViewers(room, 0)
	room = ok(a.bot.Join(a.ctx, roomID, 0))
	a.post("/channel/blacklist_add", `"uids": ["bot"]`)
	a.failsWith(client.ReasonInDenylist)(room.Receive(a.ctx))
	a.post("/channel/blacklist_remove", `"uids": ["bot"]`)
	room = ok(a.bot.Join(a.ctx, roomID, 0))
	ok(0, a.bot.Close())
	a.failsWith(client.ErrClosed)(room.Receive(a.ctx))
}
