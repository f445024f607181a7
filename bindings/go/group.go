package wkim

// #include "native.h"
import "C"

import (
	"context"
	"unsafe"
)

// Role is a member's rank in a group.
type Role int32

// The roles, lowest first.
const (
	RoleMember Role = C.WKIM_ROLE_MEMBER
	RoleAdmin  Role = C.WKIM_ROLE_ADMIN
	RoleOwner  Role = C.WKIM_ROLE_OWNER
)

// GroupWho says which members may do something.
type GroupWho int32

// The owner counts as an admin.
const (
	GroupAll    GroupWho = C.WKIM_GROUP_ALL
	GroupAdmins GroupWho = C.WKIM_GROUP_ADMINS
)

// GroupSettings are the rules of a group.
type GroupSettings struct {
	_                 struct{} // fields may be added
	WhoAdds, WhoSends GroupWho
	MaxMembers        uint32 // only the back-end may set it
}

// GroupInfo describes a group. Node.Members lists all its members.
type GroupInfo struct {
	_           struct{} // fields may be added
	Owner       string   // "": the group belongs to the back-end
	Admins      []string
	Muted       map[string]int64 // by uid: a Unix time in seconds, or MuteAlways
	MemberCount uint64
	Settings    GroupSettings
	URL         string // "": the group has no link
}

// Groups manages groups, each named by the ID of its Channel. Error.Refusal says why a call was
// refused.
type Groups struct {
	node *Node
	uid  string
}

// Groups acts as uid.
func (n *Node) Groups(uid string) Groups { return Groups{n, actor(uid)} }

// BackendGroups acts as the back-end, which may do everything.
func (n *Node) BackendGroups() Groups { return Groups{node: n} }

// groupChange is a request whose texts are still in Go's memory.
type groupChange struct {
	id, name, requestID, member, code, url string
	uids                                   []string
	numbers                                C.wkim_group_request
}

func (g Groups) begin(action C.int32_t, c groupChange) starter {
	return request(func(a *arguments) C.int {
		r := c.numbers
		r.size, r.action, r.login_uid, r.channel_id = C.sizeof_wkim_group_request, action, a.text(g.uid), a.text(c.id)
		r.name, r.request_id, r.member = a.text(c.name), a.text(c.requestID), a.text(c.member)
		r.uids, r.n_uids, r.code = a.texts(c.uids), C.size_t(len(c.uids)), a.text(c.code)
		r.url = a.text(c.url)
		return C.wkim_group_change(g.node.c, &r, a.queue, a.tag)
	})
}

func (g Groups) change(ctx context.Context, action C.int32_t, c groupChange) error {
	_, err := call(ctx, g.node, g.begin(action, c), nothing)
	return err
}

func skippedOf(r *C.wkim_reply) (uids []string) {
	result := C.wkim_reply_group_result(r)
	for _, uid := range unsafe.Slice(result.skipped, result.n_skipped) {
		uids = append(uids, text(uid))
	}
	return uids
}

// Create makes a group that the user owns. A repeat with the same requestID, which may be empty,
// returns the same group.
func (g Groups) Create(ctx context.Context, name, requestID string, uids []string) (id string, skipped []string, err error) {
	begin := g.begin(C.WKIM_GROUP_CREATE, groupChange{name: name, requestID: requestID, uids: uids})
	id, err = call(ctx, g.node, begin, func(r *C.wkim_reply) string {
		skipped = skippedOf(r)
		return text(C.wkim_reply_group_result(r).channel_id)
	})
	return id, skipped, err
}

// Add skips those who are banned, or to whom the user may not write.
func (g Groups) Add(ctx context.Context, id string, uids ...string) (skipped []string, err error) {
	return call(ctx, g.node, g.begin(C.WKIM_GROUP_ADD, groupChange{id: id, uids: uids}), skippedOf)
}

// Remove takes members of a lower role out of the group.
func (g Groups) Remove(ctx context.Context, id string, uids ...string) error {
	return g.change(ctx, C.WKIM_GROUP_REMOVE, groupChange{id: id, uids: uids})
}

