package wkim

// #include "native.h"
import "C"

import (
	"context"
	"sync"
)

// Presence is a client that logged in or went.
type Presence struct {
	UID         string
	Device      uint8 // 0: app, 1: web, 2: pc
	Online      bool
	Connections int // of this user, now
}

// Readers may lag by this many events together; then the oldest are dropped, and the log tells.
const eventLimit = 100000

// events are read once and given to all readers.
type events struct {
	queue   *queue
	mu      sync.Mutex
	readers map[*reader]bool
}

type reader struct {
	in   chan any
	gone <-chan struct{}
}

func (e *events) current() []*reader {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := make([]*reader, 0, len(e.readers))
	for r := range e.readers {
		all = append(all, r)
	}
	return all
}

// change adds or removes a reader.  The node makes events only while somebody reads.
func (e *events) change(n *Node, r *reader, add bool) bool {
	if n.enter(context.Background()) != nil {
		return false
	}
	defer n.leave()
	e.mu.Lock()
	defer e.mu.Unlock()
	had := len(e.readers) > 0
	if add {
		n.tasks.Add(1)
		e.readers[r] = true
	} else {
		delete(e.readers, r)
	}
	if has := len(e.readers) > 0; has && !had {
		C.wkim_node_events(n.c, e.queue.c, 1<<C.WKIM_EVENT_MESSAGE|1<<C.WKIM_EVENT_ONLINE, eventLimit)
	} else if !has {
		C.wkim_node_events(n.c, nil, 0, 0)
	}
	return true
}

func (e *events) run(ended <-chan struct{}) {
	for replies := e.queue.next(); replies != nil; replies = e.queue.next() {
		readers := e.current()
		for _, r := range replies {
			event := readEvent(r)
			C.wkim_reply_free(r.reply)
			for _, to := range readers {
				select {
				case to.in <- event:
				case <-to.gone:
				case <-ended:
				}
			}
		}
	}
}

func readEvent(r C.native_reply) any {
	if r.kind == C.WKIM_EVENT_MESSAGE {
		return readMessage(C.wkim_reply_message(r.reply, 0))
	}
	p := C.wkim_reply_presence(r.reply)
	return &Presence{text(p.uid), uint8(p.device_flag), p.online != 0, int(p.user_count)}
}

// Events gives every *Message that is stored and every *Presence from now on, and perhaps some from
// before that other readers have not taken yet.  The channel is closed when ctx or the node ends.
//
// The slowest reader sets the pace of all: who stops reading ends ctx.
func (n *Node) Events(ctx context.Context) <-chan any {
	return read(ctx, n, func(event any) (any, bool) { return event, true })
}

// Messages are those of Events that others write to this uid or channel; to "": all messages.
// In a channel the system account, as which Reply speaks there, is not one of the others.
func (n *Node) Messages(ctx context.Context, to string) <-chan *Message {
	return read(ctx, n, func(event any) (*Message, bool) {
		m, ok := event.(*Message)
		return m, ok && (to == "" || m.asks(to))
	})
}

func (m *Message) asks(to string) bool {
	if m.To.ID != to || m.From == to || m.To.Type == 0 { // a reply takes 0 for PersonType
		return false
	}
	return m.To.Type == PersonType || m.From != C.WKIM_SYSTEM_UID
}

func read[T any](ctx context.Context, n *Node, keep func(any) (T, bool)) <-chan T {
	out := make(chan T)
	gone := make(chan struct{})
	r := &reader{make(chan any), gone}
	if !n.events.change(n, r, true) {
		close(out)
		return out
	}
	go func() {
		defer n.tasks.Done()
		defer close(out)
		defer n.events.change(n, r, false)
		defer close(gone)
		for {
			select {
			case event := <-r.in:
				if found, ok := keep(event); ok {
					select {
					case out <- found:
					case <-ctx.Done():
						return
					case <-n.ended:
						return
					}
				}
			case <-ctx.Done():
				return
			case <-n.ended:
				return
			}
		}
	}()
	return out
}
