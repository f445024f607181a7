package wkim

// #include "native.h"
import "C"

import (
	"context"
	"unsafe"
)

// ChangeKind says what happened to a stored message.
type ChangeKind int

// The kinds of changes.
const (
	ChangeEdited   ChangeKind = C.WKIM_CHANGE_EDITED
	ChangeRecalled ChangeKind = C.WKIM_CHANGE_RECALLED
	ChangeDeleted  ChangeKind = C.WKIM_CHANGE_DELETED // also by an erasure
	ChangeExpired  ChangeKind = C.WKIM_CHANGE_EXPIRED
	ChangeTrimmed  ChangeKind = C.WKIM_CHANGE_TRIMMED // all messages up to Seq are gone
	ChangeStream   ChangeKind = C.WKIM_CHANGE_STREAM  // a lane has ended
	ChangeReaction ChangeKind = C.WKIM_CHANGE_REACTION
	ChangeRead     ChangeKind = C.WKIM_CHANGE_READ
)

// MessageChange names a stored message that has changed.
type MessageChange struct {
	Kind    ChangeKind
	Channel Channel // as stored: a person channel is "a@b"
	Seq     uint64
}

func readChange(c *C.wkim_change) *MessageChange {
	return &MessageChange{ChangeKind(c.kind), Channel{text(c.channel_id), ChannelType(c.channel_type)}, uint64(c.message_seq)}
}

// Changes gives the changes in the slots that this node leads, under the rules of Events.
// They can be lost with a leader; Updates.CatchUp and the change feed are reliable.
func (n *Node) Changes(ctx context.Context) <-chan *MessageChange {
	return read(ctx, n, func(event any) (*MessageChange, bool) {
		change, ok := event.(*MessageChange)
		return change, ok
	})
}

// CatchUpPage is an UpdatePage with the messages that are gone.
type CatchUpPage struct {
	UpdatePage
	Deleted      []uint64 // by Seq
	DeletedToSeq uint64   // all up to this one are gone too
}

// CatchUp is Sync with every change of a message. It lists deletions, after which Sync requires a reset.
func (u Updates) CatchUp(ctx context.Context, cursor string) (CatchUpPage, error) {
	return u.catchUp(ctx, cursor, 0)
}

func (u Updates) catchUp(ctx context.Context, cursor string, enforce C.uint64_t) (CatchUpPage, error) {
	return call(ctx, u.node, request(u.catchUpQuery(cursor, 0, enforce)), readCatchUpPage)
}

// catchUpQuery asks for every change of a message, and for those of the further include bits.
func (u Updates) catchUpQuery(cursor string, more C.uint8_t, enforce C.uint64_t) func(a *arguments) C.int {
	return func(a *arguments) C.int {
		c := C.wkim_updates_query{size: C.sizeof_wkim_updates_query, login_uid: a.text(u.uid),
			channel_id: a.text(u.channel.ID), channel_type: u.channel.kind(), cursor: a.text(cursor), enforce: enforce,
			include: C.WKIM_INCLUDE_REACTIONS | C.WKIM_INCLUDE_RECEIPTS | C.WKIM_INCLUDE_DELETIONS | C.WKIM_INCLUDE_STREAMS | more}
		return C.wkim_updates_sync(u.node.c, &c, a.queue, a.tag)
	}
}

func readCatchUpPage(r *C.wkim_reply) CatchUpPage {
	gone := C.wkim_reply_deletions(r)
	seqs := append([]uint64(nil), unsafe.Slice((*uint64)(gone.seqs), gone.n_seqs)...)
	return CatchUpPage{readUpdatePage(r), seqs, uint64(gone.through_seq)}
}
