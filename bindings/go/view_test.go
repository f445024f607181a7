package wkim_test

import (
	"testing"

	"wkim"
)

func TestAThreadIsReadApartFromTheMainView(t *testing.T) {
	ctx, node := start(t)
	bob := wkim.Person("bob")
	say(ctx, node, "ann", bob, "root")
	reply := wkim.Outgoing{From: "ann", To: bob, Payload: wkim.Text("reply"), Topic: wkim.ThreadTopic(1)}
	must(t, node.Updates(bob, "ann").React(ctx, ok(node.Send(ctx, reply)).ID, "+1", true))
	ok(node.OpenStream(ctx, reply))

	main := ok(node.HistoryView(ctx, bob, wkim.ViewQuery{Range: wkim.Range{As: "ann"}, View: wkim.ViewMain}))
	same(t, []any{len(main.Messages), main.Threads, main.More}, []any{1, map[uint64]wkim.Thread{1: {Count: 2, LastSeq: 3}}, false})
	query := wkim.ViewQuery{Range: wkim.Range{Start: 1, Forward: true, Limit: 1}, View: wkim.ViewThread, Root: 1, Reactions: true}
	page := ok(node.Viewer("ann").HistoryView(ctx, bob, query))
	same(t, []any{page.Messages[0].Text(), page.Reactions, page.More, page.Through},
		[]any{"reply", []wkim.Reaction{{Seq: 2, Emoji: "+1", Count: 1, Mine: true}}, true, uint64(2)})
	query.Root = 0
	same(t, errorOf(node.Viewer("ann").HistoryView(ctx, bob, query)).(*wkim.Error).Code, wkim.ErrInvalid)
}
