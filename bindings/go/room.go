package wkim

// #include "native.h"
import "C"

import (
	"context"
	"time"
)

// LiveRoomInfo describes a live room.
type LiveRoomInfo struct {
	_        struct{} // fields may be added
	Open     bool
	SlowMode int    // seconds
	Viewers  uint64 // connections
}

// LiveRoomState is what a viewer's page shows.
type LiveRoomState struct {
	_                   struct{} // fields may be added
	Name, Avatar, Extra string   // Extra is the notice
	SlowMode            int      // seconds
	WhoSends            GroupWho
	Role                Role // of the user, as the next two; 0 for the back-end
	MuteUntil           int64
	SlowModeLeft        time.Duration
}

// LiveRooms acts in channels of type 9 that anybody may watch.
type LiveRooms struct {
	node *Node
	uid  string
}

// LiveRooms acts as uid.
func (n *Node) LiveRooms(uid string) LiveRooms { return LiveRooms{n, actor(uid)} }

// BackendLiveRooms acts as the back-end.
func (n *Node) BackendLiveRooms() LiveRooms { return LiveRooms{node: n} }

// SetRoomOpen opens or closes a live room, and creates its channel if necessary.
// A deleted room that is opened starts empty.
func (n *Node) SetRoomOpen(ctx context.Context, id string, open bool) error {
	return n.setRoom(ctx, id, flag(open), -1)
}

// SetRoomSlowMode sets the pause between two messages of a user, up to 3600 seconds.
func (n *Node) SetRoomSlowMode(ctx context.Context, id string, seconds uint16) error {
	return n.setRoom(ctx, id, -1, C.int(seconds))
}

func (n *Node) setRoom(ctx context.Context, id string, open, slowMode C.int) error {
	_, err := call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_room_set(n.c, a.text(id), open, slowMode, a.queue, a.tag)
	}), nothing)
	return err
}

// Info returns the settings and counts the viewers.
func (l LiveRooms) Info(ctx context.Context, id string) (LiveRoomInfo, error) {
	return call(ctx, l.node, request(func(a *arguments) C.int {
		return C.wkim_room_get(l.node.c, a.text(l.uid), a.text(id), a.queue, a.tag)
	}), func(r *C.wkim_reply) LiveRoomInfo {
		c := C.wkim_reply_room(r)
		return LiveRoomInfo{Open: c.open != 0, SlowMode: int(c.slow_mode), Viewers: uint64(c.viewers)}
	})
}

// Join makes the current connections of the user's device watch the room, and fails if there is
// none. An empty deviceID means all devices of that kind.
func (l LiveRooms) Join(ctx context.Context, id string, device uint8, deviceID string) error {
	return l.watch(ctx, id, device, deviceID, 1)
}

// Leave undoes Join.
func (l LiveRooms) Leave(ctx context.Context, id string, device uint8, deviceID string) error {
	return l.watch(ctx, id, device, deviceID, 0)
}

func (l LiveRooms) watch(ctx context.Context, id string, device uint8, deviceID string, on C.int) error {
	_, err := call(ctx, l.node, request(func(a *arguments) C.int {
		return C.wkim_room_watch(l.node.c, a.text(l.uid), C.uint8_t(device), a.text(deviceID), a.text(id), on, a.queue, a.tag)
	}), nothing)
	return err
}

// SetRole names or dismisses an admin, which only the back-end may do.
func (l LiveRooms) SetRole(ctx context.Context, id, member string, role Role) error {
	return Groups(l).change(ctx, C.WKIM_GROUP_ROLE, groupChange{id: id, member: member,
		numbers: C.wkim_group_request{channel_type: C.WKIM_CHANNEL_LIVE, role: C.int32_t(role)}})
}

// Mute stops a user's messages until a Unix time in seconds, or with MuteAlways. 0 unmutes.
func (l LiveRooms) Mute(ctx context.Context, id, member string, until int64) error {
	return Groups(l).change(ctx, C.WKIM_GROUP_MUTE, groupChange{id: id, member: member,
		numbers: C.wkim_group_request{channel_type: C.WKIM_CHANNEL_LIVE, mute_until: C.int64_t(until)}})
}

