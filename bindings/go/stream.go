package wkim

// #include "native.h"
import "C"

import (
	"context"
	"encoding/json"
	"strconv"
	"time"
)

// SettingStream in Outgoing.Setting marks a message whose content follows as events.
const SettingStream = C.WKIM_SETTING_STREAM

// Stream adds events to a message and reads them. Each event key is a separate lane of content.
type Stream struct {
	ClientMsgNo string
	node        *Node
	from        string
	to          Channel
	actor       string // empty: the back-end
	lane        *streamText
}

// OpenStream sends m as a stream message. Add its text with Append, and end it with Close.
// Both repeat their event while the cluster is busy, and restore text that a crash has lost.
func (n *Node) OpenStream(ctx context.Context, m Outgoing) (*Stream, error) {
	m.Setting |= SettingStream
	sent, err := n.Send(ctx, m)
	if err != nil {
		return nil, err
	}
	n.events.progress.streams.note(ctx, sent.ClientMsgNo, true)
	if m.From == "" {
		m.From = SystemUID
	}
	return n.StreamOf(&Message{From: m.From, To: m.To, ClientMsgNo: sent.ClientMsgNo}), nil
}

// StreamOf returns the stream of an existing message. It uses m.From, m.To and m.ClientMsgNo.
func (n *Node) StreamOf(m *Message) *Stream {
	return &Stream{ClientMsgNo: m.ClientMsgNo, node: n, from: m.From, to: m.To,
		lane: newStreamText("main")}
}

// OpenStream is Node.OpenStream as the user: the message and its events are checked and moderated
// like those of the user's client.
func (v Viewer) OpenStream(ctx context.Context, m Outgoing) (*Stream, error) {
	m.Setting |= SettingStream
	sent, err := v.Send(ctx, m)
	if err != nil {
		return nil, err
	}
	v.node.events.progress.streams.note(ctx, sent.ClientMsgNo, true)
	return v.StreamOf(&Message{From: v.uid, To: m.To, ClientMsgNo: sent.ClientMsgNo}), nil
}

// StreamOf is Node.StreamOf as the user, who may stop another's answer with a "stream.cancel".
func (v Viewer) StreamOf(m *Message) *Stream {
	s := v.node.StreamOf(m)
	s.actor = actor(v.uid)
	if m.To.kind() == C.WKIM_CHANNEL_PERSON && m.To.ID == v.uid {
		s.to = Person(m.From)
	}
	return s
}

// Lane returns a Stream whose Append, Close and Fail work on another lane, such as "reasoning". Keep
// it for all writes to that lane, and close it before the main lane.
func (s *Stream) Lane(key string) *Stream {
	other := *s
	other.lane = newStreamText(key)
	return &other
}

// StreamEvent is an event on a message.
type StreamEvent struct {
	ID         string          `json:"event_id"`   // generated if empty; set it to make a retry safe
	Type       string          `json:"event_type"` // such as "stream.delta" or "stream.finish"
	Key        string          `json:"event_key"`  // the lane; empty means "main"
	Visibility string          `json:"visibility"` // "", "public", "private" or "restricted"
	Payload    json.RawMessage `json:"payload"`
	Seq        uint64          `json:"msg_event_seq"` // assigned by the node
	Time       time.Time       `json:"-"`
}

// Lane is the state of a lane after an event.
type Lane struct {
	Key    string `json:"event_key"`
	Seq    uint64 `json:"msg_event_seq"`
	Status string `json:"stream_status"` // "open" until it ends
}

// Put adds an event, which online members receive at once. A delta is on disk within a second, any
// other event when Put returns. A lane that has ended stays unchanged: Put then returns its final
// state or ErrDenied.
func (s *Stream) Put(ctx context.Context, e StreamEvent) (Lane, error) {
	return s.put(ctx, e, unchecked)
}

