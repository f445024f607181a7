package wkim

// #include "native.h"
import "C"

import "context"

// GroupHistory says which messages the members of a group see.
type GroupHistory int32

// Members see all messages, or those since they joined.
const (
	GroupHistoryAll    GroupHistory = C.WKIM_GROUP_HISTORY_ALL
	GroupHistoryJoined GroupHistory = C.WKIM_GROUP_HISTORY_JOINED
)

// InviteOptions are the terms of an invitation. The zero value admits everybody, without an end.
type InviteOptions struct {
	_         struct{} // fields may be added
	ExpiresAt int64    // Unix time in seconds; 0: never
	Approval  bool     // the code shows the group and its owner, but admits nobody
}

// GroupJoining is what newcomers see, and the group's invitation.
type GroupJoining struct {
	_       struct{} // fields may be added
	History GroupHistory
	Code    string // "": there is no invitation, or the user may not add people
	Options InviteOptions
}

// GroupPreview is what an invitation shows of its group.
type GroupPreview struct {
	_                   struct{} // fields may be added
	Name, Avatar, Extra string
	MemberCount         uint64
	History             GroupHistory
	Approval            bool
	Owner               string // "" without Approval
}

// Invite returns a new invitation code, and ends the old one.
func (g Groups) Invite(ctx context.Context, id string, o InviteOptions) (code string, err error) {
	c := groupChange{id: id, numbers: C.wkim_group_request{expires_at: C.int64_t(o.ExpiresAt)}}
	if o.Approval {
		c.numbers.approval = 1
	}
	return call(ctx, g.node, g.begin(C.WKIM_GROUP_INVITE, c), func(r *C.wkim_reply) string {
		return text(C.wkim_reply_group_result(r).code)
	})
}

// EndInvite ends the invitation, if there is one.
func (g Groups) EndInvite(ctx context.Context, id string) error {
	return g.change(ctx, C.WKIM_GROUP_END_INVITE, groupChange{id: id})
}

// Preview shows the group to a user who has its code. A wrong or ended code is refused as
// "channel_not_accessible".
func (g Groups) Preview(ctx context.Context, id, code string) (GroupPreview, error) {
	return call(ctx, g.node, request(func(a *arguments) C.int {
		return C.wkim_group_preview(g.node.c, a.text(g.uid), a.text(id), a.text(code), a.queue, a.tag)
	}), func(r *C.wkim_reply) GroupPreview {
		c := C.wkim_reply_group(r)
		return GroupPreview{Name: text(c.name), Avatar: text(c.avatar), Extra: text(c.extra), Owner: text(c.owner),
			MemberCount: uint64(c.member_count), History: GroupHistory(c.history), Approval: c.approval != 0}
	})
}

// Join makes the user a member, and is safe to repeat. An invitation with Approval is refused as
// "approval_required".
func (g Groups) Join(ctx context.Context, id, code string) error {
	return g.change(ctx, C.WKIM_GROUP_JOIN, groupChange{id: id, code: code})
}

// SetHistory lets the owner choose whether members see the messages from before they joined.
func (g Groups) SetHistory(ctx context.Context, id string, h GroupHistory) error {
	return g.change(ctx, C.WKIM_GROUP_SETTINGS, groupChange{id: id, numbers: C.wkim_group_request{history: C.int32_t(h)}})
}

// Joining returns the group's history setting and its invitation.
func (g Groups) Joining(ctx context.Context, id string) (GroupJoining, error) {
	return call(ctx, g.node, request(func(a *arguments) C.int {
		return C.wkim_group_joining(g.node.c, a.text(g.uid), a.text(id), a.queue, a.tag)
	}), func(r *C.wkim_reply) GroupJoining {
		c := C.wkim_reply_group(r)
		return GroupJoining{History: GroupHistory(c.history), Code: text(c.code),
			Options: InviteOptions{ExpiresAt: int64(c.expires_at), Approval: c.approval != 0}}
	})
}
