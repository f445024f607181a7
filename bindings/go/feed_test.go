package wkim_test

import (
	"testing"

	"wkim"
)

func TestFeedResumesAtTheAcknowledgement(t *testing.T) {
	ctx, node := startWith(t, wkim.Options{Config: map[string]string{"feed.on": "true"}})
	page := ok(node.ReadFeed(ctx, 0, "sink", "", 0))
	same(t, []any{page.Changes[0].Kind, page.More}, []any{"copy_begin", true})
	must(t, node.AckFeed(ctx, 0, "sink", page.Cursor))
	same(t, ok(node.ReadFeed(ctx, 0, "sink", "", 0)).Changes, []wkim.Change{{Kind: "copy_end", Generation: 1}})
}
