package wkim

// #include "native.h"
import "C"

import (
	"context"
)

// Selection names messages of one channel.
type Selection struct {
	As           string // who acts, with their rights; without it, name a direct chat "a@b"
	Seqs         []uint64
	IDs          []int64
	ClientMsgNos []string
	Oldest       bool // select the oldest message with a repeated ClientMsgNo instead of the newest
	Unchecked    bool // act with the back-end's rights, although As is set
}

func (a *arguments) selection(c Channel, s Selection) *C.wkim_message_find {
	return &C.wkim_message_find{size: C.sizeof_wkim_message_find, login_uid: a.text(s.As),
		channel_id: a.text(c.ID), channel_type: c.kind(), oldest: C.uint8_t(flag(s.Oldest)),
		seqs: (*C.uint64_t)(array(a, s.Seqs)), n_seqs: C.size_t(len(s.Seqs)),
		ids: (*C.int64_t)(array(a, s.IDs)), n_ids: C.size_t(len(s.IDs)),
		client_msg_nos: a.texts(s.ClientMsgNos), n_client_msg_nos: C.size_t(len(s.ClientMsgNos)),
		enforce: enforcement(false, s.Unchecked)}
}

func messageAt(r *C.wkim_reply, i C.size_t) *Message { return readMessage(C.wkim_reply_message(r, i)) }

// FindMessages returns the selected messages that exist, in the order of the selection.
func (n *Node) FindMessages(ctx context.Context, c Channel, s Selection) ([]*Message, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_message_get(n.c, a.selection(c, s), a.queue, a.tag)
	}), each(messageAt))
}

// LastMessage returns the newest message that the user as can see, or nil. With an empty as it is
// the channel's newest.
func (n *Node) LastMessage(ctx context.Context, c Channel, as string) (*Message, error) {
	found, err := call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_message_last(n.c, a.text(as), a.text(c.ID), c.kind(), 1, a.queue, a.tag)
	}), each(messageAt))
	if len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

// LastSeqFrom returns the Seq of the newest message that uid sent to a channel, or 0.
func (n *Node) LastSeqFrom(ctx context.Context, c Channel, uid string) (uint64, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_message_own(n.c, a.text(uid), a.text(c.ID), c.kind(), a.queue, a.tag)
	}), func(r *C.wkim_reply) uint64 { return uint64(C.wkim_reply_newest(r).own_seq) })
}

// Trace describes what happened to a message. Times are Unix milliseconds.
type Trace struct {
	MessageID   int64  `json:"message_id"`
	ClientMsgNo string `json:"client_msg_no"`
	From        string `json:"from_uid"`
	// Stored is nil if the message was not stored.
	Stored *struct {
		Slot    uint32 `json:"slot"`
		Seq     uint64 `json:"message_seq"`
		AtMs    int64  `json:"at_ms"`
		Deleted bool   `json:"deleted"`
	} `json:"stored"`
	Receivers TraceReceivers    `json:"receivers"`
	Webhooks  map[string]string `json:"webhooks"` // the state of each event, such as "queued" or "done"
	Refused   []struct {
		UID    string `json:"uid"`
		Reason Reason `json:"reason"`
		Cause  string `json:"cause"`
		AtMs   int64  `json:"at_ms"`
	} `json:"refused"`
	KnownSinceMs int64 `json:"known_since_ms"` // earlier deliveries are forgotten
	Unreachable  []int `json:"unreachable"`    // the nodes that did not answer
}

// TraceReceivers counts a message's receivers by state.
type TraceReceivers struct {
	Total        int `json:"total"`
	Acknowledged int `json:"acknowledged"`
	Pushed       int `json:"pushed"`
	NotRead      int `json:"not_read"`
	Offline      int `json:"offline"`
	Unknown      int `json:"unknown"`
	// JoinedLater counts those who became members after the message. Total leaves them out.
	JoinedLater int `json:"joined_later"`
	// List has up to 100 receivers, starting with those who were not reached.
	List []struct {
		UID   string `json:"uid"`
		State string `json:"state"`
		AtMs  int64  `json:"at_ms"`
	} `json:"list"`
}

// Trace looks up one message by ID or ClientMsgNo. With the zero Channel it searches recent
// messages only. It fails with ErrNotFound if nothing is known.
func (n *Node) Trace(ctx context.Context, c Channel, s Selection) (Trace, error) {
	return decoded[Trace](call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_message_trace(n.c, a.selection(c, s), a.queue, a.tag)
	}), func(r *C.wkim_reply) []byte { return copyOf(C.wkim_reply_trace(r).json) }))
}
