package wkim

// Close lets the program answer its last events. It tells the library what the program is doing, and
// waits for as long as wkim_node_stop_waits says.
//
// Only the events count that exist when the stop begins, and their numbers tell them from later ones.
// Handle reports when the work on an event ends. A program that receives from a channel itself reports
// nothing: it may be busy with an event, or idle, or may have left its loop. It counts as busy while it
// writes a stream, or while it has taken no longer than twice its slowest event. Otherwise it is away.

// #include "native.h"
import "C"

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	stopTime  = stopMs * time.Millisecond
	stopPause = 5 * time.Millisecond
)

var clockStart = time.Now().Add(-time.Hour) // so that 0 is long ago

func clock() time.Duration { return time.Since(clockStart) }

// progress is how far the program has come with its events. Times are those of clock.
type progress struct {
	passed    atomic.Int64 // the number of the latest event that all readers were given
	touched   atomic.Int64 // when a reader was last offered an event or took one
	slowest   atomic.Int64 // the longest that an event has waited for a reader that then took it
	answering atomic.Int64 // calls of Node.Answering that are not done
	hadReader atomic.Bool
	workers   sync.Map // its keys are the *worker of each call of Handle
	streams   openStreams
}

func (p *progress) touch() time.Duration {
	now := clock()
	p.touched.Store(int64(now))
	return now
}

func (p *progress) waited(d time.Duration) {
	if int64(d) > p.slowest.Load() {
		p.slowest.Store(int64(d))
	}
}

// openStreams are the streams that the program is writing. One is given up when the context of its
// last call ends, or after stopTime without a call.
type openStreams struct {
	mu      sync.Mutex
	byNo    map[string]streamCall
	written time.Duration // the last call of any
	pruned  time.Duration
}

type streamCall struct {
	at    time.Duration
	ended <-chan struct{} // of its context
}

// note records a call of a stream, and whether the stream is still open.
func (o *openStreams) note(ctx context.Context, clientMsgNo string, open bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.written = clock()
	if o.byNo == nil {
		o.byNo = map[string]streamCall{}
	}
	if open {
		o.byNo[clientMsgNo] = streamCall{o.written, ctx.Done()}
	} else {
		delete(o.byNo, clientMsgNo)
	}
	if o.written-o.pruned > stopTime {
		o.prune()
	}
}

// prune forgets the streams that were given up; o.mu is held.
func (o *openStreams) prune() {
	o.pruned = clock()
	for no, call := range o.byNo {
		select {
		case <-call.ended:
			delete(o.byNo, no)
		default:
			if o.pruned-call.at > stopTime {
				delete(o.byNo, no)
			}
		}
	}
}

func (o *openStreams) state() (anyOpen bool, written time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.prune()
	return len(o.byNo) > 0, o.written
}

// noteEvent tells Close what an event has done to its stream. The end of a side lane leaves it open.
func (s *Stream) noteEvent(ctx context.Context, e StreamEvent, lane Lane, err error) {
	mainLane := e.Key == "" || e.Key == "main"
	ended := err == nil && lane.Status != "open" || OutcomeOf(err) == OutcomeRefused
	s.node.events.progress.streams.note(ctx, s.ClientMsgNo, e.Type != "stream.finish" && !(mainLane && ended))
}

// Answering makes Close of an embedded node wait, within its time limit, until done is called. Use it
// for an answer that another goroutine writes, or that needs more than two seconds before its stream opens.
func (n *Node) Answering() (done func()) {
	var once sync.Once
	n.events.progress.answering.Add(1)
	return func() { once.Do(func() { n.events.progress.answering.Add(-1) }) }
}

// backlog says where the events up to a number are.
type backlog struct {
	moving bool // some are on their way to the program
	held   bool // one waits for a program that receives from its channel itself
	loose  bool // such a program has received one, and does not say when it is finished
}

// backlog looks at the stations in the order in which an event passes them, so that it misses none.
func (e *events) backlog(last int64) (b backlog) {
	b.moving = e.progress.passed.Load() < last
	readers := e.current()
	for _, r := range readers {
		settled := r.settled.Load()
		b.moving = b.moving || settled < last && settled < r.offered.Load()
		b.held = b.held || r.holds.Load() && r.workers.Load() == 0
		b.loose = b.loose || r.received.Load()
	}
	b.moving = b.moving && len(readers) > 0
	return b
}

// readerState is what the program is doing, and since when. given is when it got its last event.
func (e *events) readerState(b backlog, last int64, given time.Duration) (C.int, time.Duration) {
	p := &e.progress
	streaming, active := p.streams.state()
	active = max(active, given)
	answers := p.handles(last) || p.answering.Load() > 0 || streaming && p.hadReader.Load()
	switch {
	case answers || b.moving && !b.held:
		return C.WKIM_READER_STATE_BUSY, active
	case !b.moving && !b.loose:
		return C.WKIM_READER_STATE_NONE, given
	case clock()-given < 2*time.Duration(p.slowest.Load()):
		return C.WKIM_READER_STATE_BUSY, active
	}
	return C.WKIM_READER_STATE_AWAY, active
}

// finishEvents hands over the node's slots with prepare, and waits for the program while calls still
// work. Its own sends may cause events without end, so only those count that prepare has found.
func (n *Node) finishEvents(prepare func() C.wkim_ssize) {
	p := &n.events.progress
	if !p.hadReader.Load() && p.answering.Load() == 0 && n.dispatcher == nil {
		return
	}
	prepare()
	last := n.events.queue.total(prepare) // a second call only counts
	var given time.Duration
	for passed := int64(-1); ; time.Sleep(stopPause) {
		b := n.events.backlog(last)
		if passed <= last {
			passed, given = p.passed.Load(), time.Duration(p.touched.Load())
		}
		if !n.stopWaits(n.events.readerState(b, last, given)) {
			return
		}
	}
}

func (n *Node) stopWaits(state C.int, since time.Duration) bool {
	if n.enter(context.Background()) != nil {
		return false
	}
	defer n.leave()
	return C.wkim_node_stop_waits(n.c, state, C.uint64_t((clock()-since).Milliseconds())) != 0
}
