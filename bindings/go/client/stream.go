package client

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

// ErrStopped is returned by Stream if the reader or the back-end has ended the answer.
var ErrStopped = errors.New("wkim: the stream was stopped")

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

// lane is the writer of one event_key. Its answer's mutex guards text and full.
type lane struct {
	answer *answer
	key    string
	text   []byte
	full   bool
	posted int
}

// Stream sends a message whose text appears while produce writes it. It needs DialWithCatchUp, and
// clientApi.streams on the server. Lost and throttled requests are repeated, and no text is doubled
// or left out. If the stream ends early, produce's context ends and its writes fail; Stream waits
// for it.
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
	if _, failed := a.post(ending, a.main, "error", noContent); failed == nil { // an earlier end stays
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
		l.text = append(l.text, p...)
	}
	l.answer.heard = time.Now()
	return len(p), nil
}

// written returns the text so far, without a character that is still incomplete.
func (l *lane) written() string {
	l.answer.mu.Lock()
	defer l.answer.mu.Unlock()
	start := len(l.text) - 1
	for start > 0 && !utf8.RuneStart(l.text[start]) {
		start--
	}
	text := l.text
	if start >= 0 && !utf8.FullRune(text[start:]) {
		text = text[:start]
	}
	return strings.ToValidUTF8(string(text), "\uFFFD")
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
	return fields{"text_offset": offset, "payload": fields{"kind": "text", "delta": text[offset:]}}
}

func (l *lane) snapshot() fields {
	text := l.written()
	l.posted = len(text)
	return fields{"payload": fields{"kind": "text", "text": text}}
}

// final leaves out an empty text, which would withdraw what somebody else has written.
func (l *lane) final() fields {
	if l.written() == "" {
		return noContent()
	}
	return fields{"payload": fields{"snapshot": l.snapshot()["payload"]}}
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
			a.mu.Lock()
			a.err = err
			a.mu.Unlock()
			stop()
			<-produced
			return err
		}
	}
}

func (a *answer) end(ctx context.Context, failure error) error {
	posted, err := a.flushNew(ctx)
	for posted && err == nil {
		posted, err = a.flushNew(ctx)
	}
	if failure != nil {
		_, _ = a.endLane(ctx, a.main, "error")
		return failure
	}
	lanes, _ := a.state()
	status := ""
	for _, l := range lanes {
		if err == nil {
			status, err = a.endLane(ctx, l, "close")
		}
	}
	if err == nil && status != "closed" {
		return ErrStopped
	}
	return err
}

func (a *answer) endLane(ctx context.Context, l *lane, kind string) (string, error) {
	status, err := a.post(ctx, l, kind, l.final)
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

// flush posts what is new. If nothing is, the empty delta shows that the answer is alive.
func (a *answer) flush(ctx context.Context, l *lane) (err error) {
	status := ""
	if a.moderated && len(l.written()) == l.posted { // moderation may have changed the length
		status, err = a.post(ctx, l, "delta", emptyDelta)
	} else {
		if !a.moderated {
			status, err = a.post(ctx, l, "delta", l.delta)
			a.moderated = status == "snapshot_required"
		}
		if a.moderated || status == "offset_mismatch" {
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
