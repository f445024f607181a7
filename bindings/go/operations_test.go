package wkim_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sort"
	"strings"
	"testing"

	"wkim"
)

func TestAReportReachesHandlerAndWebhookAndItsSenderIsErased(t *testing.T) {
	posted, reports, changes := make(chan string, 9), make(chan wkim.Report, 9), make(chan wkim.GroupEvent, 9)
	stored := make(chan *wkim.Message, 99)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		posted <- string(ok(io.ReadAll(r.Body)))
	}))
	defer receiver.Close()
	o := serviceOptions(t, "webhook: {focusEvents: [msg.report], inProcessEvents: [msg.report, group.change, msg.stream]}")
	o.Config["webhook.httpAddr"], o.Config["cluster.slotCount"] = receiver.URL, "4"
	o.Hooks.Stored = func(_ context.Context, _ *wkim.Node, m []*wkim.Message) error { stored <- m[0]; return nil }
	ctx, s := startService(t, o)
	must(t, s.OnReport(func(_ context.Context, r []wkim.Report) error { reports <- r[0]; return nil }))
	must(t, s.OnGroupChange(func(_ context.Context, e []wkim.GroupEvent) error { changes <- e[0]; return nil }))

	id := say(ctx, s.Node, "eve", wkim.Person("ann"), "buy").ID
	same(t, receive(t, stored).ID, id)
	must(t, s.People("ann").Report(ctx, wkim.Person("eve"), id, "spam"))
	same(t, []any{receive(t, reports).From, strings.Contains(receive(t, posted), "spam")}, "[eve true]")
	_, _, err := s.Groups("ann").Create(ctx, "Team", "1", []string{"bob"})
	must(t, err)
	same(t, receive(t, changes).Operator, "ann")
	ends := make(chan wkim.StreamEnd, 9)
	must(t, s.OnStreamEnd(func(_ context.Context, e []wkim.StreamEnd) error { ends <- e[0]; return nil }))
	answer := ok(s.OpenStream(ctx, wkim.Outgoing{From: "bot", To: wkim.Person("dan"), Payload: wkim.Text("")}))
	must(t, answer.Append(ctx, "42"))
	must(t, answer.Close(ctx))
	end := receive(t, ends)
	same(t, []any{end.Message.From, end.State, end.Text}, "[bot finished 42]")
	updates := s.Updates(wkim.Person("ann"), "eve")
	ok(updates.EditAndNotify(ctx, wkim.Edit{ID: id, Payload: wkim.Text("sell")}))
	ok(updates.RevokeAndNotify(ctx, wkim.Edit{ID: id}))
	eventually(t, func() bool { return len(ok(s.SyncCommands(ctx, "ann", 9))) == 2 })

	is(t, errorOf(s.Erasure(ctx, "eve")), wkim.ErrNotFound)
	must(t, s.EraseUser(ctx, "eve"))
	eventually(t, func() bool { return ok(s.Erasure(ctx, "eve")).Done() })
	same(t, len(ok(s.History(ctx, wkim.Person("eve"), wkim.Range{As: "ann"}))), 0)
	must(t, s.Scrub(ctx))
	health := ok(s.Health(ctx))
	same(t, health.Ready && health.Verdict != "", true)
}

// namesOf takes and calls an iterator as a plain function, as programs written for 0.9.0 do.
func namesOf[T any](items func(func(T, error) bool), name func(T) string) (names []string) {
	items(func(item T, err error) bool {
		names = append(names, name(ok(item, err)))
		return len(names) < 1000
	})
	return names
}

func TestIteratorsYieldEachItemOnce(t *testing.T) {
	ctx, node := startWith(t, wkim.Options{Config: map[string]string{"storage.sync": "false"}})
	var rising, falling []string
	for size := 1; size <= 101; size++ {
		name := fmt.Sprintf("u%03d", size)
		rising, falling = append(rising, name), append([]string{name}, falling...)
		must(t, node.Add(ctx, room, wkim.Subscribers, name))
		say(ctx, node, "", room, name)
		say(ctx, node, name, wkim.Person("ann"), "hi")
		if size < 99 {
			continue
		}
		eventually(t, func() bool { return len(ok(node.ConversationChannels(ctx, "ann"))) == size })
		text := (*wkim.Message).Text
		same(t, namesOf(node.AllHistory(ctx, room, wkim.HistoryScan{}), text), rising)
		same(t, namesOf(node.Viewer("u001").AllHistory(ctx, room, wkim.HistoryScan{NewestFirst: true}), text), falling)
		same(t, namesOf(node.AllHistory(ctx, room, wkim.HistoryScan{NewestFirst: true, After: 1}), text), falling[:size-1])
		same(t, namesOf(node.AllMembers(ctx, room, wkim.Subscribers), func(m wkim.Member) string { return m.UID }), rising)
		chats := namesOf(node.AllConversations(ctx, "ann"), func(c wkim.ConversationDetail) string { return c.Channel.ID })
		sort.Strings(chats)
		same(t, chats, rising)
	}
	var refused error
	node.Viewer("eve").AllHistory(ctx, room, wkim.HistoryScan{})(func(_ *wkim.Message, err error) bool { refused = err; return true })
	is(t, refused, wkim.ErrDenied)
}

func TestAHandlerGetsAReminder(t *testing.T) {
	ctx, s := startService(t, serviceOptions(t, "webhook: {inProcessEvents: [msg.unread], unreadAfter: 1s}"))
	reminders := make(chan wkim.Reminder, 9)
	must(t, s.OnUnread(func(_ context.Context, r []wkim.Reminder) error { reminders <- r[0]; return nil }))
	id := say(ctx, s.Node, "bob", wkim.Person("ann"), "hello").ID
	r := receive(t, reminders)
	same(t, []any{r.UID, r.Channel == wkim.Person("bob"), r.Unread, r.Messages[0].ID == id, len(r.ID)}, "[ann true 1 true 32]")
}

func TestADeviceSignsInAndOut(t *testing.T) {
	options := serviceOptions(t, "webhook: {inProcessEvents: [user.session.status]}")
	ctx, s := startService(t, options)
	changes := make(chan wkim.SessionStatus, 9)
	must(t, s.OnSessionStatus(func(_ context.Context, c []wkim.SessionStatus) error { changes <- c[0]; return nil }))
	must(t, s.SetDeviceToken(ctx, wkim.DeviceToken{UID: "ann", DeviceID: "phone", Token: "secret"}))
	same(t, ok(s.CheckDeviceToken(ctx, wkim.DeviceToken{UID: "ann", Token: "secret"})), "phone")
	same(t, ok(s.SignIns(ctx, "ann"))[0].DeviceID, "phone")
	client := ok(net.Dial("tcp", strings.TrimPrefix(options.Config["addr"], "tcp://")))
	defer client.Close()
	ok(client.Write([]byte(`{"id":"1","method":"connect","params":{"uid":"ann","token":"secret","deviceId":"phone"}}`)))
	same(t, receive(t, changes).SessionID, ok(s.Sessions(ctx, "ann"))[0].ID)
	same(t, s.SignOut(ctx, wkim.SignOut{UID: "ann"}) != nil, true)
	must(t, s.SignOut(ctx, wkim.SignOut{UID: "ann", DeviceID: "phone", Reason: "lost"}))
	same(t, receive(t, changes).Reason, "lost")
	same(t, len(ok(s.SignIns(ctx, "ann"))), 0)
}
