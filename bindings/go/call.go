package wkim

// #include "native.h"
import "C"

import (
	"context"
	"math"
	"strings"
	"sync"
	"unsafe"
)

// A tag is the number of a pending call times chunkMessages, plus the place of a message in it.
const chunkMessages = 512

// pending is a call that waits for its answer, or a chunk of sends that waits for all of theirs.
// While it is in calls.open its members are guarded by calls.mu.
type pending struct {
	tag     C.uint64_t
	left    int           // answers still to come
	results []Result      // of sends
	one     [1]Result     // room for the results of Send
	reply   *C.wkim_reply // of any other call
	done    chan struct{} // gets one value when all is answered or the node has stopped
}

var spare = sync.Pool{New: func() any { return &pending{done: make(chan struct{}, 1)} }}

func newPending() *pending { return spare.Get().(*pending) }

func (p *pending) release() {
	*p = pending{done: p.done}
	spare.Put(p)
}

// calls are those under way, by their tag.
type calls struct {
	queue *queue
	mu    sync.Mutex
	tag   C.uint64_t
	open  map[C.uint64_t]*pending
}

func (c *calls) add(p *pending, answers int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tag += chunkMessages
	p.tag, p.left = c.tag, answers
	c.open[p.tag] = p
}

// remove takes p out, so that no later answer reaches it.
func (c *calls) remove(p *pending) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open[p.tag] == nil {
		<-p.done
	}
	delete(c.open, p.tag)
}

// answered counts one answer; the caller holds c.mu.
func (c *calls) answered(p *pending) {
	if p.left--; p.left == 0 {
		delete(c.open, p.tag)
		p.done <- struct{}{}
	}
}

// refuse answers the i-th send of p, which the library did not begin.
func (c *calls) refuse(p *pending, i int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.results[i] = Result{Err: err}
	c.answered(p)
}

// wait returns nil when p has all its answers.  In any case p is not open afterwards.
func (c *calls) wait(ctx context.Context, p *pending) error {
	select {
	case <-p.done:
		if p.left > 0 {
			return stopped()
		}
	case <-ctx.Done():
		if c.remove(p); p.left > 0 {
			return ctx.Err()
		}
	}
	return nil
}

func (c *calls) settle(replies []C.native_reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range replies {
		r := &replies[i]
		place := r.tag % chunkMessages
		p := c.open[r.tag-place]
		if p == nil {
			C.wkim_reply_free(r.reply)
			continue
		}
		if p.results != nil {
			p.results[place] = takeResult(r)
		} else {
			p.reply = r.reply
		}
		c.answered(p)
	}
}

// run gives each call its answer until the queue is closed.
func (c *calls) run() {
	for replies := c.queue.next(); replies != nil; replies = c.queue.next() {
		c.settle(replies)
	}
}

// end settles what was answered before the node stopped, and tells the rest that it has.
func (c *calls) end() {
	for replies := c.queue.take(); len(replies) > 0; replies = c.queue.take() {
		c.settle(replies)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for tag, p := range c.open {
		delete(c.open, tag)
		p.done <- struct{}{}
	}
}

// starter begins a call of the library that answers into this queue with this tag.
type starter func(*C.wkim_queue, C.uint64_t) C.wkim_error

// begin starts a call whose one answer goes to p.
func (n *Node) begin(ctx context.Context, p *pending, start starter) error {
	if err := n.enter(ctx); err != nil {
		return err
	}
	defer n.leave()
	n.calls.add(p, 1)
	err := failure(start(n.calls.queue.c, p.tag))
	if err != nil {
		n.calls.remove(p)
	}
	return err
}

// call makes a call of the library and reads its answer.  A call whose context ends is not waited
// for any more; the node may still do it.
func call[T any](ctx context.Context, n *Node, begin starter, read func(*C.wkim_reply) T) (out T, err error) {
	p := newPending()
	defer p.release()
	if err := n.begin(ctx, p, begin); err != nil {
		return out, err
	}
	if err := n.calls.wait(ctx, p); err != nil {
		return out, err
	}
	defer C.wkim_reply_free(p.reply)
	if err := replyError(p.reply); err != nil {
		return out, err
	}
	return read(p.reply), nil
}

func nothing(*C.wkim_reply) struct{} { return struct{}{} }

// each makes the reader of a list from that of one element.
func each[T any](read func(*C.wkim_reply, C.size_t) T) func(*C.wkim_reply) []T {
	return func(r *C.wkim_reply) []T {
		all := make([]T, C.wkim_reply_count(r))
		for i := range all {
			all[i] = read(r, C.size_t(i))
		}
		return all
	}
}

// paged is a call that answers with at most limit elements and the cursor of the next ones.
func paged[T any](ctx context.Context, n *Node, limit int, begin starter,
	read func(*C.wkim_reply, C.size_t) T) (page []T, next string, err error) {
	if limit < 0 || limit > math.MaxInt32 {
		return nil, "", invalid("limit is %d: it must be from 0 to %d", limit, math.MaxInt32)
	}
	page, err = call(ctx, n, begin, func(r *C.wkim_reply) []T {
		if p := C.wkim_reply_page(r); p != nil {
			next = text(p.cursor)
		}
		return each(read)(r)
	})
	return page, next, err
}

// direct makes a call of the library that answers at once; it gets the texts as strings of C.
func (n *Node) direct(ctx context.Context, do func([]*C.char) C.wkim_error, texts ...string) error {
	c, err := terminated(texts...)
	if err != nil {
		return err
	}
	if err := n.enter(ctx); err != nil {
		return err
	}
	defer n.leave()
	return failure(do(c))
}

// terminated gives strings of C in Go's memory, for calls that do not keep them.
func terminated(texts ...string) (all []*C.char, err error) {
	for _, s := range texts {
		if strings.Contains(s, "\x00") {
			return nil, invalid("%q holds a NUL character: remove it", s)
		}
		all = append(all, (*C.char)(unsafe.Pointer(&append([]byte(s), 0)[0])))
	}
	return all, nil
}