// State returns the profile and settings, with the user's role and mute.
func (l LiveRooms) State(ctx context.Context, id string) (LiveRoomState, error) {
	return call(ctx, l.node, request(func(a *arguments) C.int {
		return C.wkim_room_state_get(l.node.c, a.text(l.uid), a.text(id), a.queue, a.tag)
	}), func(r *C.wkim_reply) LiveRoomState {
		c := C.wkim_reply_room_state(r)
		return LiveRoomState{Name: text(c.name), Avatar: text(c.avatar), Extra: text(c.extra), SlowMode: int(c.slow_mode),
			WhoSends: GroupWho(c.who_sends), Role: Role(c.role), MuteUntil: int64(c.mute_until),
			SlowModeLeft: time.Duration(c.slow_mode_left_ms) * time.Millisecond}
	})
}

// Mutes returns, by uid, until when each muted user is muted. It is for admins.
func (l LiveRooms) Mutes(ctx context.Context, id string) (map[string]int64, error) {
	type page struct {
		muted map[string]int64
		next  string
	}
	all := map[string]int64{}
	for cursor := ""; ; {
		after := cursor
		got, err := call(ctx, l.node, request(func(a *arguments) C.int {
			return C.wkim_group_mutes(l.node.c, a.text(l.uid), a.text(id), C.WKIM_CHANNEL_LIVE, a.text(after), 0, a.queue, a.tag)
		}), func(r *C.wkim_reply) page {
			p := page{map[string]int64{}, text(C.wkim_reply_page(r).cursor)}
			for i := C.size_t(0); i < C.wkim_reply_count(r); i++ {
				m := C.wkim_reply_group_member(r, i)
				p.muted[text(m.uid)] = int64(m.mute_until)
			}
			return p
		})
		if err != nil {
			return nil, err
		}
		for uid, until := range got.muted {
			all[uid] = until
		}
		if cursor = got.next; cursor == "" {
			return all, nil
		}
	}
}

func (l LiveRooms) change(ctx context.Context, action C.int32_t, id string, uids []string, r C.wkim_group_request) error {
	r.channel_type = C.WKIM_CHANNEL_LIVE
	return Groups(l).change(ctx, action, groupChange{id: id, uids: uids, numbers: r})
}

// Ban puts users of a lower role on the deny list, which removes them as viewers.
func (l LiveRooms) Ban(ctx context.Context, id string, uids ...string) error {
	return l.change(ctx, C.WKIM_GROUP_REMOVE, id, uids, C.wkim_group_request{ban: 1})
}

// Unban takes users off the deny list.
func (l LiveRooms) Unban(ctx context.Context, id string, uids ...string) error {
	return l.change(ctx, C.WKIM_GROUP_UNBAN, id, uids, C.wkim_group_request{})
}

// SetSlowMode is Node.SetRoomSlowMode for an admin.
func (l LiveRooms) SetSlowMode(ctx context.Context, id string, seconds uint16) error {
	r := C.wkim_group_request{slow_mode: C.int64_t(seconds)}
	if seconds == 0 {
		r.slow_mode = -1
	}
	return l.change(ctx, C.WKIM_GROUP_SETTINGS, id, nil, r)
}

// SetWhoSends lets everybody send, or only the admins.
func (l LiveRooms) SetWhoSends(ctx context.Context, id string, who GroupWho) error {
	return l.change(ctx, C.WKIM_GROUP_SETTINGS, id, nil, C.wkim_group_request{who_sends: C.int32_t(who)})
}

// Clear deletes the messages up to throughSeq for everybody.
func (l LiveRooms) Clear(ctx context.Context, id string, throughSeq uint64) error {
	return l.change(ctx, C.WKIM_GROUP_CLEAR, id, nil, C.wkim_group_request{through_seq: C.uint64_t(throughSeq)})
}
