package wkim

// #include "native.h"
import "C"

import "context"

// MuteAlways is the MuteUntil that never ends.
const MuteAlways int64 = C.WKIM_MUTE_ALWAYS

// ConversationSettings are one user's settings of a conversation.
type ConversationSettings struct {
	MuteUntil int64 // Unix time in seconds, 0 (off) or MuteAlways
	Pinned    bool
	Extra     string // the application's own data, at most 1024 bytes
}

// SettingFields names the settings that Configure changes.
type SettingFields uint8

// Combine these with |.
const (
	SetMuteUntil SettingFields = C.WKIM_CONVERSATION_MUTE
	SetPinned    SettingFields = C.WKIM_CONVERSATION_PIN
	SetExtra     SettingFields = C.WKIM_CONVERSATION_EXTRA
)

// UnreadTotal counts a user's unread messages.
type UnreadTotal struct {
	Total, Muted uint64 // outside and inside muted conversations
	Partial      bool   // the user has over 250,000 live conversations, so some may not be counted
}

// Inbox is one user's state of their conversations.
type Inbox struct {
	node    *Node
	uid     string
	enforce bool
}

// Inbox returns uid's conversation state.
func (n *Node) Inbox(uid string) Inbox { return Inbox{n, uid, false} }

// Inbox returns the conversation state of the channels that the user may read.
func (v Viewer) Inbox() Inbox { return Inbox{v.node, v.uid, true} }

func (b Inbox) change(a *arguments, c Channel, seq uint64) *C.wkim_conversation_change {
	return &C.wkim_conversation_change{size: C.sizeof_wkim_conversation_change, uid: a.text(b.uid),
		channel_id: a.text(c.ID), channel_type: c.kind(), message_seq: C.uint64_t(seq),
		enforce: C.uint8_t(flag(b.enforce))}
}

// Configure changes the named fields and keeps the others.
func (b Inbox) Configure(ctx context.Context, c Channel, fields SettingFields, s ConversationSettings) error {
	return b.node.exec(ctx, func(a *arguments) C.int {
		change := b.change(a, c, 0)
		change.fields, change.mute_until = C.uint8_t(fields), C.int64_t(s.MuteUntil)
		change.pinned, change.extra = C.uint8_t(flag(s.Pinned)), a.text(s.Extra)
		return C.wkim_conversation_configure(b.node.c, change, a.queue, a.tag)
	})
}

// Settings returns the settings of each channel, in the order given.
func (b Inbox) Settings(ctx context.Context, channels ...Channel) ([]ConversationSettings, error) {
	return eachChannel(ctx, b, channels, func(r *C.wkim_reply, i C.size_t) ConversationSettings {
		s := C.wkim_reply_conversation_settings(r, i)
		return ConversationSettings{int64(s.mute_until), s.pinned != 0, text(s.extra)}
	})
}

// Mentions returns, for each channel, the Seq of the first unread message that mentions the user, or 0.
func (b Inbox) Mentions(ctx context.Context, channels ...Channel) ([]uint64, error) {
	return eachChannel(ctx, b, channels, func(r *C.wkim_reply, i C.size_t) uint64 {
		if m := C.wkim_reply_conversation_mention(r, i); m != nil {
			return uint64(m.message_seq)
		}
		return 0
	})
}

func eachChannel[T any](ctx context.Context, b Inbox, channels []Channel, read func(*C.wkim_reply, C.size_t) T) ([]T, error) {
	if len(channels) == 0 {
		return nil, nil
	}
	positions := make([]Position, len(channels))
	for i, c := range channels {
		positions[i].Channel = c
	}
	return call(ctx, b.node, request(func(a *arguments) C.int {
		query := C.wkim_conversation_query{size: C.sizeof_wkim_conversation_query, uid: a.text(b.uid),
			channels: a.positions(positions), n_channels: C.size_t(len(positions)), enforce: C.uint64_t(flag(b.enforce))}
		return C.wkim_conversation_sync(b.node.c, &query, a.queue, a.tag)
	}), each(read))
}

// Read marks the messages up to seq as read, and advances the receipt where the channel has receipts.
func (b Inbox) Read(ctx context.Context, c Channel, seq uint64) error {
	return b.node.exec(ctx, func(a *arguments) C.int {
		return C.wkim_conversation_read(b.node.c, b.change(a, c, seq), a.queue, a.tag)
	})
}

// Clear hides the messages up to seq from the user. The conversation stays listed.
func (b Inbox) Clear(ctx context.Context, c Channel, seq uint64) error {
	return b.node.exec(ctx, func(a *arguments) C.int {
		return C.wkim_conversation_clear(b.node.c, b.change(a, c, seq), a.queue, a.tag)
	})
}

// Unread adds up the user's unread messages.
func (b Inbox) Unread(ctx context.Context) (UnreadTotal, error) {
	return call(ctx, b.node, request(func(a *arguments) C.int {
		return C.wkim_conversation_unread_total(b.node.c, a.text(b.uid), C.int(flag(b.enforce)), a.queue, a.tag)
	}), func(r *C.wkim_reply) UnreadTotal {
		sum := C.wkim_reply_unread_total(r)
		return UnreadTotal{uint64(sum.total), uint64(sum.muted), sum.partial != 0}
	})
}
