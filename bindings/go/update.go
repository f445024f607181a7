package wkim

// #include "native.h"
import "C"

import (
	"context"
	"time"
	"unsafe"
)

// Updates edits, recalls, reacts and marks as read in one channel, as one user.  When a call is
// refused, Error.Refusal names the cause.
type Updates struct {
	node    *Node
	channel Channel
	uid     string
}

// Updates returns the user's handle for the channel.
func (n *Node) Updates(c Channel, uid string) Updates { return Updates{n, c, uid} }

// Edit describes an edit or a recall.
type Edit struct {
	ID        int64
	Payload   []byte        // for a recall, an optional placeholder
	Version   uint64        // the version being edited
	RequestID string        // makes a retry return the first result
	Epoch     *uint64       // the expected content epoch; nil: any
	Enforce   bool          // fail if the handle has no user
	Window    time.Duration // a user may change only their own message, if it is this young; 0: any
	Unchecked bool          // act with the back-end's rights, although the handle has a user
	FileIDs   []string      // replace those of the send; nil: they stay
}

// Edited is the result of an edit or a recall.
type Edited struct {
	Seq, Version, Epoch uint64
	Time                time.Time
}

// Reaction counts the users who reacted to a message with one emoji.
type Reaction struct {
	Seq   uint64
	Emoji string
	Count int
	Mine  bool
}

// UpdateQuery selects a page of changes.
type UpdateQuery struct {
	Cursor              string // empty: start now
	Limit               int    // 0: 100
	Reactions, Receipts bool
}

// UpdatePage is what changed since a cursor.
type UpdatePage struct {
	Messages      []*Message
	Reactions     []Reaction
	Receipts      map[string]uint64
	Cursor        string
	Epoch         uint64
	More          bool
	ResetRequired bool // keep Cursor, then load the history again
}

// Edit replaces a message's payload.  ErrConflict: the message has another version.
func (u Updates) Edit(ctx context.Context, e Edit) (Edited, error) { return u.change(ctx, e, false, 0) }

// Revoke recalls a message.  This is final and can be repeated.
func (u Updates) Revoke(ctx context.Context, e Edit) (Edited, error) {
	return u.change(ctx, e, true, 0)
}

// EditAndNotify also stores a command message, for SDKs that get no hints (notify_cmd).
func (u Updates) EditAndNotify(ctx context.Context, e Edit) (Edited, error) {
	return u.change(ctx, e, false, 1)
}

// RevokeAndNotify is the same for Revoke.
func (u Updates) RevokeAndNotify(ctx context.Context, e Edit) (Edited, error) {
	return u.change(ctx, e, true, 1)
}

func (u Updates) change(ctx context.Context, e Edit, revoke bool, notify C.uint64_t) (Edited, error) {
	if e.Window != 0 && e.Window < time.Millisecond {
		return Edited{}, invalid("Edit.Window is %v: it must be 0 or at least 1ms", e.Window)
	}
	return call(ctx, u.node, request(func(a *arguments) C.int {
		c := C.wkim_edit{size: C.sizeof_wkim_edit, login_uid: a.text(u.uid), channel_id: a.text(u.channel.ID),
			channel_type: u.channel.kind(), message_id: C.int64_t(e.ID), payload: a.bytes(e.Payload),
			request_id: a.text(e.RequestID), expected_version: C.uint64_t(e.Version),
			enforce: C.uint8_t(enforcement(e.Enforce, e.Unchecked)), window_ms: C.uint64_t(e.Window.Milliseconds()), notify_cmd: notify}
		if e.Epoch != nil {
			c.check_epoch, c.expected_epoch = 1, C.uint64_t(*e.Epoch)
		}
		if e.FileIDs != nil {
			c.file_ids, c.n_file_ids, c.clear_file_ids = a.texts(e.FileIDs), C.size_t(len(e.FileIDs)), 1
		}
		if revoke {
			return C.wkim_message_revoke(u.node.c, &c, a.queue, a.tag)
		}
		return C.wkim_message_edit(u.node.c, &c, a.queue, a.tag)
	}), func(r *C.wkim_reply) Edited {
		c := C.wkim_reply_edited(r)
		return Edited{uint64(c.message_seq), uint64(c.version), uint64(c.epoch), timeOf(c.updated_ms)}
	})
}

