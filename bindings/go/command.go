package wkim

// #include "native.h"
import "C"

import (
	"context"
)

// SendCommand sends a command to a list of users; an empty from is the system account. To send a
// command to a channel, use Send with FlagSyncOnce.
func (n *Node) SendCommand(ctx context.Context, from string, payload []byte, to ...string) (Sent, error) {
	p := newPending()
	p.results = p.one[:]
	err := n.begin(ctx, p, request(func(a *arguments) C.int {
		send := C.wkim_send{size: C.sizeof_wkim_send, from_uid: a.text(from), payload: a.bytes(payload),
			subscribers: a.texts(to), n_subscribers: C.size_t(len(to)), flags: FlagSyncOnce}
		return C.wkim_message_send(n.c, &send, a.queue, a.tag)
	}))
	if err != nil {
		return Sent{}, err
	}
	return (&Sending{node: n, p: p}).Wait(ctx)
}

// SyncCommands returns uid's unacknowledged commands, oldest first per channel. limit 0 means 200.
func (n *Node) SyncCommands(ctx context.Context, uid string, limit int) ([]*Message, error) {
	commands, _, err := paged(ctx, n, limit, request(func(a *arguments) C.int {
		return C.wkim_command_sync(n.c, a.text(uid), C.uint32_t(limit), a.queue, a.tag)
	}), messageAt)
	return commands, err
}

// AckCommands acknowledges the result of SyncCommands whose last message has this Seq.
func (n *Node) AckCommands(ctx context.Context, uid string, lastSeq uint64) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_command_ack(n.c, a.text(uid), C.uint64_t(lastSeq), a.queue, a.tag)
	})
}

// BindCommands makes uid receive a channel's stored commands even if uid is not a member.
func (n *Node) BindCommands(ctx context.Context, uid string, c Channel) error {
	return n.bindCommands(ctx, uid, c, true)
}

// UnbindCommands undoes BindCommands.
func (n *Node) UnbindCommands(ctx context.Context, uid string, c Channel) error {
	return n.bindCommands(ctx, uid, c, false)
}

func (n *Node) bindCommands(ctx context.Context, uid string, c Channel, bind bool) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_command_bind(n.c, a.text(uid), a.text(c.ID), c.kind(), flag(bind), a.queue, a.tag)
	})
}
