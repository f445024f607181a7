package wkim_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"sort"
	"sync/atomic"
	"testing"

	"wkim"
)

var silent = log.New(io.Discard, "", 0)

func TestOfflineHookIsRetriedAndSkipsConnectedUsers(t *testing.T) {
	for _, compressAbove := range []string{"0", "1"} {
		pushes := make(chan string, 9)
		var calls atomic.Int32
		offline := func(_ context.Context, _ *wkim.Node, m *wkim.Message, uids []string) error {
			if calls.Add(1) == 1 {
				panic("first attempt")
			}
			sort.Strings(uids)
			pushes <- fmt.Sprint(m.Text(), m.To, m.Flags, uids)
			return nil
		}
		ctx, node := startWith(t, wkim.Options{Listen: anyPort, Log: silent, Hooks: wkim.Hooks{Offline: offline},
			Config: map[string]string{"channel.subscriberCompressOfCount": compressAbove}})
		must(t, node.Add(ctx, room, wkim.Subscribers, "ann", "bob", "cat"))
		ann := dial(node)
		defer ann.Close()
		same(t, ann.login("ann", ""), 1)
		say(ctx, node, "", room, "hi")
		same(t, receive(t, pushes), "hi{room 2} 2 [bob cat]")
	}
}

func TestStoredAndPresenceHooksAreTyped(t *testing.T) {
	deleted, presence := make(chan error, 9), make(chan wkim.Presence, 9)
	ctx, node := startWith(t, wkim.Options{Listen: anyPort, Hooks: wkim.Hooks{
		Stored: func(ctx context.Context, n *wkim.Node, messages []*wkim.Message) error {
			deleted <- n.Delete(ctx, messages[0])
			return nil
		},
		Presence: func(_ context.Context, _ *wkim.Node, changes []wkim.Presence) error {
			presence <- changes[0]
			return nil
		}}})
	client := dial(node)
	defer client.Close()
	same(t, client.login("a-1-1", ""), 1)
	same(t, receive(t, presence), wkim.Presence{UID: "a-1-1", Online: true, Connections: 1})
	for _, flags := range []uint8{0, wkim.FlagSyncOnce} {
		ok(node.Send(ctx, wkim.Outgoing{To: wkim.Person("bob"), Payload: wkim.Text("hi"), Flags: flags}))
		must(t, receive(t, deleted))
	}
}

func TestUnansweredHookReturnsAfterRestartUntilGivenUp(t *testing.T) {
	ctx, closed, givenUp := context.Background(), make(chan error, 1), make(chan string, 9)
	o := wkim.Options{DataDir: t.TempDir(), Log: silent}
	o.Hooks.Stored = func(_ context.Context, n *wkim.Node, _ []*wkim.Message) error {
		closed <- n.Close()
		return nil
	}
	ok(wkim.Start(ctx, o)).SendAsync(ctx, wkim.Outgoing{To: room, Payload: wkim.Text("hi")})
	must(t, receive(t, closed))

	o.Config = map[string]string{"webhook.msgNotifyEventRetryMaxCount": "1"}
	o.Hooks.Stored = func(context.Context, *wkim.Node, []*wkim.Message) error { return errors.New("down") }
	o.Hooks.GivenUp = func(_ context.Context, event string, _ []byte) error {
		givenUp <- event
		return nil
	}
	defer ok(wkim.Start(ctx, o)).Close()
	same(t, receive(t, givenUp), "msg.notify")
}

func TestDataSourceDecidesWhoMaySend(t *testing.T) {
	_, node := startWith(t, wkim.Options{Listen: anyPort, DataSource: wkim.DataSource{
		Members: func(_ context.Context, _ wkim.Channel, list wkim.List) ([]string, error) {
			return map[wkim.List][]string{wkim.Subscribers: {"ann", "eve"}, wkim.Denied: {"eve"}}[list], nil
		},
		ChannelFlags: func(_ context.Context, c wkim.Channel) (uint32, error) {
			return map[wkim.Channel]uint32{wkim.Group("banned"): wkim.ChannelBan}[c], nil
		},
		SystemUsers: func(context.Context) ([]string, error) { return []string{"bot"}, nil }}})
	send := func(from, to string) wkim.Reason {
		client := dial(node)
		defer client.Close()
		same(t, client.login(from, ""), 1)
		return wkim.Reason(client.call("send", map[string]any{"channelId": to, "channelType": 2, "payload": wkim.Text("hi")}))
	}
	is(t, send("ann", "room"), wkim.ReasonSuccess)
	is(t, send("cat", "room"), wkim.ReasonNotSubscriber)
	is(t, send("eve", "room"), wkim.ReasonInDenylist)
	is(t, send("ann", "banned"), wkim.ReasonBan)
	eventually(t, func() bool { return send("bot", "room") == wkim.ReasonSuccess })
}

func TestFailingHookDoesNotBlockLaterEvents(t *testing.T) {
	handled := make(chan string, 9)
	ctx, node := startWith(t, wkim.Options{Log: silent, Hooks: wkim.Hooks{
		Offline: func(_ context.Context, _ *wkim.Node, m *wkim.Message, _ []string) error {
			if m.Text() == "poison" {
				return errors.New("cannot handle it")
			}
			handled <- m.Text()
			return nil
		}}})
	say(ctx, node, "ann", wkim.Person("bob"), "poison")
	say(ctx, node, "ann", wkim.Person("bob"), "fine")
	same(t, receive(t, handled), "fine")
}
