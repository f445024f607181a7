package wkim

// #include "native.h"
import "C"

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"time"
	"unsafe"
)

// Client is the connection that a Login or a Draft comes from.
type Client struct {
	Node     *Node // for calls from a handler, which may run before Start has returned
	UID      string
	DeviceID string
	Device   uint8  // 0: app, 1: web, 2: pc
	Remote   string // "ip:port"; may be empty
	ConnID   int64
}

// Login is a client that asks to be let in.
type Login struct {
	Client
	Token string
}

// Draft is a client's message that is neither stored nor delivered yet.
type Draft struct {
	Client
	To          Channel
	ClientMsgNo string
	Topic       string
	Flags       uint8
	Payload     []byte // the one member that a handler can change
}

// Text is what a person typed; "" for pictures, commands and everything else.
func (d *Draft) Text() string { return textOf(d.Payload) }

// Each offer has a goroutine, so this limit of the library bounds their number, too.
const admitBytes = 16 << 20

// admit asks the library for the offers that o has handlers for.
func (n *Node) admit(o Options) (err error) {
	if o.AdmitTimeout < 0 || o.AdmitTimeout > math.MaxUint32*time.Millisecond {
		return invalid("Options.AdmitTimeout is %v: it must be from 0 to 49 days", o.AdmitTimeout)
	}
	if o.AdmitTimeout == 0 {
		o.AdmitTimeout = 3 * time.Second
	}
	options := C.wkim_admit_options{size: C.sizeof_wkim_admit_options, max_bytes: admitBytes,
		timeout_ms: C.uint32_t((o.AdmitTimeout + time.Millisecond - 1) / time.Millisecond)}
	options.own_calls = C.WKIM_OWN_CALLS_WAIT // goroutines share threads
	if o.OnLogin != nil {
		options.kinds |= C.WKIM_ADMIT_LOGIN
	}
	if o.OnSend != nil {
		options.kinds |= C.WKIM_ADMIT_SEND
	}
	if o.AdmitOnFailure {
		options.fallback = C.WKIM_FALLBACK_ACCEPT
	}
	if options.kinds == 0 {
		return nil
	}
	if n.offers, err = newQueue(); err != nil {
		return err
	}
	n.answers.Add(1)
	go func() {
		defer n.answers.Done()
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		for offers := n.offers.next(); offers != nil; offers = n.offers.next() {
			for i := range offers {
				go n.decide(ctx, &o, offers[i].reply)
			}
		}
	}()
	return failure(C.native_admit(n.c, n.offers.c, options))
}

// decide runs a handler and answers its offer, which the library allows after the node's end, too.
func (n *Node) decide(ctx context.Context, o *Options, r *C.wkim_reply) {
	limited, cancel := context.WithTimeout(ctx, o.AdmitTimeout)
	defer cancel()
	offer := C.wkim_reply_offer(r)
	client := Client{n, text(offer.uid), text(offer.device_id), uint8(offer.device_flag), text(offer.remote),
		int64(offer.conn_id)}
	handler, verdict := "OnSend", errors.New("it ended its goroutine")
	var draft Draft
	defer func() {
		cause := recover()
		if cause != nil {
			verdict = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
		if err := answer(r, verdict, draft.Payload); err != nil && (ctx.Err() == nil || cause != nil) {
			n.log.Printf("wkim: error: %s failed for uid %q: %v", handler, client.UID, err)
		}
	}()
	if offer.kind == C.WKIM_ADMIT_LOGIN {
		handler = "OnLogin"
		verdict = o.OnLogin(limited, &Login{client, text(offer.token)})
		return
	}
	draft = Draft{client, Channel{text(offer.channel_id), ChannelType(offer.channel_type)},
		text(offer.client_msg_no), text(offer.topic), uint8(offer.flags), copyOf(offer.payload)}
	verdict = o.OnSend(context.WithValue(limited, editedKey{}, int64(offer.edited_message_id)), &draft)
}

// answer gives the offer back to the library with what its handler returned.
func answer(r *C.wkim_reply, verdict error, payload []byte) error {
	var reason Reason
	sent := C.wkim_reply_offer(r).payload
	switch {
	case errors.As(verdict, &reason):
		return failure(C.native_admit_refuse(r, C.int(reason)))
	case verdict != nil:
		C.wkim_reply_free(r)
		return verdict
	case bytes.Equal(payload, unsafe.Slice((*byte)(sent.p), sent.n)):
		return failure(C.native_admit_accept(r))
	}
	return failure(C.native_admit_replace(r, first(payload), C.size_t(len(payload))))
}