func (s *Stream) put(ctx context.Context, e StreamEvent, offset int) (lane Lane, err error) {
	defer func() { s.noteEvent(ctx, e, lane, err) }()
	return decoded[Lane](call(ctx, s.node, request(func(a *arguments) C.int {
		if e.ID == "" {
			e.ID = strconv.FormatInt(int64(C.wkim_message_id_make(s.node.c)), 10)
		}
		event := C.wkim_event{size: C.sizeof_wkim_event, channel_id: a.text(s.to.ID), channel_type: s.to.kind(),
			from_uid: a.text(s.from), client_msg_no: a.text(s.ClientMsgNo), event_id: a.text(e.ID),
			event_type: a.text(e.Type), event_key: a.text(e.Key), visibility: a.text(e.Visibility),
			payload: a.bytes(e.Payload), occurred_ms: unixMs(e.Time),
			login_uid: a.text(s.actor), enforce: C.uint64_t(flag(s.actor != ""))}
		if offset != unchecked {
			event.append_only, event.text_offset = 1, C.uint64_t(offset)
		}
		return C.wkim_event_put(s.node.c, &event, a.queue, a.tag)
	}), replyJSON))
}

// Append adds text to the main lane. It fails with ErrDenied if the lane has ended. An empty text
// tells the node that a slow answer is still being written. A character may be split between two
// calls, and bytes that are not UTF-8 become U+FFFD.
func (s *Stream) Append(ctx context.Context, text string) error {
	if err := s.lane.lock(ctx); err != nil {
		return err
	}
	defer s.lane.unlock()
	text, incomplete := wholeCharacters(s.lane.incomplete + text)
	err := s.write(ctx, text)
	if err == nil {
		s.lane.incomplete = incomplete
	}
	return err
}

// Close ends the main lane.
func (s *Stream) Close(ctx context.Context) error { return s.end(ctx, "stream.close", jsonFields{}) }

// Finish tells clients that the whole message is complete. Call it after its lanes have ended.
func (s *Stream) Finish(ctx context.Context) error { return s.end(ctx, "stream.finish", jsonFields{}) }

// Fail ends the main lane with an error that clients can show.
func (s *Stream) Fail(ctx context.Context, reason string) error {
	return s.end(ctx, "stream.error", jsonFields{"error": reason})
}

// EventQuery filters Stream.Events.
type EventQuery struct {
	Key            string // empty selects all lanes
	AfterSeq       uint64
	Limit          int // at most 2000; 0 means 200
	IncludePrivate bool
}

// Events returns the newest stored event of each lane. next is the AfterSeq of the following page,
// or 0 on the last.
func (s *Stream) Events(ctx context.Context, q EventQuery) (events []StreamEvent, next uint64, err error) {
	return s.events(ctx, q, s.actor, C.uint64_t(flag(s.actor != "")))
}

func (s *Stream) events(ctx context.Context, q EventQuery, reader string, enforce C.uint64_t) (events []StreamEvent, next uint64, err error) {
	if err := checkCount("Limit", q.Limit); err != nil {
		return nil, 0, err
	}
	type eventPage struct {
		Events []struct {
			StreamEvent
			OccurredMs uint64 `json:"occurred_at"`
		}
		More int
		Next uint64 `json:"next_msg_event_seq"`
	}
	page, err := decoded[eventPage](call(ctx, s.node, request(func(a *arguments) C.int {
		query := C.wkim_event_range{size: C.sizeof_wkim_event_range, channel_id: a.text(s.to.ID),
			channel_type: s.to.kind(), from_uid: a.text(s.from), client_msg_no: a.text(s.ClientMsgNo),
			event_key: a.text(q.Key), from_seq: C.uint64_t(q.AfterSeq), limit: C.uint32_t(q.Limit),
			include_private: C.uint8_t(flag(q.IncludePrivate)), login_uid: a.text(reader), enforce: enforce}
		return C.wkim_event_sync(s.node.c, &query, a.queue, a.tag)
	}), replyJSON))
	for _, e := range page.Events {
		e.Time = timeOf(C.uint64_t(e.OccurredMs))
		events = append(events, e.StreamEvent)
	}
	if page.More != 0 {
		next = page.Next
	}
	return events, next, err
}

// StreamText returns the text of a stream message's main lane, and whether the lane has ended.
// Only messages from History and SyncConversations carry it.
func (m *Message) StreamText() (text string, ended bool) {
	var lane struct {
		Text []byte `json:"stream_data"`
		End  int    `json:"end"`
	}
	if json.Unmarshal([]byte("{"+m.events+"}"), &lane) != nil {
		return "", false
	}
	return string(lane.Text), lane.End != 0
}
