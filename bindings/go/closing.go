package wkim

// #include "native.h"
import "C"

import (
	"sync/atomic"
	"time"
)

// Close lets the program answer its last events. A channel does not tell when its reader is finished
// with an event, so each event gets answerTime, or more if readers have been seen to need more.
const (
	answerTime  = 2 * time.Second
	stopTime    = stopMs * time.Millisecond
	stopReserve = stopTime * 15 / 100 // for the rest of the stop
)

var clockStart = time.Now().Add(-time.Hour) // so that 0 is long ago

// progress is how far the readers of events have come.
type progress struct {
	taken, passed atomic.Int64 // events from the queue, and of these, those that all readers were given
	touched       atomic.Int64 // when a reader was last offered an event or took one, since clockStart
	slowest       atomic.Int64 // the longest that an event has waited for a reader that then took it
}

func (p *progress) touch() time.Duration {
	now := time.Since(clockStart)
	p.touched.Store(int64(now))
	return now
}

func (p *progress) waited(d time.Duration) {
	if int64(d) > p.slowest.Load() {
		p.slowest.Store(int64(d))
	}
}

// answered is when readers will have finished with the events that they have been given.
func (p *progress) answered() time.Time {
	allowed := 2 * time.Duration(p.slowest.Load())
	if allowed < answerTime {
		allowed = answerTime
	}
	return clockStart.Add(time.Duration(p.touched.Load()) + allowed)
}

// finishEvents hands over the node's slots with prepare, and waits for the readers while calls still
// work. It returns what is left of the time limit. The program's own sends may cause events without
// end, so only those count that prepare has found.
func (n *Node) finishEvents(prepare func() C.wkim_ssize) C.int {
	if len(n.events.current()) == 0 && n.dispatcher == nil {
		return stopMs
	}
	p, deadline := &n.events.progress, time.Now().Add(stopTime)
	last := int64(prepare()) + p.taken.Load()
	var until time.Time
	for passed := int64(-1); len(n.events.current()) > 0 && time.Until(deadline) > stopReserve; {
		before := passed
		if before <= last {
			passed, until = p.passed.Load(), p.answered()
		}
		if passed == before && time.Now().After(until) {
			break
		}
		select {
		case <-n.ended:
			return stopMs
		case <-time.After(20 * time.Millisecond):
		}
	}
	if left := time.Until(deadline); left > stopReserve {
		return C.int(left.Milliseconds())
	}
	return C.int(stopReserve.Milliseconds())
}
