package wkim

// #include "native.h"
import "C"

import (
	"context"
	"time"
)

// ConversationState tells a caller of ListConversations what to do with an entry.
type ConversationState uint8

const (
	ConversationLive       ConversationState = C.WKIM_CONVERSATION_LIVE
	ConversationDeleted    ConversationState = C.WKIM_CONVERSATION_DELETED
	ConversationUnresolved ConversationState = C.WKIM_CONVERSATION_UNRESOLVED // pass it to RetryConversations
)

// ConversationDetail is a conversation with its recent messages and read position.
type ConversationDetail struct {
	Conversation
	Recents    []*Message // newest first
	ReadSeq    uint64
	DeletedSeq uint64
	Version    int64             // grows with every change
	State      ConversationState // set by ListConversations and RetryConversations only
}

// Preview returns the text of the newest message, or "" if there is none. For a stream message
// it is the text streamed so far.
func (c ConversationDetail) Preview() string {
	if len(c.Recents) == 0 {
		return ""
	}
	if streamed, _ := c.Recents[0].StreamText(); streamed != "" {
		return streamed
	}
	return c.Recents[0].Text()
}

func readConversation(r *C.wkim_reply, i C.size_t) ConversationDetail {
	c := C.wkim_reply_conversation(r, i)
	recents := make([]*Message, c.n_recents)
	for k := range recents {
		recents[k] = readMessage(C.wkim_reply_recent(r, i, C.size_t(k)))
	}
	return ConversationDetail{
		Conversation: Conversation{Channel: Channel{text(c.channel_id), ChannelType(c.channel_type)},
			Unread: int64(c.unread), LastSeq: uint64(c.last_msg_seq), Time: timeOf(c.timestamp_ms)},
		Recents: recents, ReadSeq: uint64(c.readed_to_msg_seq), DeletedSeq: uint64(c.deleted_to_seq),
		Version: int64(c.version), State: ConversationState(c.state),
	}
}

// Position is the newest message of a channel that the caller already has.
type Position struct {
	Channel Channel
	Seq     uint64
}

func (a *arguments) positions(all []Position) *C.wkim_channel_pos {
	rows := make([]C.wkim_channel_pos, len(all))
	for i, p := range all {
		rows[i] = C.wkim_channel_pos{channel_id: a.text(p.Channel.ID), channel_type: p.Channel.kind(),
			message_seq: C.uint64_t(p.Seq)}
	}
	return array(a, rows)
}

// ConversationQuery filters SyncConversations. The zero value selects all, with one message each.
type ConversationQuery struct {
	Recents        int // messages per conversation; 0 means 1
	OnlyUnread     bool
	SinceVersion   int64
	Known          []Position
	ExcludeTypes   []ChannelType
	Page, PageSize int  // pages start at 1; 0 turns paging off
	Unchecked      bool // also what the user may not read
}

// SyncConversations returns uid's conversations with their recent messages, newest first.
func (n *Node) SyncConversations(ctx context.Context, uid string, q ConversationQuery) ([]ConversationDetail, error) {
	return n.syncConversations(ctx, uid, q, nil, enforcement(false, q.Unchecked))
}

func (n *Node) syncConversations(ctx context.Context, uid string, q ConversationQuery, only []Position, enforce C.uint64_t) ([]ConversationDetail, error) {
	for name, value := range map[string]int{"Recents": q.Recents, "Page": q.Page, "PageSize": q.PageSize} {
		if err := checkCount(name, value); err != nil {
			return nil, err
		}
	}
	return call(ctx, n, request(func(a *arguments) C.int {
		query := C.wkim_conversation_query{size: C.sizeof_wkim_conversation_query, uid: a.text(uid),
			version: C.int64_t(q.SinceVersion), recents: C.uint32_t(q.Recents), only_unread: flag(q.OnlyUnread),
			last_msg_seqs: a.positions(q.Known), n_last_msg_seqs: C.size_t(len(q.Known)),
			exclude_types: (*C.uint8_t)(array(a, q.ExcludeTypes)), n_exclude_types: C.size_t(len(q.ExcludeTypes)),
			page: C.int32_t(q.Page), page_size: C.int32_t(q.PageSize),
			channels: a.positions(only), n_channels: C.size_t(len(only)), enforce: enforce}
		return C.wkim_conversation_sync(n.c, &query, a.queue, a.tag)
	}), each(readConversation))
}

