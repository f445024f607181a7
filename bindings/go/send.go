package wkim

// #include "native.h"
import "C"

import (
	"context"
	"math"
	"time"
	"unsafe"
)

// Outgoing is a message to send.  Without From the system account speaks.
type Outgoing struct {
	From        string
	To          Channel
	Payload     []byte // Text makes one
	ClientMsgNo string // empty: one is made
	Topic       string
	Flags       uint8
	Expire      time.Duration // rounded up to seconds; 0: never
	Setting     uint8         // the protocol's setting bits, such as SettingStream
	FileIDs     []string      // attachments that it carries although Payload does not show their ids
}

// Sent says where a message was stored.
type Sent struct {
	ID          int64
	Seq         uint64
	ClientMsgNo string
}

// Result is what became of one message of SendMany.
type Result struct {
	Sent
	Err error
}

func (m *Outgoing) check() error {
	if m.Expire < 0 || m.Expire > math.MaxUint32*time.Second {
		return invalid("Expire is %v: it must be from 0 to %d seconds", m.Expire, uint32(math.MaxUint32))
	}
	if len(m.FileIDs) > C.WKIM_FILE_LINKS_MAX {
		return invalid("FileIDs has %d entries: at most %d are allowed", len(m.FileIDs), C.WKIM_FILE_LINKS_MAX)
	}
	return nil
}

func (m *Outgoing) row() C.native_row {
	return C.native_row{from_n: C.size_t(len(m.From)), to_n: C.size_t(len(m.To.ID)),
		no_n: C.size_t(len(m.ClientMsgNo)), topic_n: C.size_t(len(m.Topic)), payload_n: C.size_t(len(m.Payload)),
		expire_s: C.uint32_t((m.Expire + time.Second - 1) / time.Second), channel_type: C.uint8_t(m.To.Type),
		flags: C.uint8_t(m.Flags), setting: C.uint8_t(m.Setting), files: C.size_t(len(m.FileIDs))}
}

// body is the payload with the ids that follow it for a native_row.
func (m *Outgoing) body() []byte {
	b := m.Payload[:len(m.Payload):len(m.Payload)]
	for _, id := range m.FileIDs {
		b = append(append(b, id...), 0)
	}
	return b
}

// Send returns when the message is on disk.
func (n *Node) Send(ctx context.Context, m Outgoing) (Sent, error) {
	var s Sending
	s.begin(ctx, n, &m, 0)
	return s.Wait(ctx)
}

// Sending is a message under way.  One goroutine at a time uses it.
type Sending struct {
	node   *Node
	p      *pending // nil: result is known
	result Result
}

// SendAsync hands the message to the node and returns at once, so that one goroutine can have thousands
// under way.  Messages of one channel are stored in the order of the calls.  Wait tells every error,
// also ErrBusy when too many are under way.
func (n *Node) SendAsync(ctx context.Context, m Outgoing) *Sending {
	s := new(Sending)
	s.begin(ctx, n, &m, 0)
	return s
}

// Send sends m as the user: it is checked and moderated like a message from the user's client.
// m.From may be empty.
func (v Viewer) Send(ctx context.Context, m Outgoing) (Sent, error) {
	return v.SendAsync(ctx, m).Wait(ctx)
}

// SendAsync is Send in the manner of Node.SendAsync.
func (v Viewer) SendAsync(ctx context.Context, m Outgoing) *Sending {
	s := new(Sending)
	if m.From != "" && m.From != v.uid {
		s.result.Err = invalid("From is %q, but the Viewer is %q", m.From, v.uid)
		return s
	}
	m.From = v.uid
	s.begin(ctx, v.node, &m, 1)
	return s
}

func (s *Sending) begin(ctx context.Context, n *Node, m *Outgoing, enforce C.uint8_t) {
	if s.result.Err = m.check(); s.result.Err != nil {
		return
	}
	p := newPending()
	p.results = p.one[:]
	s.result.Err = n.begin(ctx, p, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		row := m.row()
		row.enforce = enforce
		return C.native_send(n.c, row, m.From, m.To.ID, m.ClientMsgNo, m.Topic, first(m.body()), q, tag)
	})
	if s.result.Err == nil {
		s.node, s.p = n, p
	}
}

