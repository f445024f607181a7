package client

// All answers of a client share the user's request rate. They take turns in order, and a delta holds
// whatever has been written when its turn comes. So a busy bot posts fewer and longer deltas, and no
// answer starves until the server takes it for abandoned.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

const (
	eventTimeout     = time.Minute
	throttledTimeMax = 10 * time.Minute
	requestsMax      = 8   // under way at once
	waitingMax       = 300 // no answer begins while so many wait: they take 15 s at the default request rate
)

var errTooLarge = errors.New("too large")

// turns is the queue of one client's answers.
type turns struct {
	requests chan struct{}
	waiting  atomic.Int64
}

// pause waits for batchInterval and a random part of most. It returns false if ctx ends first.
func pause(ctx context.Context, most time.Duration) bool {
	return sleep(ctx, batchInterval+rand.N(most))
}

// begin sends the opening message, and repeats it while the server is busy. It does not wait for a
// room's slow mode.
func (c *Client) begin(ctx context.Context, to Channel, topic string) (Sent, error) {
	m := Outgoing{Channel: to, ClientMsgNo: randomID(), Payload: Text(""), Header: Header{RedDot: true}}
	for began := time.Now(); ; {
		if c.turns.waiting.Add(1) > waitingMax {
			c.turns.waiting.Add(-1)
			began = time.Now()
		} else {
			sent, err := c.send(ctx, m, topic, true)
			c.turns.waiting.Add(-1)
			busy := errors.Is(err, ReasonRateLimit) && to.Type != liveChannel && time.Since(began) < throttledTimeMax ||
				errors.Is(err, ReasonSystemError) && time.Since(began) < eventTimeout
			if !busy {
				return sent, err
			}
		}
		if !pause(ctx, 2*time.Second) {
			return Sent{}, ctx.Err()
		}
	}
}

// exchange waits for its turn, posts an event, and keeps the turn while it gets 429.
func (a *answer) exchange(ctx context.Context, body func() []byte) (status int, text []byte, err error) {
	a.turns.waiting.Add(1)
	defer a.turns.waiting.Add(-1)
	select {
	case a.turns.requests <- struct{}{}:
		defer func() { <-a.turns.requests }()
	case <-ctx.Done():
		return 0, nil, ctx.Err()
	}
	for began := time.Now(); ; a.url++ {
		status, text, err = a.api.exchange(ctx, a.base()+"/message/event", body())
		if status != http.StatusTooManyRequests || time.Since(began) > throttledTimeMax || !pause(ctx, 400*time.Millisecond) {
			return status, text, err
		}
	}
}

func (a *answer) base() string { return strings.TrimRight(a.api.urls[a.url%len(a.api.urls)], "/") }

// encoder makes an event when it is first asked for, and gives the same bytes from then on.
func (a *answer) encoder(l *lane, kind string, content func() fields) func() []byte {
	var body []byte
	return func() []byte {
		if body == nil {
			event := content()
			event["channel_id"], event["channel_type"], event["client_msg_no"] = a.to.ID, a.to.Type, a.sent.ClientMsgNo
			event["message_id"], event["event_id"], event["event_type"] = a.sent.ID, randomID(), "stream."+kind
			event["event_key"] = l.key
			body, _ = json.Marshal(event) // cannot fail for numbers and strings
		}
		return body
	}
}

// post repeats one event until it is answered. It returns the lane's status, or the code of a 409.
func (a *answer) post(ctx context.Context, l *lane, kind string, content func() fields) (string, error) {
	var deadline time.Time
	body := a.encoder(l, kind, content)
	for renewed := false; ; a.url++ {
		var response struct {
			Code string
			Data struct {
				Status string `json:"stream_status"`
			}
		}
		status, text, err := a.exchange(ctx, body)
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
			case status == http.StatusRequestEntityTooLarge,
				status == http.StatusBadRequest && strings.Contains(string(text), `"payload has `): // more than limits.maxPayload
				return "", fmt.Errorf("wkim: cannot stream at %s: %w: %s", a.base(), errTooLarge, err.Error())
			case status < http.StatusInternalServerError && status != http.StatusRequestTimeout && ctx.Err() == nil:
				return "", fmt.Errorf("wkim: cannot stream at %s: %w", a.base(), err)
			}
		}
		if deadline.IsZero() {
			deadline = time.Now().Add(eventTimeout)
		}
		if time.Now().After(deadline) {
			return "", fmt.Errorf("wkim: cannot stream at %s: %s: %w", a.base(), err.Error(), context.DeadlineExceeded)
		}
		if !pause(ctx, time.Second) {
			return "", fmt.Errorf("wkim: cannot stream at %s: %s: %w", a.base(), err.Error(), ctx.Err())
		}
	}
}
