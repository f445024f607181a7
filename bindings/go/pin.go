package wkim

// #include "native.h"
import "C"

import "context"

// Pin pins or unpins a message as the back-end, which names a direct chat "a@b".
// ErrConflict: the channel has 20 pins.
func (n *Node) Pin(ctx context.Context, c Channel, id int64, on bool) error {
	return n.pin(ctx, "", c, id, on)
}

// Pin is Node.Pin as this user, who must be allowed to react to the message and, outside a direct
// chat, be an admin or the owner.
func (u Updates) Pin(ctx context.Context, id int64, on bool) error {
	return u.node.pin(ctx, actor(u.uid), u.channel, id, on)
}

func (n *Node) pin(ctx context.Context, uid string, c Channel, id int64, on bool) error {
	return n.exec(ctx, func(a *arguments) C.int {
		p := C.wkim_pin{size: C.sizeof_wkim_pin, login_uid: a.text(uid), channel_id: a.text(c.ID),
			channel_type: c.kind(), message_id: C.int64_t(id), on: C.uint8_t(flag(on))}
		return C.wkim_message_pin(n.c, &p, a.queue, a.tag)
	})
}

// PinsCatchUpPage is a CatchUpPage that also says whether to read the pinned messages again.
type PinsCatchUpPage struct {
	CatchUpPage
	PinsChanged bool
}

// CatchUpWithPins is CatchUp with the changes of pins.
func (u Updates) CatchUpWithPins(ctx context.Context, cursor string) (PinsCatchUpPage, error) {
	return u.catchUpWithPins(ctx, cursor, 0)
}

// CatchUpWithPins is Updates.CatchUpWithPins.
func (v Viewer) CatchUpWithPins(ctx context.Context, c Channel, cursor string) (PinsCatchUpPage, error) {
	return v.node.Updates(c, v.uid).catchUpWithPins(ctx, cursor, 1)
}

func (u Updates) catchUpWithPins(ctx context.Context, cursor string, enforce C.uint64_t) (PinsCatchUpPage, error) {
	return call(ctx, u.node, request(u.catchUpQuery(cursor, C.WKIM_INCLUDE_PINS, enforce)),
		func(r *C.wkim_reply) PinsCatchUpPage {
			return PinsCatchUpPage{readCatchUpPage(r), C.wkim_reply_updates(r).pins_changed != 0}
		})
}
