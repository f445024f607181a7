package wkim

// #include "native.h"
import "C"

import (
	"context"
	"strings"
	"time"
)

// ChannelType is a channel type of the protocol; others than these are numbers of wkim/types.h.
type ChannelType uint8

const (
	PersonType ChannelType = C.WKIM_CHANNEL_PERSON
	GroupType  ChannelType = C.WKIM_CHANNEL_GROUP
)

// Channel is named as clients name it: that of a person by the uid of the other one.
type Channel struct {
	ID   string
	Type ChannelType // 0: PersonType
}

func (c Channel) kind() C.uint8_t {
	if c.Type == 0 {
		return C.WKIM_CHANNEL_PERSON
	}
	return C.uint8_t(c.Type)
}

// Person is the conversation with uid.
func Person(uid string) Channel { return Channel{uid, PersonType} }

// Group is the group with this id.
func Group(id string) Channel { return Channel{id, GroupType} }

// Flags of channels.
const (
	ChannelBan           = C.WKIM_CHANNEL_FLAG_BAN
	ChannelDisband       = C.WKIM_CHANNEL_FLAG_DISBAND
	ChannelSendBan       = C.WKIM_CHANNEL_FLAG_SEND_BAN
	ChannelLarge         = C.WKIM_CHANNEL_FLAG_LARGE
	ChannelAllowStranger = C.WKIM_CHANNEL_FLAG_ALLOW_STRANGER
	ChannelUndelete      = C.WKIM_CHANNEL_FLAG_UNDELETE // only for SetChannel
)

// SetChannel makes a channel, or overwrites its flags. A disbanded channel is purged first and starts
// empty. With ChannelUndelete, it comes back with its members and messages instead.
func (n *Node) SetChannel(ctx context.Context, c Channel, flags uint32) error {
	_, err := call(ctx, n, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_channel_set(n.c, c.ID, c.kind(), C.uint32_t(flags), q, tag)
	}, nothing)
	return err
}

// List is one of the three lists of a channel.
type List int32

const (
	Subscribers List = C.WKIM_LIST_SUBSCRIBER
	Allowed     List = C.WKIM_LIST_ALLOW
	Denied      List = C.WKIM_LIST_DENY
)

// Add puts uids on a list of the channel.
func (n *Node) Add(ctx context.Context, c Channel, to List, uids ...string) error {
	return n.changeList(ctx, c, to, C.WKIM_LIST_OP_ADD, uids)
}

// Remove takes uids from a list of the channel.
func (n *Node) Remove(ctx context.Context, c Channel, from List, uids ...string) error {
	return n.changeList(ctx, c, from, C.WKIM_LIST_OP_REMOVE, uids)
}

func (n *Node) changeList(ctx context.Context, c Channel, list List, op C.int, uids []string) error {
	if len(uids) == 0 {
		return nil
	}
	lengths := make([]C.size_t, len(uids))
	for i, uid := range uids {
		lengths[i] = C.size_t(len(uid))
	}
	joined := strings.Join(uids, "")
	_, err := call(ctx, n, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_members_change(n.c, C.int(list), op, c.ID, c.kind(), joined, &lengths[0],
			C.size_t(len(uids)), q, tag)
	}, nothing)
	return err
}

// Member is somebody on a list of a channel.
type Member struct {
	UID   string
	Since time.Time
}

// Members gives one page of a list by rising uid.  next is `after` of the page behind it, empty at the
// end.  limit 0: as many as fit into an answer.
func (n *Node) Members(ctx context.Context, c Channel, of List, after string, limit int) (page []Member, next string, err error) {
	return paged(ctx, n, limit, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_members(n.c, C.int(of), c.ID, c.kind(), after, C.uint32_t(limit), q, tag)
	}, func(r *C.wkim_reply, i C.size_t) Member {
		m := C.wkim_reply_member(r, i)
		return Member{text(m.uid), time.UnixMilli(int64(m.created_ms))}
	})
}

// IsMember says whether uid is on a list of the channel.
func (n *Node) IsMember(ctx context.Context, c Channel, of List, uid string) (bool, error) {
	return call(ctx, n, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_is_member(n.c, C.int(of), c.ID, c.kind(), uid, q, tag)
	}, func(r *C.wkim_reply) bool { return C.wkim_reply_count(r) > 0 })
}

// Channels gives one page of the channels that were made, in no order.  cursor is empty at first, then
// `next` of the page before, which is empty at the end.  limit 0: 100; at most 1000.
func (n *Node) Channels(ctx context.Context, cursor string, limit int) (page []Channel, next string, err error) {
	return paged(ctx, n, limit, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_channels(n.c, cursor, C.uint32_t(limit), q, tag)
	}, func(r *C.wkim_reply, i C.size_t) Channel {
		c := C.wkim_reply_channel(r, i)
		return Channel{text(c.stored_id), ChannelType(c.channel_type)}
	})
}

// SetMembers replaces a list of the channel. Without uids it clears the list.
func (n *Node) SetMembers(ctx context.Context, c Channel, list List, uids ...string) error {
	if len(uids) > 0 {
		return n.changeList(ctx, c, list, C.WKIM_LIST_OP_SET, uids)
	}
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_channel_list_change(n.c, C.int(list), C.WKIM_LIST_OP_CLEAR, a.text(c.ID), c.kind(), nil, 0,
			a.queue, a.tag)
	})
}

// ChannelInfo is the state of a channel.
type ChannelInfo struct {
	Flags       uint32
	Subscribers uint64
}

// ChannelInfo returns the state of a channel, or ErrNotFound.
func (n *Node) ChannelInfo(ctx context.Context, c Channel) (ChannelInfo, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_channel_get(n.c, a.text(c.ID), c.kind(), a.queue, a.tag)
	}), func(r *C.wkim_reply) ChannelInfo {
		info := C.wkim_reply_channel_info(r)
		return ChannelInfo{Flags: uint32(info.flags), Subscribers: uint64(info.subscribers)}
	})
}

// DisbandChannel makes a channel refuse messages. Its data stays until SetChannel makes it again.
func (n *Node) DisbandChannel(ctx context.Context, c Channel) error {
	return n.deleteChannel(ctx, c, false)
}

// PurgeChannel disbands a channel and deletes its lists, conversations and messages.
func (n *Node) PurgeChannel(ctx context.Context, c Channel) error {
	return n.deleteChannel(ctx, c, true)
}

func (n *Node) deleteChannel(ctx context.Context, c Channel, purge bool) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_channel_delete(n.c, a.text(c.ID), c.kind(), flag(purge), a.queue, a.tag)
	})
}

// ValidChannelID reports whether a channel may have this name (wkim/id.h has the rules).
func ValidChannelID(id string) bool {
	var a arguments
	defer a.free()
	return C.wkim_channel_name_check(a.text(id)) == C.WKIM_ID_FINE
}
