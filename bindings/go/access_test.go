package wkim_test

import (
	"strings"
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

func TestTokensAndAttachments(t *testing.T) {
	ctx, node := startWith(t, wkim.Options{Config: map[string]string{"tokenAuthOn": "true", "files.s3.bucket": "chat",
		"files.s3.publicUrl": "https://127.0.0.1:1", "files.s3.accessKey": "a", "files.s3.secretKey": "s"}})
	ann := node.Viewer("ann")
	must(t, node.SetToken(ctx, "ann", "apple", 1))
	must(t, ann.CheckToken(ctx, "apple", 1))
	same(t, ann.CheckToken(ctx, "pear", 1) != nil, true)
	file := ok(ann.FileUpload(ctx, wkim.Person("bob"), 3, "image/png"))
	same(t, file.ID[:33], wkim.FilePrefix("ann"))
	same(t, ok(node.Viewer("bob").FileLinks(ctx, wkim.Person("ann"), file.ID))[0].ID, file.ID)
	named := ok(ann.NamedFileLinks(ctx, wkim.Person("bob"), []string{file.ID}, []string{"cat.png"}))
	same(t, strings.Contains(named[0].URL, "cat.png"), true)
}