// ConversationsIn returns one conversation per channel, in the order given. An unknown one is empty.
func (n *Node) ConversationsIn(ctx context.Context, uid string, recents int, channels ...Position) ([]ConversationDetail, error) {
	if err := checkCount("recents", recents); err != nil {
		return nil, err
	}
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_conversation_sync_channels(n.c, a.text(uid), a.positions(channels), C.size_t(len(channels)),
			C.uint32_t(recents), a.queue, a.tag)
	}), each(readConversation))
}

// ConversationPage is one page of ListConversations.
type ConversationPage struct {
	Conversations []ConversationDetail
	Next          string    // cursor of the next page; empty on the last
	Coverage      time.Time // set on the last page: pass it as since next time
	Reset         bool      // since is too old to know all deletions: list everything again
}

// ListConversations pages, in a stable order, through the conversations that changed after since
// (the zero Time selects all). cursor is empty at first. limit is at most 1000; 0 means 100.
func (n *Node) ListConversations(ctx context.Context, uid string, since time.Time, cursor string, limit int) (ConversationPage, error) {
	return n.listConversations(ctx, uid, since, cursor, limit, nil, 0)
}

func (n *Node) listConversations(ctx context.Context, uid string, since time.Time, cursor string, limit int, only []Position, enforce C.uint64_t) (ConversationPage, error) {
	if err := checkCount("limit", limit); err != nil {
		return ConversationPage{}, err
	}
	return call(ctx, n, request(func(a *arguments) C.int {
		page := C.wkim_conversation_page{size: C.sizeof_wkim_conversation_page, uid: a.text(uid),
			cursor: a.text(cursor), coverage_ms: unixMs(since), limit: C.uint32_t(limit),
			channels: a.positions(only), n_channels: C.size_t(len(only)), enforce: enforce}
		return C.wkim_conversation_list(n.c, &page, a.queue, a.tag)
	}), func(r *C.wkim_reply) ConversationPage {
		coverage := C.wkim_reply_coverage(r)
		return ConversationPage{Conversations: each(readConversation)(r), Next: text(C.wkim_reply_page(r).cursor),
			Coverage: timeOf(coverage.coverage_ms), Reset: coverage.reset != 0}
	})
}

// RetryConversations reads the entries again that ListConversations left unresolved.
func (n *Node) RetryConversations(ctx context.Context, uid string, channels ...Channel) ([]ConversationDetail, error) {
	positions := make([]Position, len(channels))
	for i, c := range channels {
		positions[i].Channel = c
	}
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_conversation_retry(n.c, a.text(uid), a.positions(positions), C.size_t(len(positions)),
			a.queue, a.tag)
	}), each(readConversation))
}

// ConversationChannels returns the channels in which uid has a conversation, at most 100,000.
func (n *Node) ConversationChannels(ctx context.Context, uid string) ([]Channel, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_conversation_channels(n.c, a.text(uid), a.queue, a.tag)
	}), each(func(r *C.wkim_reply, i C.size_t) Channel {
		c := C.wkim_reply_channel(r, i)
		return channelSeenBy(uid, c.stored_id, c.channel_type)
	}))
}

// channelSeenBy converts a stored channel id to the name that uid uses for it.
func channelSeenBy(uid string, stored C.wkim_slice, kind C.uint8_t) Channel {
	var a arguments
	defer a.free()
	id := C.native_to(&C.wkim_message{from_uid: a.text(uid), channel_id: stored, channel_type: kind})
	return Channel{text(id), ChannelType(kind)}
}

// MarkRead clears uid's unread count in a channel.
func (n *Node) MarkRead(ctx context.Context, uid string, c Channel) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_conversation_clear_unread(n.c, a.text(uid), a.text(c.ID), c.kind(), a.queue, a.tag)
	})
}

// SetUnread moves uid's read position so that this many messages are unread.
func (n *Node) SetUnread(ctx context.Context, uid string, c Channel, unread int64) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_conversation_set_unread(n.c, a.text(uid), a.text(c.ID), c.kind(), C.int64_t(unread),
			a.queue, a.tag)
	})
}

// DeleteConversation hides a conversation from uid until its next message.
func (n *Node) DeleteConversation(ctx context.Context, uid string, c Channel) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_conversation_delete(n.c, a.text(uid), a.text(c.ID), c.kind(), a.queue, a.tag)
	})
}

// ActivateConversation makes ListConversations show a conversation that has no message yet.
func (n *Node) ActivateConversation(ctx context.Context, uid string, c Channel) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_conversation_activate(n.c, a.text(uid), a.text(c.ID), c.kind(), a.queue, a.tag)
	})
}
