package wkim

// A channel does not tell when its reader is finished with an event, but a handler does by returning.
// So Handle asks the goroutine that feeds the channel for each event, and gets the event's number with it.
// A worker has that number from before the event leaves its reader until the handler has returned, so
// Close always finds an unanswered event in one of the two places.

import "sync/atomic"

// Handle calls handler for each event of a channel from Messages, Events or Changes, and returns when the
// channel is closed. For a pool of workers, call it from several goroutines with the same channel.
//
// The handler's return ends the work on its event. Close waits for the handlers of the last events, within
// its time limit, and no longer. So call Answering before you pass an event to another goroutine, and let
// a handler that wants to close the node do that in a new goroutine.
func Handle[T any](n *Node, events <-chan T, handler func(T)) {
	if r := n.events.readerOf(events); r != nil {
		n.events.work(r, func(event any) { handler(event.(T)) })
	}
	for event := range events { // those that are left after the stop, or all of a channel of the program's own
		func() {
			defer n.Answering()()
			handler(event)
		}()
	}
}

// worker is one call of Handle.
type worker struct {
	number atomic.Int64 // of the event that it handles, or 0
	events chan any
}

// give hands an event to a worker that has asked for one.
func (w *worker) give(next numbered) {
	if w.number.Swap(next.number) != 0 {
		panic("wkim: a worker asked for an event before it had finished the previous one")
	}
	w.events <- next.event
}

// readerOf returns the reader that feeds a channel, or nil.
func (e *events) readerOf(channel any) *reader {
	for _, r := range e.current() {
		if r.out == channel {
			return r
		}
	}
	return nil
}

// work handles the events of r until its context or the node ends.
func (e *events) work(r *reader, handler func(any)) {
	w := &worker{events: make(chan any, 1)}
	e.progress.workers.Store(w, nil)
	defer e.progress.workers.Delete(w)
	r.workers.Add(1)
	defer r.workers.Add(-1)
	for {
		select {
		case r.idle <- w:
			handler(<-w.events)
			w.number.Store(0)
		case <-r.ended:
			return
		}
	}
}

// handles reports whether a handler runs for one of the events up to last.
func (p *progress) handles(last int64) (runs bool) {
	p.workers.Range(func(w, _ any) bool {
		number := w.(*worker).number.Load()
		runs = number != 0 && number <= last
		return !runs
	})
	return runs
}
