package wkim

// #include "native.h"
import "C"

import (
	"context"
	"encoding/json"
	"errors"
)

const pushEvent = "msg.push"

// PushDevice is a registration for push notifications. It has exactly one of Token, FID and Endpoint.
type PushDevice struct {
	UID          string `json:"uid"`
	DeviceID     string `json:"device_id"`
	DeviceFlag   uint8  `json:"device_flag"`
	Provider     string `json:"provider"` // "apns", "fcm", "web", or a name of your own
	Token        string `json:"token"`
	FID          string `json:"fid"`
	Sandbox      bool   `json:"sandbox"`
	Endpoint     string `json:"endpoint"`
	P256dh       string `json:"p256dh"`
	Auth         string `json:"auth"`
	RegisteredMs uint64 `json:"registered_ms"` // set by the node
}

// PushTarget is a device to notify.
type PushTarget struct {
	PushDevice
	Mentioned bool    `json:"mentioned"`
	Badge     *uint64 `json:"badge"` // the user's unread total, with push.badge
}

// PushHandler gets a message and up to 500 devices. It is called and retried as Hooks are.
type PushHandler func(ctx context.Context, m *Message, devices []PushTarget) error

// OnPush sets the handler of msg.push. The node must have been started with the key push.inProcess.
// Events that come before this call are retried.
func (n *Node) OnPush(handler PushHandler) error {
	if n.dispatcher == nil || !n.dispatcher.takesPush {
		return invalid(`OnPush needs "push.inProcess": "true" in Options.Config`)
	}
	n.dispatcher.mu.Lock()
	defer n.dispatcher.mu.Unlock()
	n.dispatcher.onPush = handler
	return nil
}

func (d *dispatcher) handlePush(ctx context.Context, body []byte) error {
	var event struct {
		hookMessage
		Devices []PushTarget
	}
	d.mu.Lock()
	handler := d.onPush
	d.mu.Unlock()
	if handler == nil {
		return errors.New("OnPush has not been called yet")
	}
	if err := json.Unmarshal(body, &event); err != nil {
		return err
	}
	return handler(ctx, event.message(), event.Devices)
}

// RegisterPush adds a registration, or replaces that of the same device or token.
func (n *Node) RegisterPush(ctx context.Context, d PushDevice) error {
	return n.exec(ctx, func(a *arguments) C.int {
		device := C.wkim_push_device{size: C.sizeof_wkim_push_device, uid: a.text(d.UID), device_id: a.text(d.DeviceID),
			device_flag: C.uint8_t(d.DeviceFlag), provider: a.text(d.Provider), token: a.text(d.Token), fid: a.text(d.FID),
			sandbox: C.uint8_t(flag(d.Sandbox)), endpoint: a.text(d.Endpoint), p256dh: a.text(d.P256dh), auth: a.text(d.Auth)}
		return C.wkim_push_register(n.c, &device, a.queue, a.tag)
	})
}

// UnregisterPush removes the registration of d.UID and d.DeviceID. With d.RegisteredMs, a later one stays.
func (n *Node) UnregisterPush(ctx context.Context, d PushDevice) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_push_unregister(n.c, a.text(d.UID), a.text(d.DeviceID), C.uint64_t(d.RegisteredMs), a.queue, a.tag)
	})
}

// PushDevices returns uid's registrations, oldest first.
func (n *Node) PushDevices(ctx context.Context, uid string) ([]PushDevice, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_push_devices(n.c, a.text(uid), a.queue, a.tag)
	}), each(func(r *C.wkim_reply, i C.size_t) PushDevice {
		d := C.wkim_reply_push_device(r, i)
		return PushDevice{UID: text(d.uid), DeviceID: text(d.device_id), DeviceFlag: uint8(d.device_flag),
			Provider: text(d.provider), Token: text(d.token), FID: text(d.fid), Sandbox: d.sandbox != 0,
			Endpoint: text(d.endpoint), P256dh: text(d.p256dh), Auth: text(d.auth), RegisteredMs: uint64(d.registered_ms)}
	}))
}
