package wkim

// #include "native.h"
import "C"

import (
	"context"
)

// Device flags of the protocol.
const (
	DeviceApp = C.WKIM_DEVICE_APP
	DeviceWeb = C.WKIM_DEVICE_WEB
	DevicePC  = C.WKIM_DEVICE_PC
)

// Device is one kind of device of a user.
type Device struct {
	UID  string
	Flag uint8
}

func readDevice(r *C.wkim_reply, i C.size_t) Device {
	d := C.wkim_reply_device(r, i)
	return Device{UID: text(d.uid), Flag: uint8(d.device_flag)}
}

// Online returns a Device for each connection that these users have anywhere in the cluster.
func (n *Node) Online(ctx context.Context, uids ...string) ([]Device, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_user_online(n.c, a.texts(uids), C.size_t(len(uids)), a.queue, a.tag)
	}), each(readDevice))
}

// Devices returns uid's devices that were ever given a token.
func (n *Node) Devices(ctx context.Context, uid string) ([]Device, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_user_devices(n.c, a.text(uid), a.queue, a.tag)
	}), each(readDevice))
}

// SetMasterToken is SetToken for a device that allows one login at a time. It disconnects the
// current connections of that device.
func (n *Node) SetMasterToken(ctx context.Context, uid, token string, device uint8) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_user_token_set(n.c, a.text(uid), a.text(token), C.uint8_t(device), C.WKIM_DEVICE_MASTER,
			a.queue, a.tag)
	})
}

// QuitDevice revokes a device's token and disconnects it. A device without a token is left alone.
func (n *Node) QuitDevice(ctx context.Context, uid string, device uint8) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_user_device_quit(n.c, a.text(uid), C.int(device), a.queue, a.tag)
	})
}

// KickDevice is Kick for one device, whether or not it has a token.
func (n *Node) KickDevice(ctx context.Context, uid string, device uint8) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_user_kick(n.c, a.text(uid), C.int(device), a.queue, a.tag)
	})
}

// Connection is a client connection.
type Connection struct {
	ID           int64  `json:"id"`
	NodeID       NodeID `json:"node_id"`
	UID          string `json:"uid"`
	DeviceID     string `json:"device_id"`
	IP           string `json:"ip"`
	Port         int    `json:"port"`
	Version      int    `json:"version"` // of the protocol
	UptimeMs     int64  `json:"uptime_ms"`
	IdleMs       int64  `json:"idle_ms"`
	InMessages   uint64 `json:"in_msgs"`
	OutMessages  uint64 `json:"out_msgs"`
	PendingBytes uint64 `json:"pending_bytes"`
}

// ConnectionQuery filters Connections.
type ConnectionQuery struct {
	NodeID        NodeID // 0 means this node
	UIDContains   string
	Offset, Limit uint32 // Limit 0 means all
}

// Connections returns the client connections of one node, ordered by ID.
func (n *Node) Connections(ctx context.Context, q ConnectionQuery) ([]Connection, error) {
	return decoded[[]Connection](call(ctx, n, request(func(a *arguments) C.int {
		page := C.wkim_conn_page{size: C.sizeof_wkim_conn_page, node_id: C.uint64_t(q.NodeID),
			uid: a.text(q.UIDContains), offset: C.uint32_t(q.Offset), limit: C.uint32_t(q.Limit)}
		return C.wkim_node_connections_page(n.c, &page, a.queue, a.tag)
	}), func(r *C.wkim_reply) []byte { return []byte("[" + text(C.wkim_reply_connections(r).json) + "]") }))
}

// KickConnection closes a connection and tells the client that it was kicked. It uses c.UID, c.ID
// and, if set, c.NodeID.
func (n *Node) KickConnection(ctx context.Context, c Connection) error {
	return n.disconnect(ctx, c, false)
}

// DropConnection closes a connection without notice, so that the client reconnects.
func (n *Node) DropConnection(ctx context.Context, c Connection) error {
	return n.disconnect(ctx, c, true)
}

func (n *Node) disconnect(ctx context.Context, c Connection, silent bool) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_node_conn_kick(n.c, C.uint64_t(c.NodeID), a.text(c.UID), C.int64_t(c.ID), flag(silent),
			a.queue, a.tag)
	})
}

// SetExpiringToken is SetToken, or with master SetMasterToken, for a token that is refused after
// that many seconds. With 0 it never expires.
func (n *Node) SetExpiringToken(ctx context.Context, uid, token string, device uint8, master bool, seconds uint32) error {
	level := C.uint8_t(C.WKIM_DEVICE_SLAVE)
	if master {
		level = C.WKIM_DEVICE_MASTER
	}
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_user_token_set_expiring(n.c, a.text(uid), a.text(token), C.uint8_t(device), level,
			C.uint32_t(seconds), a.queue, a.tag)
	})
}
