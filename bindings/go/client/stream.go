package client

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"
	"unicode/utf8"
)

// ErrStopped is returned by Stream if the reader or the back-end has ended the answer.
var ErrStopped = errors.New("wkim: the stream was stopped")

var errEnded = errors.New("wkim: the stream has ended")

const (
	batchInterval = 100 * time.Millisecond // writes that come faster are joined
	deltaBytesMax = 64 << 10
	// A server may end a stream that gets no event for 45 s. An empty delta is posted while the model
	// thinks, but not for ever.
	keepAliveInterval = 15 * time.Second
	silenceMax        = 10 * time.Minute
)

type fields = map[string]any

// answer is a stream that is being written.
type answer struct {
	api       *catchUp
	turns     *turns
	url       int
	to        Channel
	sent      Sent
	main      *lane
	moderated bool

	mu     sync.Mutex
	others []*lane
	heard  time.Time // of the last write
	err    error     // of later writes
}

// lane is the writer of one event_key. Its answer's mutex guards text, incomplete and full.
type lane struct {
	answer     *answer
	key        string
	text       []byte
	incomplete string // the first bytes of the character that follows the text
	full       bool
	posted     int
	shared     bool // somebody else has changed the text, so only deltas without an offset may follow
}

// Stream sends a message whose text appears while produce writes it. It needs the client API, and
// clientApi.streams on the server. Lost and throttled requests are repeated, and no text is doubled
// or left out. If the stream ends early, produce's context ends and its writes fail; Stream waits
// for it. The answer counts as cancelled if ctx is, and as failed after any other error.
func (c *Client) Stream(ctx context.Context, to Channel, produce func(context.Context, io.Writer) error) error {
	return c.StreamTopic(ctx, to, "", produce)
}

// StreamTopic is Stream with a topic, as in SendTopic.
func (c *Client) StreamTopic(ctx context.Context, to Channel, topic string, produce func(context.Context, io.Writer) error) error {
	if c.catchUp == nil {
		return errors.New("wkim: Stream needs the client API: use DialWithCatchUp")
	}
	api, err := c.ownAPI(ctx)
	a := &answer{api: api, turns: c.turns, to: to}
	if err == nil {
		a.sent, err = c.begin(ctx, to, topic)
	}
	if err != nil {
		return err
	}
	a.main, a.heard = &lane{answer: a, key: "main"}, time.Now()
	if err = a.follow(ctx, produce); err == nil {
		_, err = a.post(ctx, a.main, "finish", noContent)
		return err
	}
	ending, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	kind := "error"
	if errors.Is(ctx.Err(), context.Canceled) {
		kind = "cancel"
	}
	if ctx.Err() != nil { // what was written stays
		_, _ = a.endLanes(ending, kind)
	}
	if _, failed := a.post(ending, a.main, kind, noContent); failed == nil { // an earlier end stays
		_, _ = a.post(ending, a.main, "finish", noContent)
	}
	return err
}

// Lane returns the writer of another lane of an answer, such as "reasoning". w must be the writer
// that Stream has passed to produce. What exceeds the server's limit for such lanes is dropped.
func Lane(w io.Writer, key string) io.Writer {
	given, valid := w.(*lane)
	if !valid {
		return &lane{answer: &answer{err: errors.New("wkim: Lane needs the writer that Stream has given")}}
	}
	a := given.answer
	a.mu.Lock()
	defer a.mu.Unlock()
	if key == "" || key == a.main.key {
		return a.main
	}
	for _, l := range a.others {
		if l.key == key {
			return l
		}
	}
	a.others = append(a.others, &lane{answer: a, key: key})
	return a.others[len(a.others)-1]
}

func (l *lane) Write(p []byte) (int, error) {
	l.answer.mu.Lock()
	defer l.answer.mu.Unlock()
	if l.answer.err != nil {
		return 0, l.answer.err
	}
	if !l.full {
		var text string
		text, l.incomplete = wholeCharacters(l.incomplete + string(p))
		l.text = append(l.text, text...)
	}
	l.answer.heard = time.Now()
	return len(p), nil
}

// written returns the text so far, without a character that is still incomplete.
func (l *lane) written() string {
	l.answer.mu.Lock()
	defer l.answer.mu.Unlock()
	return string(l.text)
}

// refuseWrites makes later writes fail. A character that is incomplete then stays so.
func (a *answer) refuseWrites(cause error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err == nil {
		a.err = cause
	}
	for _, l := range append([]*lane{a.main}, a.others...) {
		if l.incomplete != "" {
			l.text, l.incomplete = utf8.AppendRune(l.text, utf8.RuneError), ""
		}
	}
}

func noContent() fields { return fields{} }

func emptyDelta() fields { return fields{"payload": fields{"kind": "text", "delta": ""}} }

func (l *lane) delta() fields {
	text, offset := l.written(), l.posted
	if end := offset + deltaBytesMax; end < len(text) {
		for !utf8.RuneStart(text[end]) {
			end--
		}
		text = text[:end]
	}
	l.posted = len(text)
	event := fields{"payload": fields{"kind": "text", "delta": text[offset:]}}
	if !l.shared {
		event["text_offset"] = offset
	}
	return event
}

