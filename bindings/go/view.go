package wkim

// #include "native.h"
import "C"

import (
	"context"
	"strconv"
)

// View says which messages of the history a page shows.
type View int

// The views.
const (
	ViewAll    View = C.WKIM_VIEW_ALL
	ViewMain   View = C.WKIM_VIEW_MAIN   // all but the replies to roots that the reader can see
	ViewThread View = C.WKIM_VIEW_THREAD // the replies to ViewQuery.Root
	ViewPinned View = C.WKIM_VIEW_PINNED
)

// ThreadTopic is the Outgoing.Topic of a reply to the message with this Seq.
func ThreadTopic(root uint64) string { return "re:" + strconv.FormatUint(root, 10) }

// ViewQuery selects a page of a view.
type ViewQuery struct {
	Range
	View      View
	Root      uint64 // for ViewThread: the Seq of its root
	Reactions bool
}

// Thread describes the replies to a message that the reader can see.
type Thread struct {
	Count   int // at most 100
	LastSeq uint64
}

// ViewPage can be short or empty although there is more. While More is true, continue with
// Range.Start at Through + 1 if you read forward, and at Through - 1 otherwise.
type ViewPage struct {
	Messages  []*Message        // by rising number
	Threads   map[uint64]Thread // of those with replies, by Seq
	Reactions []Reaction
	More      bool
	Through   uint64 // the last number that the page covers; 0 for ViewAll
}

// HistoryView reads one page of the main view, of a thread or of the pinned messages.
func (n *Node) HistoryView(ctx context.Context, c Channel, q ViewQuery) (ViewPage, error) {
	return n.historyView(ctx, c, q, enforcement(false, q.Unchecked))
}

// HistoryView is Node.HistoryView with the user as Range.As.
func (v Viewer) HistoryView(ctx context.Context, c Channel, q ViewQuery) (ViewPage, error) {
	q.As = v.uid
	return v.node.historyView(ctx, c, q, 1)
}

func (n *Node) historyView(ctx context.Context, c Channel, q ViewQuery, enforce C.uint64_t) (ViewPage, error) {
	if err := q.checkReader(c); err != nil {
		return ViewPage{}, err
	}
	if err := checkCount("Range.Limit", q.Limit); err != nil {
		return ViewPage{}, err
	}
	if err := checkCount("ViewQuery.View", int(q.View)); err != nil {
		return ViewPage{}, err
	}
	r := C.wkim_message_range{channel_type: c.kind(), start_seq: C.uint64_t(q.Start), end_seq: C.uint64_t(q.End),
		limit: C.int32_t(q.Limit), pull_up: C.int32_t(flag(q.Forward)), enforce: enforce, view: C.uint32_t(q.View),
		root_seq: C.uint64_t(q.Root), with_threads: 1, with_reactions: C.uint8_t(flag(q.Reactions))}
	return call(ctx, n, func(queue *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_history(n.c, r, q.As, c.ID, queue, tag)
	}, readViewPage)
}

func readViewPage(r *C.wkim_reply) ViewPage {
	c := C.wkim_reply_page(r)
	page := ViewPage{Threads: map[uint64]Thread{}, More: c.more != 0, Through: uint64(c.through_seq)}
	if C.wkim_reply_updates(r) != nil {
		updates := readUpdatePage(r)
		page.Messages, page.Reactions = updates.Messages, updates.Reactions
	} else {
		page.Messages = each(messageAt)(r)
	}
	for i, m := range page.Messages {
		if thread := C.wkim_reply_thread(r, C.size_t(i)); thread.count != 0 {
			page.Threads[m.Seq] = Thread{int(thread.count), uint64(thread.last_seq)}
		}
	}
	return page
}
