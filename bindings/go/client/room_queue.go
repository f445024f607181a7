package client

import (
	"context"
	"errors"
)

const (
	roomWaitingMax      = 1000
	roomWaitingBytesMax = 16 << 20
)

// roomQueue merges a room's live messages with its history. Room.mu guards it.
type roomQueue struct {
	ready        []*Message // checked for gaps and duplicates
	waiting      []*Message
	waitingBytes int
	seq          uint64 // of the last stored message that was checked
	id           int64
	sent         [pageSize]uint64 // own messages, which leave gaps that need no request
	rejoined     bool
	filling      bool
}

func shift(queue *[]*Message) *Message {
	m := (*queue)[0]
	(*queue)[0] = nil
	*queue = (*queue)[1:]
	return m
}

func (q *roomQueue) pop() *Message {
	q.waitingBytes -= len(q.waiting[0].Payload)
	return shift(&q.waiting)
}

func (q *roomQueue) isNew(m *Message) bool {
	if m.Seq <= q.seq && m.ID <= q.id { // a restore reuses sequence numbers
		return false
	}
	q.seq, q.id = m.Seq, m.ID
	return true
}

func (q *roomQueue) hasGapBefore(m *Message) bool {
	seq := q.seq + 1
	for q.sent[seq%pageSize] == seq {
		seq++
	}
	return seq < m.Seq
}

// Receive returns the next message. Once the room has ended and all are read, it returns the cause:
// ErrLeft, what has ended the client, or the Reason with which access was lost.
func (r *Room) Receive(ctx context.Context) (*Message, error) {
	for {
		m, news, err := r.next()
		if news == nil {
			return m, err
		}
		select {
		case <-news:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// next returns one of three: a message, a channel to wait for, or the end.
func (r *Room) next() (*Message, <-chan struct{}, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	canFill := r.client.catchUp != nil && r.err == nil
	for len(r.waiting) > 0 && len(r.ready) == 0 && !r.filling {
		switch m := r.pop(); {
		case m.Header.NoPersist || m.Header.SyncOnce:
			return m, nil, nil
		case canFill && r.hasGapBefore(m):
			r.filling = true
			go r.fill(r.seq, m)
		case r.isNew(m):
			return m, nil, nil
		}
	}
	switch {
	case len(r.ready) > 0:
		return shift(&r.ready), nil, nil
	case r.filling:
	case r.err != nil:
		return nil, nil, r.err
	case canFill && r.rejoined:
		r.rejoined, r.filling = false, true
		go r.fill(r.seq, nil)
	}
	return nil, r.news, nil
}

func (r *Room) arrived(m *Message) {
	r.change(func() {
		if r.err != nil {
			return
		}
		r.waiting, r.waitingBytes = append(r.waiting, m), r.waitingBytes+len(m.Payload)
		for len(r.waiting) > roomWaitingMax || r.waitingBytes > roomWaitingBytesMax {
			r.pop()
		}
	})
}

func (r *Room) noteSent(seq uint64) { r.change(func() { r.sent[seq%pageSize] = seq }) }

func (r *Room) start(ctx context.Context, history int) error {
	if r.client.catchUp == nil {
		return nil
	}
	if history == 0 { // a later gap still needs a beginning
		history = 1
		defer r.change(func() { r.ready = nil })
	}
	return r.fetch(ctx, 0, 0, history)
}

// fill fetches the last page of a gap. It has its own goroutine, to outlast the context of a Receive.
func (r *Room) fill(after uint64, before *Message) {
	var last uint64
	if before != nil {
		last = before.Seq - 1
	}
	for tried := 1; ; tried++ {
		err := r.fetch(r.life, after, last, pageSize)
		if errors.As(err, new(refusedRequest)) {
			r.end(err)
		}
		if err == nil || r.life.Err() != nil {
			break
		}
		r.client.options.Log.Print(err)
		backOff(r.life, tried)
	}
	r.change(func() {
		if before != nil && r.isNew(before) {
			r.ready = append(r.ready, before)
		}
		r.filling = false
	})
}

// fetch takes the newest messages of a range. With last 0 it has no end.
func (r *Room) fetch(ctx context.Context, after, last uint64, limit int) error {
	api, err := r.client.ownAPI(ctx)
	if err != nil {
		return err
	}
	if after > 0 && last == 0 { // the route needs both bounds, or none
		newest, err := api.history(ctx, r.channel, fields{"limit": 1})
		if err != nil || len(newest.Messages) == 0 || newest.Messages[0].Seq <= after {
			return err
		}
		last = newest.Messages[0].Seq
	}
	page, err := api.history(ctx, r.channel, fields{"start_message_seq": last, "end_message_seq": after, "limit": limit})
	if err != nil {
		return err
	}
	r.change(func() {
		for _, row := range page.Messages {
			if m := row.message(r.channel); r.isNew(m) && m.From != api.options.UID {
				r.ready = append(r.ready, m)
			}
		}
	})
	return nil
}
