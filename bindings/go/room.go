package wkim

// #include "native.h"
import "C"

import "context"

// LiveRoomInfo describes a live room.
type LiveRoomInfo struct {
	_        struct{} // fields may be added
	Open     bool
	SlowMode int    // seconds
	Viewers  uint64 // connections
}

// LiveRooms acts in channels of type 9 that anybody may watch. It needs feature level 5.
type LiveRooms struct {
	node *Node
	uid  string
}

// LiveRooms acts as uid.
func (n *Node) LiveRooms(uid string) LiveRooms { return LiveRooms{n, actor(uid)} }

// BackendLiveRooms acts as the back-end.
func (n *Node) BackendLiveRooms() LiveRooms { return LiveRooms{node: n} }

// SetRoomOpen opens or closes a live room, and creates its channel if necessary.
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
