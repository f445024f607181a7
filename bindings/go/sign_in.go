package wkim

// #include "native.h"
import "C"

import (
	"context"
	"time"
)

// DeviceToken is a token that belongs to one device. Without a DeviceID, the flag's devices share it.
type DeviceToken struct {
	_                    struct{} // fields may be added
	UID, DeviceID, Token string
	Flag                 uint8
	Master               bool   // It ends the connections of the flag's other devices.
	ExpireSeconds        uint32 // 0 means never
}

func (t *DeviceToken) native(a *arguments) *C.wkim_device_token {
	return &C.wkim_device_token{size: C.sizeof_wkim_device_token, uid: a.text(t.UID), device_id: a.text(t.DeviceID),
		token: a.text(t.Token), expire_s: C.uint32_t(t.ExpireSeconds), device_flag: C.uint8_t(t.Flag),
		device_level: C.uint8_t(flag(t.Master))}
}

// SetDeviceToken registers a token, which lifts a sign-out of that device. Other devices keep theirs.
func (n *Node) SetDeviceToken(ctx context.Context, t DeviceToken) error {
	return n.exec(ctx, func(a *arguments) C.int { return C.wkim_device_token_set(n.c, t.native(a), a.queue, a.tag) })
}

// CheckDeviceToken checks a stored token or JWT as the client API does. It returns the id of the
// device, which is empty if neither the token nor t names one.
func (n *Node) CheckDeviceToken(ctx context.Context, t DeviceToken) (string, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_device_token_check(n.c, t.native(a), a.queue, a.tag)
	}), func(r *C.wkim_reply) string {
		if d := C.wkim_reply_device(r, 0); d != nil {
			return text(d.device_id)
		}
		return ""
	})
}

// SignIn is a device that has a token of its own or a connection.
type SignIn struct {
	_           struct{} // fields may be added
	DeviceID    string
	Flag        uint8
	Connections int
	Time        time.Time // It is zero if unknown. While the device is offline, it may lag by a day.
	OwnToken    bool      // Otherwise the device is listed only while it is connected.
}

// SignIns lists a user's devices, the latest sign-in first.
func (n *Node) SignIns(ctx context.Context, uid string) ([]SignIn, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_device_list(n.c, a.text(uid), a.queue, a.tag)
	}), each(func(r *C.wkim_reply, i C.size_t) SignIn {
		d := C.wkim_reply_device(r, i)
		s := SignIn{DeviceID: text(d.device_id), Flag: uint8(d.device_flag), Connections: int(d.connections), OwnToken: d.own_token != 0}
		if d.signed_in_ms != 0 {
			s.Time = time.UnixMilli(int64(d.signed_in_ms))
		}
		return s
	}))
}

// UserSession is a connection of a user, on any node.
type UserSession struct {
	_             struct{} // fields may be added
	UID, DeviceID string
	Flag          uint8
	ID            uint64
	NodeID        NodeID
}

// Sessions is Online with the device and the id of each connection.
func (n *Node) Sessions(ctx context.Context, uids ...string) ([]UserSession, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_user_online(n.c, a.texts(uids), C.size_t(len(uids)), a.queue, a.tag)
	}), each(func(r *C.wkim_reply, i C.size_t) UserSession {
		d := C.wkim_reply_device(r, i)
		return UserSession{UID: text(d.uid), DeviceID: text(d.device_id), Flag: uint8(d.device_flag), ID: uint64(d.session_id),
			NodeID: NodeID(d.node_id)}
	}))
}

// SignOut names one device, or one connection by its SessionID.
type SignOut struct {
	_              struct{} // fields may be added
	UID, DeviceID  string
	SessionID      uint64
	NodeID         NodeID // of that connection; 0 means any
	Flag           *uint8 // nil means any
	Reason         string // This and ReasonCode go into the DISCONNECT.
	ReasonCode     uint8
	UntilNextToken bool // A shared token that is registered later admits the device again.
}

// SignOut ends a device's token, JWTs, push registrations and connections, or else one connection.
// QuitDevice and Kick sign out more than one device.
func (n *Node) SignOut(ctx context.Context, s SignOut) error {
	if s.DeviceID == "" && s.SessionID == 0 {
		return invalid("a sign-out needs a DeviceID or a SessionID")
	}
	return n.exec(ctx, func(a *arguments) C.int {
		which := C.wkim_sign_out{size: C.sizeof_wkim_sign_out, uid: a.text(s.UID), device_id: a.text(s.DeviceID),
			session_id: C.uint64_t(s.SessionID), node_id: C.uint64_t(s.NodeID), reason: a.text(s.Reason), device_flag: -1,
			reason_code: C.uint8_t(s.ReasonCode), until_next_token: C.uint8_t(flag(s.UntilNextToken))}
		if s.Flag != nil {
			which.device_flag = C.int32_t(*s.Flag)
		}
		return C.wkim_device_sign_out(n.c, &which, a.queue, a.tag)
	})
}
