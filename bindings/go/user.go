package wkim

// #include "native.h"
import "C"

import (
	"context"
	"time"
)

// SetToken gives uid the token with which its devices of this flag (0: app, 1: web, 2: pc) log in.
// Logins need a token unless tokenAuthOn is off.
func (n *Node) SetToken(ctx context.Context, uid, token string, device uint8) error {
	_, err := call(ctx, n, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_token_set(n.c, uid, token, C.uint8_t(device), C.WKIM_DEVICE_SLAVE, q, tag)
	}, nothing)
	return err
}

// Kick ends all connections of uid, however they were let in, and takes its tokens away.
func (n *Node) Kick(ctx context.Context, uid string) error {
	_, err := call(ctx, n, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_kick(n.c, uid, q, tag)
	}, nothing)
	return err
}

// Users gives one page of the uids that were ever given a token.  Pages: as Channels.
func (n *Node) Users(ctx context.Context, cursor string, limit int) (uids []string, next string, err error) {
	return paged(ctx, n, limit, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_users(n.c, cursor, C.uint32_t(limit), q, tag)
	}, func(r *C.wkim_reply, i C.size_t) string { return text(C.wkim_reply_name(r, i)) })
}

// Conversation is one line of a user's list of chats.
type Conversation struct {
	Channel Channel
	Unread  int64
	LastSeq uint64    // of the newest message
	Time    time.Time // of the newest message
}

// Conversations is the list of chats as uid's client shows it, newest first.
func (n *Node) Conversations(ctx context.Context, uid string) ([]Conversation, error) {
	return call(ctx, n, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_conversations(n.c, uid, q, tag)
	}, each(func(r *C.wkim_reply, i C.size_t) Conversation {
		c := C.wkim_reply_conversation(r, i)
		return Conversation{Channel{text(c.channel_id), ChannelType(c.channel_type)}, int64(c.unread),
			uint64(c.last_msg_seq), time.UnixMilli(int64(c.timestamp_ms))}
	}))
}

// Unread counts unread messages, and the conversations that have some.
type Unread struct {
	Messages, Conversations uint64
}

// Unread is the total over all conversations of uid.
func (n *Node) Unread(ctx context.Context, uid string) (Unread, error) {
	return call(ctx, n, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_unread(n.c, uid, q, tag)
	}, func(r *C.wkim_reply) Unread {
		u := C.wkim_reply_unread(r)
		return Unread{uint64(u.messages), uint64(u.conversations)}
	})
}

// SystemUID is the sender of messages that name no sender.
const SystemUID = C.WKIM_SYSTEM_UID

// AddSystemUsers makes uids system accounts, which may send to a channel without being on its lists.
func (n *Node) AddSystemUsers(ctx context.Context, uids ...string) error {
	return n.changeSystemUsers(ctx, true, uids)
}

// RemoveSystemUsers undoes AddSystemUsers.
func (n *Node) RemoveSystemUsers(ctx context.Context, uids ...string) error {
	return n.changeSystemUsers(ctx, false, uids)
}

func (n *Node) changeSystemUsers(ctx context.Context, add bool, uids []string) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_user_system_change(n.c, flag(add), a.texts(uids), C.size_t(len(uids)), a.queue, a.tag)
	})
}

// SystemUsers returns the system accounts.
func (n *Node) SystemUsers(ctx context.Context) ([]string, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_user_system_list(n.c, a.queue, a.tag)
	}), each(func(r *C.wkim_reply, i C.size_t) string { return text(C.wkim_reply_name(r, i)) }))
}

// ValidUID reports whether a user may have this name (wkim/id.h has the rules).
func ValidUID(uid string) bool {
	var a arguments
	defer a.free()
	return C.wkim_uid_check(a.text(uid)) == C.WKIM_ID_FINE
}
