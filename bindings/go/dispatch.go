package wkim

// #include "native.h"
import "C"

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"
)

// hookRequest is a webhook event or a question to the data source, copied into Go memory.
type hookRequest struct {
	event    string
	body     []byte
	question bool
	givenUp  bool
	timeout  time.Duration
}

// dispatcher runs Hooks and DataSource. The library needs every request back before the node is
// freed, but Close must not wait for handlers, since one of them may be its caller. So the
// dispatcher owns the replies, and handlers work on copies.
type dispatcher struct {
	node        *Node
	options     Options
	hookTimeout time.Duration
	queue       *queue
	done        chan struct{}
	takesPush   bool

	mu     sync.Mutex
	open   map[*C.wkim_reply]bool
	onPush PushHandler
	// Each event of webhook.inProcessEvents, with its handler once OnReport or OnGroupChange has set one.
	listed map[string]batchHandler
}

func (n *Node) startDispatcher(o Options, config *C.wkim_config) error {
	events := hookEvents(config)
	hooks, source := len(events) > 0, o.DataSource.enabled()
	push := configInt(config, "push.inProcess") != 0
	if !hooks && !source && !push {
		return nil
	}
	q, err := newQueue()
	if err != nil {
		return err
	}
	n.dispatcher = &dispatcher{node: n, options: o, queue: q, done: make(chan struct{}), takesPush: push,
		hookTimeout: time.Duration(configInt(config, "webhook.requestTimeout")) * time.Millisecond,
		open:        map[*C.wkim_reply]bool{}, listed: map[string]batchHandler{}}
	for _, event := range events {
		n.dispatcher.listed[event] = nil
	}
	go n.dispatcher.run()
	if hooks {
		err = failure(checked(func() C.int { return C.wkim_node_hooks(n.c, q.c) }))
	}
	if push && err == nil {
		err = failure(checked(func() C.int { return C.wkim_node_push(n.c, q.c) }))
	}
	if source && err == nil {
		err = failure(checked(func() C.int { return C.wkim_node_datasource(n.c, q.c) }))
	}
	return err
}

func (d *dispatcher) run() {
	defer close(d.done)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	for replies := d.queue.next(); replies != nil; replies = d.queue.next() {
		for _, r := range replies {
			d.begin(ctx, r.reply)
		}
	}
}

func (d *dispatcher) begin(ctx context.Context, reply *C.wkim_reply) {
	native := C.wkim_reply_hook(reply)
	if native == nil { // out of memory: the node tries again
		C.wkim_hook_answer(reply, 0)
		return
	}
	r := hookRequest{event: text(native.event), body: copyOf(native.body), givenUp: native.dead != 0,
		question: native.target == C.WKIM_HOOK_DATASOURCE, timeout: d.hookTimeout}
	if r.question {
		r.timeout = time.Duration(native.timeout_ms) * time.Millisecond
	}
	d.mu.Lock()
	d.open[reply] = true
	d.mu.Unlock()
	go d.handle(ctx, reply, r)
}

func (d *dispatcher) handle(ctx context.Context, reply *C.wkim_reply, r hookRequest) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	var body []byte
	err := guarded(func() error {
		if r.event == pushEvent && !r.givenUp {
			return d.handlePush(ctx, r.body)
		}
		if slices.Contains([]string{reportEvent, groupEvent, streamEvent, unreadEvent, sessionEvent}, r.event) && !r.givenUp {
			return d.handleBatch(ctx, r)
		}
		if !r.question {
			return d.options.Hooks.handle(ctx, d.node, r)
		}
		value, err := d.options.DataSource.answer(ctx, r)
		if err == nil {
			body, err = json.Marshal(value)
		}
		return err
	})
	if d.answer(reply, r, body, err) && err != nil {
		d.node.log.Printf("wkim: error: the handler of %s failed: %v", r.event, err)
	}
}

// answer returns false if the node was closed in the meantime.
func (d *dispatcher) answer(reply *C.wkim_reply, r hookRequest, body []byte, err error) bool {
	const statusOK, statusFailed, noAnswer = 200, 500, 0
	status := C.int(statusOK)
	if err != nil && r.question {
		status, body = noAnswer, []byte(err.Error())
	} else if err != nil {
		status = statusFailed // noAnswer would hold back the later events
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.open[reply] {
		return false
	}
	delete(d.open, reply)
	C.wkim_hook_answer_body(reply, status, C.wkim_slice{p: first(body), n: C.size_t(len(body))})
	return true
}

// close fails the requests that are still open. The node has stopped.
func (d *dispatcher) close() {
	d.queue.close()
	<-d.done
	d.mu.Lock()
	defer d.mu.Unlock()
	for reply := range d.open {
		C.wkim_hook_answer(reply, 0)
	}
	d.open = nil
	d.queue.free()
}

// guarded runs the application's code and turns a panic or runtime.Goexit into an error.
func guarded(handler func() error) error {
	result := make(chan error)
	go func() {
		err := errors.New("it ended its goroutine")
		defer func() {
			if cause := recover(); cause != nil {
				err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
			}
			result <- err
		}()
		err = handler()
	}()
	return <-result
}
