package wkim

// #include "native.h"
import "C"

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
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

// After the end of the node a reader is given up when it takes no event for so long.
const patience = 10 * time.Second

// events are read once and given to all readers.
type events struct {
	queue   *queue
	mu      sync.Mutex
	readers map[*reader]bool
	quiet   chan struct{} // closed when the node has stopped: no more come
	done    chan struct{} // closed when the queue is empty, too
	unread  atomic.Int64  // made for readers whose context then ended

	progress progress
}

type reader struct {
	in   chan numbered
	out  any // the program's channel
	gone <-chan struct{}
	rest []any // what it had not taken when the node stopped; its own after events.done

	offered, settled atomic.Int64 // the latest event for `in`, and the latest that pass is finished with
	holds            atomic.Bool  // pass waits for the program to take an event
	received         atomic.Bool  // the program has received one from out itself

	workers atomic.Int32  // calls of Handle
	idle    chan *worker  // on which they ask for an event
	ended   chan struct{} // closed when pass has returned
}

// numbered is an event with its place in the queue, counted from 1.
type numbered struct {
	event  any
	number int64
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
		e.readers[r] = true
		e.progress.hadReader.Store(true)
	} else {
		delete(e.readers, r)
	}
	if has := len(e.readers) > 0; has && !had {
		C.wkim_node_events(n.c, e.queue.c, 1<<C.WKIM_EVENT_MESSAGE|1<<C.WKIM_EVENT_ONLINE|1<<C.WKIM_EVENT_CHANGE, eventLimit)
	} else if !has {
		C.wkim_node_events(n.c, nil, 0, 0)
	}
	return true
}

func (e *events) run() {
	defer close(e.done)
	for e.give(e.queue.next()) || e.give(e.queue.take()) {
	}
}

func (e *events) give(replies []C.native_reply) (some bool) {
	readers := e.current()
	for _, r := range replies {
		event := numbered{readEvent(r), e.progress.passed.Load() + 1}
		C.wkim_reply_free(r.reply)
		taken := false
		for _, to := range readers {
			taken = e.offer(to, event) || taken
		}
		if !taken {
			e.unread.Add(1)
		}
		e.progress.passed.Add(1)
	}
	return len(replies) > 0
}

// offer is false when the reader has gone.
func (e *events) offer(to *reader, event numbered) bool {
	if to.rest == nil {
		to.offered.Store(event.number)
		select {
		case to.in <- event:
			return true
		case <-to.gone:
		case <-e.quiet:
		}
	}
	select {
	case <-to.gone:
		return false
	default:
		to.rest = append(to.rest, event.event)
		return true
	}
}

// end leaves the queue of a stopped node to the readers, and waits for none of them.
func (e *events) end() {
	close(e.quiet)
	e.queue.close()
	<-e.done
}

func readEvent(r C.native_reply) any {
	if r.kind == C.WKIM_EVENT_MESSAGE {
		return readMessage(C.wkim_reply_message(r.reply, 0))
	}
	if r.kind == C.WKIM_EVENT_CHANGE {
		return readChange(C.wkim_reply_change(r.reply))
	}
	p := C.wkim_reply_presence(r.reply)
	return &Presence{text(p.uid), uint8(p.device_flag), p.online != 0, int(p.user_count)}
}

// Events gives every *Message that is stored and every *Presence from now on, and perhaps some from
// before that other readers have not taken yet.  The channel is closed when ctx ends, or when the node
// has ended and all its events are taken.  If then none is taken for 10 seconds, or ctx ends, the log says
// how many were left.
//
// The slowest reader sets the pace of all: who stops reading ends ctx.  Read the channel with Handle, so
// that Close knows when you have answered.
//
// A remote node has no events: it logs an error and closes the channel.
func (n *Node) Events(ctx context.Context) <-chan any {
	return read(ctx, n, func(event any) (any, bool) {
		_, change := event.(*MessageChange)
		return event, !change
	})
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
	r := &reader{in: make(chan numbered), out: (<-chan T)(out), gone: gone, idle: make(chan *worker), ended: make(chan struct{})}
	if n.remote {
		n.log.Print("wkim: error: a remote node has no events: use wkim/client for a bot, ReadFeed or webhooks " +
			"for all messages, or read them in the service's process (docs/features/remote.md)")
	}
	if n.remote || !n.events.change(n, r, true) {
		close(out)
		return out
	}
	go func() {
		rest := pass(ctx, r, &n.events, out, keep)
		close(r.ended)
		if n.events.change(n, r, false) { // ctx has ended, and the node goes on
			n.events.unread.Add(int64(len(rest)))
			close(gone)
			close(out)
			return
		}
		<-n.events.done
		for _, event := range r.rest {
			if found, ok := keep(event); ok {
				rest = append(rest, found)
			}
		}
		r.rest = nil
		lost := passRest(ctx, rest, out)
		close(out)
		if lost > 0 {
			n.log.Printf("wkim: warning: %d events were dropped: the node has ended and their reader did not take them",
				lost)
		}
	}()
	return out
}

// pass hands events on until ctx or the node ends, and returns the one that it then holds.
func pass[T any](ctx context.Context, r *reader, e *events, out chan<- T, keep func(any) (T, bool)) []T {
	for {
		select {
		case next := <-r.in:
			if found, ok := keep(next.event); ok {
				offered := e.progress.touch()
				r.holds.Store(true)
				select {
				case out <- found:
					e.progress.waited(e.progress.touch() - offered)
					r.received.Store(true)
				case w := <-r.idle:
					w.give(next)
				case <-ctx.Done():
					return []T{found}
				case <-e.done:
					return []T{found}
				}
				r.holds.Store(false)
			}
			r.settled.Store(next.number)
		case <-ctx.Done():
			return nil
		case <-e.done:
			return nil
		}
	}
}

// passRest returns how many were not taken.
func passRest[T any](ctx context.Context, rest []T, out chan<- T) int {
	for taken := true; taken && len(rest) > 0 && ctx.Err() == nil; {
		select {
		case out <- rest[0]:
			rest = rest[1:]
		case <-ctx.Done():
		case <-time.After(patience):
			taken = false
		}
	}
	return len(rest)
}
