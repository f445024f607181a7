package wkim

// #include "native.h"
import "C"

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unsafe"
)

// Flags of messages.
const (
	FlagNoPersist = C.WKIM_FLAG_NO_PERSIST
	FlagRedDot    = C.WKIM_FLAG_RED_DOT
	FlagSyncOnce  = C.WKIM_FLAG_SYNC_ONCE
	FlagQuiet     = C.WKIM_FLAG_QUIET // in a send: the message is neither unread nor pushed
)

// Message is a message as stored.
type Message struct {
	ID          int64
	Seq         uint64 // its number in the channel; 0: it was not stored
	Time        time.Time
	From        string
	To          Channel // as its sender names it
	ClientMsgNo string
	Topic       string
	Flags       uint8
	Payload     []byte
	Setting     uint8
	Version     uint64    // rises with each edit and with a recall
	Updated     time.Time // of that change
	Revoker     string    // who recalled it

	stored string // id of the channel of a command, which lies beside To
	events string // wkim_message.events
}

type content struct {
	Type    int    `json:"type"`
	Content string `json:"content"`
}

// Text makes the payload that client SDKs show as text.
func Text(s string) []byte {
	var payload bytes.Buffer
	encoder := json.NewEncoder(&payload)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(content{1, s}) // cannot fail for a string
	return bytes.TrimSuffix(payload.Bytes(), []byte("\n"))
}

// Text is what a person typed; "" for pictures, commands and everything else.
func (m *Message) Text() string { return textOf(m.Payload) }

// textOf reads keys as clients do.  A struct would also take "Content", and so let a sender show one text
// to a moderator and another to the receivers.
func textOf(payload []byte) (s string) {
	var members map[string]json.RawMessage
	var kind float64
	if json.Unmarshal(payload, &members) != nil || json.Unmarshal(members["type"], &kind) != nil || kind != 1 ||
		json.Unmarshal(members["content"], &s) != nil {
		return ""
	}
	return s
}

// Reply answers where m was written; to a person as the one it was written to.
func (n *Node) Reply(ctx context.Context, m *Message, payload []byte) (Sent, error) {
	if m.To.Type == PersonType {
		return n.Send(ctx, Outgoing{From: m.To.ID, To: Person(m.From), Payload: payload})
	}
	return n.Send(ctx, Outgoing{To: m.To, Payload: payload})
}

// Delete removes a message from the history.  Clients that have it already keep it.  ErrNotFound: it
// was not there.
func (n *Node) Delete(ctx context.Context, m *Message) error {
	channel := m.To.ID
	if m.stored != "" {
		channel = m.stored
	}
	if isPair := m.To.Type == PersonType || m.To.Type == C.WKIM_CHANNEL_AGENT; isPair && m.From != "" && !strings.Contains(channel, "@") {
		channel = m.From + "@" + channel
	}
	count, err := call(ctx, n, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_delete(n.c, channel, C.uint8_t(m.To.Type), C.int64_t(m.ID), q, tag)
	}, func(r *C.wkim_reply) uint64 { return uint64(C.wkim_reply_deleted(r).count) })
	if err == nil && count == 0 {
		return &Error{Code: ErrNotFound, Text: fmt.Sprintf("there is no message %d in channel %s", m.ID, m.To.ID)}
	}
	return err
}

// Range says which messages History gives: the newest; those up to Start; or, with Forward, those from
// Start on.  End is the number at which it stops; it is not given itself.
type Range struct {
	As         string // who reads, with their rights; without it, name a direct chat "a@b"
	Start, End uint64
	Forward    bool
	Limit      int  // 0: 100
	Unchecked  bool // read with the back-end's rights, although As is set
}

func (r Range) checkReader(c Channel) error {
	if r.As == "" && (c.Type == 0 || c.Type == PersonType) && !strings.Contains(c.ID, "@") {
		return invalid("Range.As is empty: say who has this chat with the person")
	}
	return nil
}

// History gives messages of a channel by rising number.
func (n *Node) History(ctx context.Context, c Channel, r Range) ([]*Message, error) {
	return n.history(ctx, c, r, enforcement(false, r.Unchecked))
}

func (n *Node) history(ctx context.Context, c Channel, r Range, enforce C.uint64_t) ([]*Message, error) {
	if err := r.checkReader(c); err != nil {
		return nil, err
	}
	r.Forward = r.Forward && (r.Start != 0 || r.End != 0)
	if r.Limit == 0 {
		r.Limit = C.WKIM_SYNC_LIMIT_DEFAULT
	}
	for all := []*Message{}; ; { // the library cuts a page at 32 MiB
		page, more, err := n.historyPage(ctx, c, r, enforce)
		if err != nil {
			return nil, err
		} else if len(page) == 0 {
			return all, nil
		}
		if r.Forward {
			all, r.Start = append(all, page...), page[len(page)-1].Seq+1
		} else {
			all, r.Start = append(page, all...), page[0].Seq-1
		}
		if r.Limit -= len(page); !more || r.Limit <= 0 || r.Start == r.End {
			return all, nil
		}
	}
}

func (n *Node) historyPage(ctx context.Context, c Channel, r Range, enforce C.uint64_t) (page []*Message, more bool, err error) {
	q := C.wkim_message_range{channel_type: c.kind(), start_seq: C.uint64_t(r.Start),
		end_seq: C.uint64_t(r.End), limit: C.int32_t(r.Limit), enforce: enforce}
	if r.Forward {
		q.pull_up = 1
	}
	page, _, err = paged(ctx, n, r.Limit, func(queue *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_history(n.c, q, r.As, c.ID, queue, tag)
	}, func(reply *C.wkim_reply, i C.size_t) *Message {
		more = more || i == 0 && C.wkim_reply_page(reply).more != 0
		return readMessage(C.wkim_reply_message(reply, i))
	})
	return page, more, err
}

func readMessage(m *C.wkim_message) *Message {
	stored := ""
	if m.flags&FlagSyncOnce != 0 {
		stored = text(m.channel_id)
	}
	return &Message{ID: int64(m.message_id), Seq: uint64(m.message_seq), Time: time.UnixMilli(int64(m.timestamp_ms)),
		From: text(m.from_uid), To: Channel{text(C.native_to(m)), ChannelType(m.channel_type)},
		ClientMsgNo: text(m.client_msg_no), Topic: text(m.topic), Flags: uint8(m.flags),
		Payload: copyOf(m.payload), Setting: uint8(m.setting), stored: stored, events: text(m.events),
		Version: uint64(m.version), Updated: timeOf(m.updated_ms), Revoker: text(m.revoker)}
}

func copyOf(s C.wkim_slice) []byte { return C.GoBytes(unsafe.Pointer(s.p), C.int(s.n)) }

func text(s C.wkim_slice) string { return C.GoStringN((*C.char)(unsafe.Pointer(s.p)), C.int(s.n)) }

func first(b []byte) *C.uint8_t {
	if len(b) == 0 {
		return nil
	}
	return (*C.uint8_t)(&b[0])
}
