package wkim_test

import (
	"testing"
	"time"

	"wkim"
)

func TestAViewerSeesNothingFromBeforeTheJoin(t *testing.T) {
	ctx, node := start(t)
	room, bob := wkim.Group("room"), node.Viewer("bob")
	must(t, node.SetChannel(ctx, room, wkim.ChannelHistoryJoined))
	say(ctx, node, "ann", room, "before")
	same(t, errorOf(bob.History(ctx, room, wkim.Range{})).(*wkim.Error).Refusal, "channel_not_accessible")
	_, _, err := bob.Events(ctx, room, "no", wkim.EventQuery{})
	same(t, err.(*wkim.Error).Refusal, "channel_not_accessible")
	must(t, node.Add(ctx, room, wkim.Subscribers, "bob"))
	say(ctx, node, "ann", room, "after")

	same(t, ok(bob.Check(ctx, room, wkim.ActionSend)), uint64(2))
	same(t, ok(bob.History(ctx, room, wkim.Range{}))[0].Text(), "after")
	same(t, len(ok(bob.FindMessages(ctx, room, wkim.Selection{Seqs: []uint64{1, 2}}))), 1)
	same(t, len(ok(bob.SyncConversations(ctx, wkim.ConversationQuery{Recents: 9}))[0].Recents), 1)
	same(t, ok(bob.CatchUp(ctx, room, "")).ResetRequired, true)
	must(t, node.SetChannel(ctx, room, wkim.ChannelDisband))
	same(t, len(ok(bob.ListConversations(ctx, time.Time{}, "", 0)).Conversations), 0)
}