func (u Updates) reaction(a *arguments, id int64, emoji string) C.wkim_react {
	return C.wkim_react{size: C.sizeof_wkim_react, login_uid: a.text(u.uid), channel_id: a.text(u.channel.ID),
		channel_type: u.channel.kind(), message_id: C.int64_t(id), emoji: a.text(emoji)}
}

// React adds or removes a reaction.
func (u Updates) React(ctx context.Context, id int64, emoji string, on bool) error {
	return u.node.exec(ctx, func(a *arguments) C.int {
		c := u.reaction(a, id, emoji)
		c.on = C.uint8_t(flag(on))
		return C.wkim_reaction_set(u.node.c, &c, a.queue, a.tag)
	})
}

// ReactionUsers lists up to 100 users who reacted with the emoji, in order, after the given uid.
func (u Updates) ReactionUsers(ctx context.Context, id int64, emoji, after string) (uids []string, more bool, err error) {
	more, err = call(ctx, u.node, request(func(a *arguments) C.int {
		c := u.reaction(a, id, emoji)
		c.after = a.text(after)
		return C.wkim_reaction_users(u.node.c, &c, a.queue, a.tag)
	}), func(r *C.wkim_reply) bool {
		c := C.wkim_reply_updates(r)
		for _, uid := range unsafe.Slice(c.uids, c.n_uids) {
			uids = append(uids, text(uid))
		}
		return c.more != 0
	})
	return uids, more, err
}

// Reactions returns the reaction counts for a page of history.
func (u Updates) Reactions(ctx context.Context, firstSeq, lastSeq uint64) ([]Reaction, error) {
	page, err := call(ctx, u.node, request(func(a *arguments) C.int {
		return C.wkim_reaction_counts(u.node.c, a.text(u.uid), a.text(u.channel.ID), u.channel.kind(),
			C.uint64_t(firstSeq), C.uint64_t(lastSeq), a.queue, a.tag)
	}), readUpdatePage)
	return page.Reactions, err
}

// MarkRead advances the user's read position.
func (u Updates) MarkRead(ctx context.Context, seq uint64) error {
	return u.node.exec(ctx, func(a *arguments) C.int {
		return C.wkim_receipt_set(u.node.c, a.text(u.uid), a.text(u.channel.ID), u.channel.kind(),
			C.uint64_t(seq), a.queue, a.tag)
	})
}

// Receipts returns the members' read positions, by uid.
func (u Updates) Receipts(ctx context.Context) (map[string]uint64, error) {
	page, err := call(ctx, u.node, request(func(a *arguments) C.int {
		return C.wkim_receipts_get(u.node.c, a.text(u.uid), a.text(u.channel.ID), u.channel.kind(), a.queue, a.tag)
	}), readUpdatePage)
	return page.Receipts, err
}

// Sync returns what changed since the cursor.
func (u Updates) Sync(ctx context.Context, q UpdateQuery) (UpdatePage, error) {
	if err := checkCount("UpdateQuery.Limit", q.Limit); err != nil {
		return UpdatePage{}, err
	}
	return call(ctx, u.node, request(func(a *arguments) C.int {
		c := C.wkim_updates_query{size: C.sizeof_wkim_updates_query, login_uid: a.text(u.uid),
			channel_id: a.text(u.channel.ID), channel_type: u.channel.kind(), cursor: a.text(q.Cursor),
			limit:   C.int32_t(q.Limit),
			include: C.uint8_t(flag(q.Reactions)*C.WKIM_INCLUDE_REACTIONS | flag(q.Receipts)*C.WKIM_INCLUDE_RECEIPTS)}
		return C.wkim_updates_sync(u.node.c, &c, a.queue, a.tag)
	}), readUpdatePage)
}

func readUpdatePage(r *C.wkim_reply) UpdatePage {
	c := C.wkim_reply_updates(r)
	page := UpdatePage{Receipts: map[string]uint64{}, Cursor: text(c.cursor), Epoch: uint64(c.epoch),
		More: c.more != 0, ResetRequired: c.reset_required != 0}
	for i := C.size_t(0); i < C.wkim_reply_count(r); i++ {
		page.Messages = append(page.Messages, readMessage(C.wkim_reply_message(r, i)))
	}
	for _, x := range unsafe.Slice(c.reactions, c.n_reactions) {
		page.Reactions = append(page.Reactions, Reaction{uint64(x.message_seq), text(x.emoji), int(x.count), x.mine != 0})
	}
	for _, x := range unsafe.Slice(c.receipts, c.n_receipts) {
		page.Receipts[text(x.uid)] = uint64(x.message_seq)
	}
	return page
}
