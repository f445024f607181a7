package wkim

// A node that dies can lose the last second of deltas. A Stream therefore keeps the text that it has
// appended, and each event says what it expects to find (append_only in wkim/event.h). After a loss
// the text is posted again. If somebody else writes to the lane too, the Stream no longer knows the
// whole text, and from then on only appends.

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"time"
	"unicode/utf8"
)

const (
	streamRetryTime  = 30 * time.Second
	streamRetryPause = 250 * time.Millisecond
	unchecked        = -1 // in place of an offset

	// The limits of docs/features/streams.md. A part fits into an event even if JSON escapes all of it.
	eventPayloadMax = 1032192
	eventPartMax    = 128 << 10
	laneTextMax     = 4 << 20
	userLaneTextMax = 1 << 20
)

type jsonFields = map[string]any

// streamText is what a Stream knows of the lane that it writes.
type streamText struct {
	key        string
	turn       chan struct{} // held for the length of a call
	name       string        // the beginning of the ids of deltas
	text       []byte
	incomplete string // the first bytes of the character that follows the text
	checked    bool   // text is all that the lane has
	moderated  bool   // the node takes only whole texts
}

func newStreamText(key string) *streamText {
	return &streamText{key: key, turn: make(chan struct{}, 1), name: randomID(), checked: true}
}

func (t *streamText) lock(ctx context.Context) error {
	select {
	case t.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *streamText) unlock() { <-t.turn }

func randomID() string {
	var id [12]byte
	if _, err := rand.Read(id[:]); err != nil {
		panic(err)
	}
	return hex.EncodeToString(id[:])
}

func wholeText(text string) jsonFields { return jsonFields{"kind": "text", "text": text} }

func textDelta(piece string) jsonFields { return jsonFields{"kind": "text", "delta": piece} }

// eventPayload does not escape for HTML, which would make a text up to six times as long.
func eventPayload(payload jsonFields) []byte {
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(payload) // cannot fail for strings
	return bytes.TrimSuffix(encoded.Bytes(), []byte("\n"))
}

func refusedAs(err error, refusal string) bool {
	failed, ok := errors.AsType[*Error](err)
	return ok && failed.Refusal == refusal
}

// uncheckable means that the lane has another writer.
func uncheckable(err error) bool {
	return errors.Is(err, ErrConflict)
}

func temporary(err error) bool {
	for _, code := range []Code{ErrBusy, ErrNoLeader, ErrNotLeader, ErrTimeout, ErrUnknown} {
		if errors.Is(err, code) {
			return true
		}
	}
	return refusedAs(err, "budget_exceeded")
}

// post repeats one event until it is answered.
func (s *Stream) post(ctx context.Context, kind string, payload jsonFields, offset int) (Lane, error) {
	e, t := StreamEvent{Type: kind, Key: s.lane.key, ID: randomID()}, s.lane
	if len(payload) > 0 {
		e.Payload = eventPayload(payload)
	}
	if piece, _ := payload["delta"].(string); piece != "" { // if the program repeats it after a failure, it is added once
		e.ID = fmt.Sprintf("%s-%d-%x", t.name, len(t.text), crc32.ChecksumIEEE(e.Payload))
	}
	for deadline := time.Now().Add(streamRetryTime); ; {
		lane, err := s.put(ctx, e, offset)
		if !temporary(err) || time.Now().After(deadline) {
			return lane, err
		}
		select {
		case <-time.After(streamRetryPause):
		case <-ctx.Done():
			return lane, err
		}
	}
}

// parts cuts a piece that is too long for one event, unless the lane cannot hold it anyway.
func (s *Stream) parts(piece string) (parts []string) {
	room := laneTextMax - len(s.lane.text)
	if s.actor != "" {
		room = userLaneTextMax - len(s.lane.text)
	}
	if len(piece) <= eventPartMax || len(piece) > room || len(eventPayload(textDelta(piece))) <= eventPayloadMax {
		return []string{piece}
	}
	for len(piece) > eventPartMax {
		end := eventPartMax
		for !utf8.RuneStart(piece[end]) {
			end--
		}
		parts, piece = append(parts, piece[:end]), piece[end:]
	}
	return append(parts, piece)
}

// write adds valid text. After a failure it forgets the parts that were added, so that a repeat gives
// them the same ids.
func (s *Stream) write(ctx context.Context, piece string) error {
	t, added := s.lane, 0
	for _, part := range s.parts(piece) {
		lane, err := s.append(ctx, part)
		if err == nil && lane.Status != "open" {
			err = &Error{Code: ErrDenied, Text: "the stream has ended with status " + lane.Status}
		}
		if err != nil {
			t.text = bytes.TrimSuffix(t.text, []byte(piece[:added]))
			return err
		}
		t.text, added = append(t.text, part...), added+len(part)
	}
	return nil
}

func (s *Stream) append(ctx context.Context, piece string) (Lane, error) {
	t := s.lane
	for !t.moderated || piece == "" {
		offset := unchecked
		if t.checked {
			offset = len(t.text)
		}
		lane, err := s.post(ctx, "stream.delta", textDelta(piece), offset)
		switch {
		case refusedAs(err, "snapshot_required") && piece != "":
			if err = s.learnText(ctx); err != nil {
				return lane, err
			}
			t.moderated, t.checked = true, false
		case !t.checked || !uncheckable(err):
			return lane, err
		case offset == 0:
			t.checked = false
		default:
			if _, err = s.post(ctx, "stream.snapshot", wholeText(string(t.text)), 0); uncheckable(err) {
				t.checked = false
			} else if err != nil {
				return lane, err
			}
		}
	}
	return s.post(ctx, "stream.snapshot", wholeText(string(t.text)+piece), unchecked)
}

// learnText makes sure that s.lane.text is the lane's text, which a snapshot will replace.
func (s *Stream) learnText(ctx context.Context) error {
	t, empty := s.lane, jsonFields{"kind": "text", "delta": ""}
	_, err := s.post(ctx, "stream.delta", empty, len(t.text))
	if uncheckable(err) && len(t.text) > 0 {
		_, err = s.post(ctx, "stream.snapshot", wholeText(string(t.text)), 0)
	}
	if !uncheckable(err) {
		return err
	}
	events, _, err := s.Events(ctx, EventQuery{Key: t.key, IncludePrivate: true})
	if err != nil {
		return err
	}
	var found struct{ Text string }
	if len(events) > 0 && json.Unmarshal(events[0].Payload, &found) == nil {
		t.text = []byte(found.Text)
	}
	_, err = s.post(ctx, "stream.delta", empty, len(t.text))
	return err
}

// end posts an end, with the whole text if that is known.
func (s *Stream) end(ctx context.Context, kind string, payload jsonFields) error {
	t := s.lane
	if err := t.lock(ctx); err != nil {
		return err
	}
	defer t.unlock()
	if t.incomplete != "" && s.write(ctx, string(utf8.RuneError)) == nil { // the lane must end in any case
		t.incomplete = ""
	}
	if t.checked && len(t.text) > 0 {
		payload["snapshot"] = wholeText(string(t.text))
		_, err := s.post(ctx, kind, payload, 0)
		if err == nil {
			t.checked = false
			return nil
		}
		if errors.Is(err, ErrTooBig) { // for one event, so only its length can be checked
			_, err = s.append(ctx, "")
		}
		if err != nil && !uncheckable(err) && !errors.Is(err, ErrDenied) {
			return err
		}
		delete(payload, "snapshot")
	}
	_, err := s.post(ctx, kind, payload, unchecked)
	return err
}
