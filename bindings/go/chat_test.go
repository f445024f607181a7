package wkim_test

import (
	"testing"
	"time"

	"wkim"
)

var room = wkim.Group("room")

func TestConversationsHaveRecentsAndReadPositions(t *testing.T) {
	ctx, node := start(t)
	ann := wkim.Person("ann")
	for _, text := range []string{"one", "two", "three"} {
		say(ctx, node, "ann", wkim.Person("bob"), text)
	}
	sync := func(q wkim.ConversationQuery) []wkim.ConversationDetail {
		return ok(node.SyncConversations(ctx, "bob", q))
	}
	c := sync(wkim.ConversationQuery{Recents: 2})[0]
	same(t, []any{c.Channel, c.Unread, c.Preview(), texts(c.Recents)}, []any{ann, 3, "three", "[ann: three ann: two]"})
	same(t, len(sync(wkim.ConversationQuery{ExcludeTypes: []wkim.ChannelType{wkim.PersonType}})), 0)
	is(t, errorOf(node.SyncConversations(ctx, "bob", wkim.ConversationQuery{Recents: -1})), wkim.ErrInvalid)
	same(t, ok(node.ConversationChannels(ctx, "bob")), []wkim.Channel{ann})

	must(t, node.SetUnread(ctx, "bob", ann, 1))
	same(t, ok(node.ConversationsIn(ctx, "bob", 1, wkim.Position{Channel: ann}))[0].ReadSeq, 2)
	must(t, node.MarkRead(ctx, "bob", ann))
	same(t, len(sync(wkim.ConversationQuery{OnlyUnread: true})), 0)

	must(t, node.ActivateConversation(ctx, "bob", wkim.Person("cat")))
	first := ok(node.ListConversations(ctx, "bob", time.Time{}, "", 1))
	last := ok(node.ListConversations(ctx, "bob", time.Time{}, first.Next, 0))
	same(t, []any{len(first.Conversations), len(last.Conversations), last.Next, last.Coverage.IsZero()}, []any{1, 1, "", false})
	must(t, node.DeleteConversation(ctx, "bob", ann))
	same(t, ok(node.RetryConversations(ctx, "bob", ann))[0].State, wkim.ConversationDeleted)
}

func TestStreamedTextIsStored(t *testing.T) {
	ctx, node := start(t)
	for _, from := range []string{"bot", ""} {
		stream := ok(node.OpenStream(ctx, wkim.Outgoing{From: from, To: wkim.Person("bob"), Payload: wkim.Text("")}))
		must(t, stream.Append(ctx, `"你好" `))
		must(t, stream.Append(ctx, "world"))
		must(t, stream.Close(ctx))
		is(t, stream.Append(ctx, "late"), wkim.ErrDenied)
		lane := ok(stream.Put(ctx, wkim.StreamEvent{Type: "stream.close", Key: "tool", Time: time.UnixMilli(5)}))
		same(t, []any{lane.Key, lane.Status}, "[tool closed]")
		_, next, err := stream.Events(ctx, wkim.EventQuery{Limit: 1})
		must(t, err)
		events, next, err := stream.Events(ctx, wkim.EventQuery{AfterSeq: next})
		same(t, []any{events[0].Key, events[0].Time.UnixMilli(), next, err}, []any{"tool", 5, 0, nil})
		must(t, stream.Finish(ctx))
	}
	text, ended := ok(node.History(ctx, wkim.Person("bot"), wkim.Range{As: "bob"}))[0].StreamText()
	same(t, []any{text, ended}, []any{`"你好" world`, true})
	same(t, ok(node.SyncConversations(ctx, "bob", wkim.ConversationQuery{}))[0].Preview(), text)

	failed := ok(node.OpenStream(ctx, wkim.Outgoing{To: room, Payload: wkim.Text("")}))
	must(t, failed.Fail(ctx, "no model"))
	events, _, err := failed.Events(ctx, wkim.EventQuery{})
	must(t, err)
	same(t, string(events[0].Payload), `{"end_reason":0,"status":"error","error":"no model"}`)
}

func TestAStreamKeepsOtherTextAndIsEnforcedAndReported(t *testing.T) {
	ctx, node := start(t)
	bob := node.Viewer("bob")
	stream := ok(node.Viewer("bot").OpenStream(ctx, wkim.Outgoing{To: wkim.Person("bob"), Payload: wkim.Text("")}))
	newest := func() *wkim.Message { return ok(bob.History(ctx, wkim.Person("bot"), wkim.Range{}))[0] }
	must(t, stream.Append(ctx, "a\xff"))
	must(t, node.StreamOf(newest()).Append(ctx, " "))
	must(t, stream.Append(ctx, " b"))
	is(t, bob.StreamOf(newest()).Append(ctx, "forged"), wkim.ErrDenied)
	is(t, node.Viewer("").StreamOf(newest()).Append(ctx, "forged"), wkim.ErrInvalid)
	same(t, ok(bob.StreamOf(newest()).Put(ctx, wkim.StreamEvent{Type: "stream.cancel"})).Status, "cancelled")
	is(t, stream.Append(ctx, "late"), wkim.ErrDenied)
	must(t, node.People("bob").Report(ctx, wkim.Person("bot"), newest().ID, "rude"))
	reports, _, err := node.Reports(ctx, "", 0)
	must(t, err)
	same(t, []any{reports[0].StreamText(), reports[0].Edited()}, []any{"a\uFFFD  b", false})
}