// Wait returns when the message is on disk, has failed, or ctx has ended.  Later calls return the same.
func (s *Sending) Wait(ctx context.Context) (Sent, error) {
	if s.p != nil {
		failRest(s.p.results, s.node.calls.wait(ctx, s.p))
		s.result = s.p.one[0]
		s.p.release()
		s.p = nil
	}
	return s.result.Sent, s.result.Err
}

// SendMany has this many chunks under way; a chunk ends early when it has chunkBytes.
const chunksUnderWay, chunkBytes = 8, 1 << 20

// SendMany sends hundreds of messages in each call of the library, and returns when all are answered.
// Those of one channel are stored in the order given.  Each message has its own result, and a refused
// one does not hold up the others; the error is that of the first one that has an error.
func (n *Node) SendMany(ctx context.Context, messages []Outgoing) ([]Result, error) {
	results := make([]Result, len(messages))
	var c chunk
	var open []*pending
	for at := 0; at < len(messages) || len(open) > 0; {
		if at == len(messages) || len(open) == chunksUnderWay {
			failRest(open[0].results, n.calls.wait(ctx, open[0]))
			open[0].release()
			open = open[1:]
		} else if err := messages[at].check(); err != nil {
			results[at].Err = err
			at++
		} else if err := n.enter(ctx); err != nil {
			failRest(results[at:], err)
			at = len(messages)
		} else {
			c.pack(messages[at:])
			open = append(open, c.send(n, results[at:at+len(c.rows)]))
			n.leave()
			at += len(c.rows)
		}
	}
	for i := range results {
		if results[i].Err != nil {
			return results, results[i].Err
		}
	}
	return results, nil
}

// failRest gives err to the messages that have no answer.
func failRest(results []Result, err error) {
	for i := 0; err != nil && i < len(results); i++ {
		if results[i].ID == 0 && results[i].Err == nil {
			results[i].Err = err
		}
	}
}

// chunk holds messages without pointers, so that C may read it.
type chunk struct {
	rows  []C.native_row
	bytes []byte
}

// pack takes the first messages, up to one that is not valid.
func (c *chunk) pack(messages []Outgoing) {
	rows, b := c.rows[:0], c.bytes[:0]
	for i := range messages {
		m := &messages[i]
		if i == chunkMessages || len(b) >= chunkBytes || m.check() != nil {
			break
		}
		rows = append(rows, m.row())
		rows[i].at = C.size_t(len(b))
		for _, s := range [...]string{m.From, m.To.ID, m.ClientMsgNo, m.Topic} {
			b = append(b, s...)
		}
		b = append(b, m.body()...)
	}
	c.rows, c.bytes = rows, append(b, 0) // never empty, so it has an address
}

func (c *chunk) send(n *Node, results []Result) *pending {
	p := newPending()
	p.results = results
	n.calls.add(p, len(results))
	for next, end := C.size_t(0), C.size_t(len(results)); next < end; next++ {
		err := failure(C.native_send_rows(n.c, &c.rows[0], &next, end, first(c.bytes), n.calls.queue.c, p.tag))
		if err != nil {
			n.calls.refuse(p, int(next), err)
		}
	}
	return p
}

// takeResult reads the answer of a send, and frees it.
func takeResult(r *C.native_reply) Result {
	if r.reply == nil {
		no := unsafe.Slice((*byte)(&r.no[0]), r.no_n)
		return Result{Sent: Sent{int64(r.message_id), uint64(r.message_seq), string(no)}}
	}
	defer C.wkim_reply_free(r.reply)
	if err := replyError(r.reply); err != nil {
		return Result{Err: err}
	}
	s := C.wkim_reply_sent(r.reply)
	return Result{Sent: Sent{int64(s.message_id), uint64(s.message_seq), text(s.client_msg_no)}}
}
