package wkim

// #include "native.h"
import "C"

import (
	"context"
	"time"
)

// Action is what a user wants to do in a channel.
type Action int

// The actions of the access rule.
const (
	ActionRead   Action = C.WKIM_ACTION_READ
	ActionSend   Action = C.WKIM_ACTION_SEND
	ActionUpdate Action = C.WKIM_ACTION_UPDATE // edit or react
	ActionSearch Action = C.WKIM_ACTION_SEARCH
)

// Flags of channels that say what a Viewer sees. Without any, SetChannel keeps the setting.
const (
	ChannelHistoryAll     = C.WKIM_CHANNEL_FLAG_HISTORY_ALL
	ChannelHistoryJoined  = C.WKIM_CHANNEL_FLAG_HISTORY_JOINED
	ChannelHistoryDefault = C.WKIM_CHANNEL_FLAG_HISTORY_DEFAULT
)

// enforcement is the enforce of a call. Without either wish, a call has the rights of the user
// whom it names.
func enforcement(needsUser, unchecked bool) C.uint64_t {
	if unchecked && !needsUser {
		return C.WKIM_ENFORCE_OFF
	}
	return C.uint64_t(flag(needsUser))
}

// Viewer reads only what one user may read. A refused call has the Error.Refusal
// "channel_not_accessible".
type Viewer struct {
	node *Node
	uid  string
}

// Viewer returns the user's handle for enforced reads.
func (n *Node) Viewer(uid string) Viewer { return Viewer{n, uid} }

// Check returns the first Seq that the user sees, or an error if the action is not allowed.
func (v Viewer) Check(ctx context.Context, c Channel, action Action) (uint64, error) {
	return call(ctx, v.node, request(func(a *arguments) C.int {
		return C.wkim_access_check(v.node.c, a.text(v.uid), a.text(c.ID), c.kind(), C.int(action), a.queue, a.tag)
	}), func(r *C.wkim_reply) uint64 { return uint64(C.wkim_reply_access(r).first_seq) })
}

// CheckToken checks the user's stored token or JWT as the client API does.
func (v Viewer) CheckToken(ctx context.Context, token string, device uint8) error {
	_, err := call(ctx, v.node, request(func(a *arguments) C.int {
		return C.wkim_token_check(v.node.c, a.text(v.uid), a.text(token), C.uint8_t(device), a.queue, a.tag)
	}), nothing)
	return err
}

// History is Node.History with the user as Range.As.
func (v Viewer) History(ctx context.Context, c Channel, r Range) ([]*Message, error) {
	r.As = v.uid
	return v.node.history(ctx, c, r, 1)
}

// FindMessages is Node.FindMessages with the user as Selection.As.
func (v Viewer) FindMessages(ctx context.Context, c Channel, s Selection) ([]*Message, error) {
	s.As = v.uid
	return call(ctx, v.node, request(func(a *arguments) C.int {
		find := a.selection(c, s)
		find.enforce = 1
		return C.wkim_message_get(v.node.c, find, a.queue, a.tag)
	}), each(messageAt))
}

// Events is Stream.Events for a message in a channel, as the user names it.
func (v Viewer) Events(ctx context.Context, c Channel, clientMsgNo string, q EventQuery) ([]StreamEvent, uint64, error) {
	s := Stream{node: v.node, to: c}
	s.ClientMsgNo = clientMsgNo
	return s.events(ctx, q, v.uid, 1)
}

// CatchUp is Updates.CatchUp.
func (v Viewer) CatchUp(ctx context.Context, c Channel, cursor string) (CatchUpPage, error) {
	return v.node.Updates(c, v.uid).catchUp(ctx, cursor, 1)
}

// SyncConversations is Node.SyncConversations, or with channels Node.ConversationsIn.
func (v Viewer) SyncConversations(ctx context.Context, q ConversationQuery, channels ...Position) ([]ConversationDetail, error) {
	return v.node.syncConversations(ctx, v.uid, q, channels, 1)
}

// ListConversations is Node.ListConversations, or with channels Node.RetryConversations.
func (v Viewer) ListConversations(ctx context.Context, since time.Time, cursor string, limit int, channels ...Position) (ConversationPage, error) {
	return v.node.listConversations(ctx, v.uid, since, cursor, limit, channels, 1)
}

type editedKey struct{}

// EditedMessage returns, for the context of Options.OnSend, the ID of the message whose enforced
// edit the Draft is. It returns 0 for a new message.
func EditedMessage(ctx context.Context) int64 {
	id, _ := ctx.Value(editedKey{}).(int64)
	return id
}
