package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

// ErrStopped is returned by Stream if the reader or the back-end has ended the answer.
var ErrStopped = errors.New("wkim: the stream was stopped")

const (
	batchInterval = 100 * time.Millisecond // keeps a stream within clientApi.requestsPerSecond
	eventTimeout  = time.Minute
)

type fields = map[string]any

// answer is a stream that is being written.
type answer struct {
	api       *catchUp
	url       int
	to        Channel
	sent      Sent
	posted    int
	moderated bool

	mu   sync.Mutex
	text []byte
	err  error // of later writes
}

// Stream sends a message whose text appears while produce writes it. It needs DialWithCatchUp, and
// clientApi.streams on the server. Lost requests are repeated, and no text is doubled or left out.
// If the stream ends early, produce's context ends and its writes fail; Stream waits for it.
func (c *Client) Stream(ctx context.Context, to Channel, produce func(context.Context, io.Writer) error) error {
	if c.catchUp == nil {
		return errors.New("wkim: Stream needs the client API: use DialWithCatchUp")
	}
	api, err := c.ownAPI(ctx)
	a := &answer{api: api, to: to}
	if err == nil {
		m := Outgoing{Channel: to, Payload: Text(""), Header: Header{RedDot: true}}
		a.sent, err = c.send(ctx, m, fields{"stream": true})
	}
	if err != nil {
		return err
	}
	if err = a.follow(ctx, produce); err == nil {
		_, err = a.post(ctx, "finish", fields{})
		return err
	}
	ending, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	if _, failed := a.post(ending, "error", fields{}); failed == nil { // an earlier end stays
		_, _ = a.post(ending, "finish", fields{})
	}
	return err
}

func (a *answer) Write(p []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err != nil {
		return 0, a.err
	}
	a.text = append(a.text, p...)
	return len(p), nil
}

// written returns the text so far, without a character that is still incomplete.
func (a *answer) written() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	start := len(a.text) - 1
	for start > 0 && !utf8.RuneStart(a.text[start]) {
		start--
	}
	text := a.text
	if start >= 0 && !utf8.FullRune(text[start:]) {
		text = text[:start]
	}
	return strings.ToValidUTF8(string(text), "\uFFFD")
}

// follow posts the text as it grows, and then ends its lane.
func (a *answer) follow(ctx context.Context, produce func(context.Context, io.Writer) error) error {
	producing, stop := context.WithCancel(ctx)
	defer stop()
	produced := make(chan error, 1)
	go func() { produced <- produce(producing, a) }()
	for {
		select {
		case failure := <-produced:
			return a.end(ctx, failure)
		case <-time.After(batchInterval):
		}
		if err := a.flush(ctx); err != nil {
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
	err := a.flush(ctx)
	whole := fields{"payload": fields{"snapshot": fields{"kind": "text", "text": a.written()}}}
	if failure != nil {
		_, _ = a.post(ctx, "error", whole)
		return failure
	}
	if err != nil {
		return err
	}
	status, err := a.post(ctx, "close", whole)
	if err == nil && status != "closed" {
		return ErrStopped
	}
	return err
}

func (a *answer) flush(ctx context.Context) (err error) {
	text, status := a.written(), ""
	if len(text) == a.posted {
		return ctx.Err()
	}
	if !a.moderated {
		status, err = a.post(ctx, "delta",
			fields{"text_offset": a.posted, "payload": fields{"kind": "text", "delta": text[a.posted:]}})
		a.moderated = status == "snapshot_required"
	}
	if a.moderated || status == "offset_mismatch" {
		status, err = a.post(ctx, "snapshot", fields{"payload": fields{"kind": "text", "text": text}})
	}
	a.posted = len(text)
	if err == nil && status != "open" {
		return ErrStopped
	}
	return err
}

// post repeats one event until it is answered. It returns the lane's status, or the code of a 409.
func (a *answer) post(ctx context.Context, kind string, event fields) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, eventTimeout)
	defer cancel()
	event["channel_id"], event["channel_type"], event["client_msg_no"] = a.to.ID, a.to.Type, a.sent.ClientMsgNo
	event["message_id"], event["event_id"], event["event_type"] = a.sent.ID, randomID(), "stream."+kind
	body, _ := json.Marshal(event) // cannot fail for numbers and strings
	for renewed := false; ; a.url++ {
		var response struct {
			Code string
			Data struct {
				Status string `json:"stream_status"`
			}
		}
		base := strings.TrimRight(a.api.urls[a.url%len(a.api.urls)], "/")
		status, text, err := a.api.exchange(ctx, base+"/message/event", body)
		if err == nil {
			err = fmt.Errorf("HTTP %d %.200s", status, text)
			switch {
			case status == http.StatusOK && json.Unmarshal(text, &response) == nil:
				return response.Data.Status, nil
			case status == http.StatusConflict && json.Unmarshal(text, &response) == nil:
				return response.Code, nil
			case status == http.StatusUnauthorized && !renewed:
				renewed = true
				if failed := a.api.renewToken(ctx); failed != nil {
					return "", failed
				}
			case status < http.StatusInternalServerError && status != http.StatusRequestTimeout &&
				status != http.StatusTooManyRequests:
				return "", fmt.Errorf("wkim: cannot stream at %s: %w", base, err)
			}
		}
		if !sleep(ctx, batchInterval+time.Duration(rand.Int63n(int64(time.Second)))) {
			return "", fmt.Errorf("wkim: cannot stream at %s: %s: %w", base, err.Error(), ctx.Err())
		}
	}
}
