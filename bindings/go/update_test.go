package wkim_test

import (
	"context"
	"sync/atomic"
	"testing"

	"wkim"
)

func TestEditsReactionsAndReceipts(t *testing.T) {
	ctx, node := start(t)
	id := say(ctx, node, "ann", wkim.Person("bob"), "old").ID
	ann, bob := node.Updates(wkim.Person("bob"), "ann"), node.Updates(wkim.Person("ann"), "bob")
	query := wkim.UpdateQuery{Reactions: true, Receipts: true}
	query.Cursor = ok(bob.Sync(ctx, query)).Cursor

	edit := wkim.Edit{ID: id, Payload: wkim.Text("new")}
	same(t, ok(ann.Edit(ctx, edit)).Version, uint64(1))
	edit.Payload = wkim.Text("stale")
	same(t, errorOf(ann.Edit(ctx, edit)).(*wkim.Error).Refusal, "version_conflict")
	must(t, bob.React(ctx, id, "+1", true))
	must(t, bob.MarkRead(ctx, 1))
	uids, more, err := ann.ReactionUsers(ctx, id, "+1", "")
	same(t, []any{uids, more, err}, []any{[]string{"bob"}, false, nil})
	same(t, ok(ann.Reactions(ctx, 1, 1)), []wkim.Reaction{{Seq: 1, Emoji: "+1", Count: 1}})
	same(t, ok(ann.Receipts(ctx)), map[string]uint64{"bob": 1})
	page := ok(bob.Sync(ctx, query))
	same(t, []any{page.Messages[0].Text(), page.Reactions[0].Mine, len(page.Receipts)}, []any{"new", true, 1})

	ok(ann.Revoke(ctx, wkim.Edit{ID: id, Enforce: true}))
	same(t, ok(bob.Sync(ctx, query)).Messages[0].Revoker, "ann")

	is(t, errorOf(node.DeleteMessages(ctx, wkim.Person("bob"), wkim.Selection{As: "ann", Seqs: []uint64{1}})), wkim.ErrDenied)
	ok(node.DeleteMessages(ctx, wkim.Person("bob"), wkim.Selection{As: "ann", Seqs: []uint64{1}, Unchecked: true}))
	same(t, ok(bob.CatchUp(ctx, query.Cursor)).Deleted, []uint64{1})
}

func TestUsersAndTheBackEndPinMessages(t *testing.T) {
	ctx, node := start(t)
	id := say(ctx, node, "ann", wkim.Person("bob"), "hello").ID
	ann, chat := node.Updates(wkim.Person("bob"), "ann"), wkim.Person("ann@bob")
	cursor := ok(ann.CatchUpWithPins(ctx, "")).Cursor
	same(t, ok(ann.CatchUpWithPins(ctx, cursor)).PinsChanged, false)

	must(t, ann.Pin(ctx, id, true))
	page := ok(node.Viewer("bob").CatchUpWithPins(ctx, wkim.Person("ann"), ""))
	same(t, ok(ann.CatchUpWithPins(ctx, cursor)).PinsChanged, true)
	same(t, node.Updates(chat, "eve").Pin(ctx, id, false).(*wkim.Error).Refusal, "channel_not_accessible")
	same(t, node.Updates(chat, "").Pin(ctx, id, false) != nil, true)
	must(t, node.Pin(ctx, chat, id, false))
	same(t, ok(node.Viewer("bob").CatchUpWithPins(ctx, wkim.Person("ann"), page.Cursor)).PinsChanged, true)
}

func TestADeletionIsAChange(t *testing.T) {
	ctx, node := start(t)
	say(ctx, node, "ann", room, "old")
	changes := node.Changes(ctx)
	ok(node.DeleteMessages(ctx, room, wkim.Selection{Seqs: []uint64{1}}))
	same(t, (<-changes).Kind, wkim.ChangeDeleted)
}

func TestOnSendChecksOwnEditsAndMayMakeOne(t *testing.T) {
	var id atomic.Int64
	edit := func(ctx context.Context, node *wkim.Node, text string) error {
		return errorOf(node.Updates(wkim.Person("bob"), "ann").Edit(ctx, wkim.Edit{ID: id.Load(), Payload: wkim.Text(text), Enforce: true}))
	}
	ctx, node := startWith(t, wkim.Options{OnSend: func(ctx context.Context, d *wkim.Draft) error {
		if d.Text() == "inner" {
			return nil
		}
		if err := edit(ctx, d.Node, "inner"); err != nil {
			return err
		}
		return wkim.Reason(200)
	}})
	id.Store(say(ctx, node, "ann", wkim.Person("bob"), "old").ID)
	same(t, edit(ctx, node, "outer").(*wkim.Error).Refusal, "moderation_refused")
	same(t, ok(node.FindMessages(ctx, wkim.Person("bob"), wkim.Selection{As: "ann", Seqs: []uint64{1}}))[0].Text(), "inner")
}