func (l *lane) snapshot() fields {
	text := l.written()
	l.posted = len(text)
	return fields{"payload": fields{"kind": "text", "text": text}}
}

// restored is a snapshot that the server refuses if somebody else has changed the text.
func (l *lane) restored() fields {
	event := l.snapshot()
	event["append_only"] = true
	return event
}

// final leaves out an empty text, which would withdraw what somebody else has written.
func (l *lane) final() fields {
	if l.written() == "" || l.shared {
		return noContent()
	}
	return fields{"append_only": !l.answer.moderated, "payload": fields{"snapshot": l.snapshot()["payload"]}}
}

// state returns the lanes that take text, the main one last, and the time since the last write.
func (a *answer) state() (lanes []*lane, silence time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, l := range a.others {
		if !l.full && len(l.text) > 0 {
			lanes = append(lanes, l)
		}
	}
	return append(lanes, a.main), time.Since(a.heard)
}

// follow posts the text as it grows, and then ends its lanes.
func (a *answer) follow(ctx context.Context, produce func(context.Context, io.Writer) error) error {
	producing, stop := context.WithCancel(ctx)
	defer stop()
	produced := make(chan error, 1)
	go func() { produced <- produce(producing, a.main) }()
	for alive := time.Now(); ; {
		select {
		case failure := <-produced:
			return a.end(ctx, failure)
		case <-time.After(batchInterval):
		}
		posted, err := a.flushNew(ctx)
		if _, silence := a.state(); !posted && err == nil && time.Since(alive) > keepAliveInterval && silence < silenceMax {
			posted, err = true, a.flush(ctx, a.main)
		}
		if posted {
			alive = time.Now()
		}
		if err != nil {
			a.refuseWrites(err)
			stop()
			<-produced
			return err
		}
	}
}

// endLanes posts the rest of the text and ends each lane. It returns the status of the main one.
func (a *answer) endLanes(ctx context.Context, kind string) (status string, err error) {
	posted, err := a.flushNew(ctx)
	for posted && err == nil {
		posted, err = a.flushNew(ctx)
	}
	lanes, _ := a.state()
	for _, l := range lanes {
		if err == nil {
			status, err = a.endLane(ctx, l, kind)
		}
	}
	return status, err
}

func (a *answer) end(ctx context.Context, failure error) error {
	a.refuseWrites(errEnded)
	if failure != nil {
		_, _ = a.endLanes(ctx, "error")
		return failure
	}
	status, err := a.endLanes(ctx, "close")
	if err == nil && status != "closed" {
		return ErrStopped
	}
	return err
}

func (a *answer) endLane(ctx context.Context, l *lane, kind string) (string, error) {
	status, err := a.post(ctx, l, kind, l.final)
	if status == "text_replaced" {
		return a.post(ctx, l, kind, noContent)
	}
	if !errors.Is(err, errTooLarge) {
		return status, err
	}
	if err := a.flush(ctx, l); err != nil { // too long for one event, so only its length can be checked
		return "", err
	}
	return a.post(ctx, l, kind, noContent)
}

func (a *answer) flushNew(ctx context.Context) (posted bool, err error) {
	lanes, _ := a.state()
	for _, l := range lanes {
		if err == nil && len(l.written()) > l.posted {
			posted, err = true, a.flush(ctx, l)
		}
	}
	if !posted {
		return false, ctx.Err()
	}
	return true, err
}

// postDelta also restores text that a crash has lost, but none that somebody has erased.
func (a *answer) postDelta(ctx context.Context, l *lane) (string, error) {
	offset := l.posted
	status, err := a.post(ctx, l, "delta", l.delta)
	if status == "offset_mismatch" && offset > 0 {
		status, err = a.post(ctx, l, "snapshot", l.restored)
	}
	if status == "offset_mismatch" || status == "text_replaced" {
		l.posted, l.shared = offset, true
		status, err = a.post(ctx, l, "delta", l.delta)
	}
	return status, err
}

// flush posts what is new. If nothing is, the empty delta shows that the answer is alive.
func (a *answer) flush(ctx context.Context, l *lane) (err error) {
	status := ""
	if a.moderated && len(l.written()) == l.posted { // moderation may have changed the length
		status, err = a.post(ctx, l, "delta", emptyDelta)
	} else {
		if !a.moderated {
			status, err = a.postDelta(ctx, l)
			a.moderated = status == "snapshot_required"
		}
		if a.moderated {
			status, err = a.post(ctx, l, "snapshot", l.snapshot)
		}
	}
	if errors.Is(err, errTooLarge) && l != a.main { // long reasoning must not cost the answer
		a.mu.Lock()
		defer a.mu.Unlock()
		l.full = true
		return nil
	}
	if status == "closed" || status == "error" || status == "cancelled" {
		return ErrStopped
	}
	return err
}