func TestCommandsWaitUntilAcknowledged(t *testing.T) {
	ctx, node := start(t)
	pending := func(uid string) []*wkim.Message { return ok(node.SyncCommands(ctx, uid, 0)) }
	sent := ok(node.SendCommand(ctx, "ann", wkim.Text("refresh"), "bob", "cat"))
	same(t, texts(pending("bob")), "[ann: refresh]")
	must(t, node.AckCommands(ctx, "bob", sent.Seq))
	same(t, []int{len(pending("bob")), len(pending("cat"))}, []int{0, 1})
	is(t, errorOf(node.SendCommand(ctx, "ann", wkim.Text("to nobody"))), wkim.ErrInvalid)

	must(t, node.BindCommands(ctx, "dan", room))
	must(t, node.BindCommands(ctx, "eve", room))
	must(t, node.UnbindCommands(ctx, "eve", room))
	ok(node.Send(ctx, wkim.Outgoing{To: room, Payload: wkim.Text("x"), Flags: wkim.FlagSyncOnce}))
	same(t, []int{len(pending("dan")), len(pending("eve"))}, []int{1, 0})
}

func TestMessagesAreFoundTracedAndDeleted(t *testing.T) {
	ctx, node := start(t)
	must(t, node.SetMembers(ctx, room, wkim.Subscribers, "ann", "bob"))
	same(t, ok(node.LastMessage(ctx, room, "")) == nil, true)
	one, two := say(ctx, node, "ann", room, "1"), say(ctx, node, "ann", room, "2")
	say(ctx, node, "bob", room, "3")
	all := wkim.Selection{Seqs: []uint64{3, 9}, IDs: []int64{one.ID}, ClientMsgNos: []string{two.ClientMsgNo}}
	same(t, texts(ok(node.FindMessages(ctx, room, all))), "[bob: 3 ann: 1 ann: 2]")
	same(t, []any{ok(node.LastMessage(ctx, room, "")).Text(), ok(node.LastSeqFrom(ctx, room, "ann"))}, "[3 2]")
	for _, channel := range []wkim.Channel{room, {}} {
		trace := ok(node.Trace(ctx, channel, wkim.Selection{IDs: []int64{two.ID}}))
		same(t, []any{trace.MessageID, trace.Stored.Seq, trace.Receivers.Total > 0}, []any{two.ID, 2, true})
	}

	must(t, node.DeleteHistory(ctx, room, "", 1))
	must(t, node.SetRetention(ctx, room, "", wkim.Retention{MaxAge: time.Hour - 1, MaxMessages: 7, MaxBytes: wkim.Unlimited}))
	status := ok(node.Retention(ctx, room, ""))
	same(t, []any{status.Own, status.FirstSeq, status.LastSeq}, "[{1h0m0s 7 -1} 2 3]")
	same(t, ok(node.DeleteMessages(ctx, room, all)), 2)
}

func TestChannelsAreDisbandedAndPurged(t *testing.T) {
	ctx, node := start(t)
	is(t, errorOf(node.ChannelInfo(ctx, room)), wkim.ErrNotFound)
	must(t, node.Add(ctx, room, wkim.Subscribers, "ann"))
	say(ctx, node, "ann", room, "hi")
	must(t, node.SetMembers(ctx, room, wkim.Subscribers))
	must(t, node.DisbandChannel(ctx, room))
	same(t, ok(node.ChannelInfo(ctx, room)), wkim.ChannelInfo{Flags: wkim.ChannelDisband})
	must(t, node.PurgeChannel(ctx, room))
	same(t, len(ok(node.History(ctx, room, wkim.Range{}))), 0)
	same(t, []bool{wkim.ValidChannelID("a"), wkim.ValidChannelID(""), wkim.ValidUID("a@b")}, "[true false false]")
}

func TestSystemUsersAreListed(t *testing.T) {
	ctx, node := start(t)
	must(t, node.AddSystemUsers(ctx, "bot", "old"))
	must(t, node.RemoveSystemUsers(ctx, "old"))
	same(t, ok(node.SystemUsers(ctx)), "[bot]")
}

func TestDevicesAreListedAndDisconnected(t *testing.T) {
	ctx, node := startWith(t, wkim.Options{Listen: anyPort})
	for uid, disconnect := range map[string]func(wkim.Connection) error{
		"ann": func(c wkim.Connection) error { return node.KickConnection(ctx, c) },
		"bob": func(c wkim.Connection) error { return node.DropConnection(ctx, c) },
		"cat": func(c wkim.Connection) error { return node.QuitDevice(ctx, c.UID, wkim.DeviceApp) },
		"dan": func(c wkim.Connection) error { return node.KickDevice(ctx, c.UID, wkim.DeviceApp) },
	} {
		must(t, node.SetMasterToken(ctx, uid, "secret", wkim.DeviceApp))
		client := dial(node)
		defer client.Close()
		same(t, client.login(uid, "secret"), 1)
		same(t, ok(node.Devices(ctx, uid)), []wkim.Device{{UID: uid}})
		same(t, ok(node.Online(ctx, uid, "nobody")), []wkim.Device{{UID: uid}})
		connection := ok(node.Connections(ctx, wkim.ConnectionQuery{UIDContains: uid}))[0]
		same(t, []any{connection.DeviceID, connection.NodeID}, []any{"phone", ok(node.Stats(ctx)).NodeID})
		must(t, disconnect(connection))
		eventually(t, func() bool { return len(ok(node.Online(ctx, uid))) == 0 })
	}
}