// Ban is Remove, and also puts them on the deny list.
func (g Groups) Ban(ctx context.Context, id string, uids ...string) error {
	return g.change(ctx, C.WKIM_GROUP_REMOVE, groupChange{id: id, uids: uids, numbers: C.wkim_group_request{ban: 1}})
}

// Leave takes the user out of the group. An owner hands it over.
func (g Groups) Leave(ctx context.Context, id string) error {
	return g.change(ctx, C.WKIM_GROUP_LEAVE, groupChange{id: id})
}

// StayOut is Leave, after which no user can add the user again. With false, it undoes that.
func (g Groups) StayOut(ctx context.Context, id string, on bool) error {
	c := groupChange{id: id}
	if on {
		c.numbers.ban = 1
	}
	return g.change(ctx, C.WKIM_GROUP_STAY_OUT, c)
}

// Unban takes users off the deny list.
func (g Groups) Unban(ctx context.Context, id string, uids ...string) error {
	return g.change(ctx, C.WKIM_GROUP_UNBAN, groupChange{id: id, uids: uids})
}

// SetRole changes a member's role. A new owner makes the previous one an admin.
func (g Groups) SetRole(ctx context.Context, id, member string, role Role) error {
	return g.change(ctx, C.WKIM_GROUP_ROLE,
		groupChange{id: id, member: member, numbers: C.wkim_group_request{role: C.int32_t(role)}})
}

// Mute stops a member's messages until a Unix time in seconds, or with MuteAlways. 0 unmutes.
func (g Groups) Mute(ctx context.Context, id, member string, until int64) error {
	return g.change(ctx, C.WKIM_GROUP_MUTE,
		groupChange{id: id, member: member, numbers: C.wkim_group_request{mute_until: C.int64_t(until)}})
}

// Configure changes the settings that are not zero.
func (g Groups) Configure(ctx context.Context, id string, s GroupSettings) error {
	return g.change(ctx, C.WKIM_GROUP_SETTINGS, groupChange{id: id, numbers: C.wkim_group_request{
		who_adds: C.int32_t(s.WhoAdds), who_sends: C.int32_t(s.WhoSends), max_members: C.uint32_t(s.MaxMembers)}})
}

// SetURL sets the link to what the group is about, which only the back-end may. "" removes it.
func (g Groups) SetURL(ctx context.Context, id, url string) error {
	c := groupChange{id: id, url: url}
	if url == "" {
		c.numbers.remove_url = 1
	}
	return g.change(ctx, C.WKIM_GROUP_SETTINGS, c)
}

// Disband ends the group.
func (g Groups) Disband(ctx context.Context, id string) error {
	return g.change(ctx, C.WKIM_GROUP_DISBAND, groupChange{id: id})
}

// Info returns the roles, mutes and settings. A MaxMembers of 0 means no limit.
func (g Groups) Info(ctx context.Context, id string) (GroupInfo, error) {
	return call(ctx, g.node, request(func(a *arguments) C.int {
		return C.wkim_group_get(g.node.c, a.text(g.uid), a.text(id), a.queue, a.tag)
	}), func(r *C.wkim_reply) GroupInfo {
		c := C.wkim_reply_group(r)
		info := GroupInfo{Owner: text(c.owner), Muted: map[string]int64{}, MemberCount: uint64(c.member_count), URL: text(c.url),
			Settings: GroupSettings{WhoAdds: GroupWho(c.who_adds), WhoSends: GroupWho(c.who_sends), MaxMembers: uint32(c.max_members)}}
		for i := C.size_t(0); i < C.wkim_reply_count(r); i++ {
			m := C.wkim_reply_group_member(r, i)
			if Role(m.role) == RoleAdmin {
				info.Admins = append(info.Admins, text(m.uid))
			}
			if m.mute_until != 0 {
				info.Muted[text(m.uid)] = int64(m.mute_until)
			}
		}
		return info
	})
}
