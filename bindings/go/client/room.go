package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"sync"
)

const (
	liveChannel = 9
	joinTries   = 5 // of the first join; later ones go on
)

// ErrLeft is returned after Room.Leave.
var ErrLeft = errors.New("wkim: the room was left")

// Room is a live room that the client watches, also after a reconnect. Its messages are kept apart
// from the client's chats, so that they cannot crowd those out. Any goroutine may use it.
type Room struct {
	channel Channel
	client  *Client
	life    context.Context
	cancel  context.CancelFunc
	lost    chan struct{} // the connection has ended
	gone    chan struct{} // closed once the server knows that the room has ended

	mu   sync.Mutex
	news chan struct{} // closed and replaced at each change
	err  error         // why it has ended
	roomQueue
}

// Join watches a live room, starting with its last history messages (at most 200). A refusal is a
// Reason; ctx only limits the call. History, and filling gaps from it, need the client API.
func (c *Client) Join(ctx context.Context, id string, history int) (*Room, error) {
	if history < 0 || history > pageSize {
		return nil, fmt.Errorf("wkim: history must be from 0 to %d, not %d", pageSize, history)
	}
	if history > 0 && c.catchUp == nil {
		return nil, errors.New("wkim: a room's history needs the client API: use DialWithCatchUp")
	}
	r := &Room{channel: Channel{id, liveChannel}, client: c, lost: make(chan struct{}, 1),
		gone: make(chan struct{}), news: make(chan struct{})}
	r.life, r.cancel = context.WithCancel(context.Background())
	err := r.register(ctx)
	if err == nil {
		if err = r.subscribe(ctx, joinTries); err == nil {
			err = r.start(ctx, history)
		}
		defer func() { go r.stay() }() // after a failure, it only leaves
	}
	if err != nil {
		r.end(err)
		return nil, fmt.Errorf("wkim: cannot join %q: %w", id, err)
	}
	return r, nil
}

// Channel is where to send messages for the room.
func (r *Room) Channel() Channel { return r.channel }

// Leave stops watching.
func (r *Room) Leave() { r.end(ErrLeft) }

// Viewers counts the connections in the room. It needs the client API.
func (r *Room) Viewers(ctx context.Context) (int, error) {
	if r.client.catchUp == nil {
		return 0, errors.New("wkim: Viewers needs the client API: use DialWithCatchUp")
	}
	var info struct{ Viewers *int }
	api, err := r.client.ownAPI(ctx)
	if err == nil {
		err = api.call(ctx, "/room/info?channel_id="+url.QueryEscape(r.channel.ID), nil, &info)
	}
	if err != nil {
		return 0, err
	}
	if info.Viewers == nil {
		return 0, fmt.Errorf("wkim: the room %q is not accessible", r.channel.ID)
	}
	return *info.Viewers, nil
}

// register waits for an earlier Room with this id, whose unsubscribe must not follow the new subscribe.
func (r *Room) register(ctx context.Context) error {
	for {
		earlier, taken := r.client.rooms.LoadOrStore(r.channel, r)
		if !taken {
			return nil
		}
		if earlier.(*Room).life.Err() == nil {
			return errors.New("the room is joined already")
		}
		select {
		case <-earlier.(*Room).gone:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (r *Room) request(ctx context.Context, method string) error {
	id := randomID()
	_, err := r.client.exchange(ctx, outgoingFrame{id, encode(id, method, r.channel), make(chan frame, 1)})
	return err
}

// subscribe repeats temporary failures, without end if tries is 0.
func (r *Room) subscribe(ctx context.Context, tries int) error {
	for tried := 1; ; tried++ {
		err := r.request(ctx, "subscribe")
		// Not errors.Is: a wrapped Reason is that with which the client has ended.
		if tried == tries || err != ErrLost && err != ReasonSystemError && err != ReasonRateLimit {
			return err
		}
		if !backOff(ctx, tried) {
			return ctx.Err()
		}
	}
}

// stay joins again after each reconnect, and leaves at the end.
func (r *Room) stay() {
	for r.life.Err() == nil {
		select {
		case <-r.life.Done():
		case <-r.client.done:
			r.end(r.client.err)
		case <-r.lost:
			if err := r.subscribe(r.life, 0); err != nil {
				r.end(fmt.Errorf("wkim: cannot join %q again: %w", r.channel.ID, err))
			}
			r.change(func() { r.rejoined = true })
		}
	}
	_ = r.request(context.Background(), "unsubscribe") // a lost connection leaves too
	r.client.rooms.Delete(r.channel)
	close(r.gone)
}

// change wakes the callers of Receive.
func (r *Room) change(apply func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	apply()
	close(r.news)
	r.news = make(chan struct{})
}

func (r *Room) end(err error) {
	r.change(func() {
		if r.err == nil {
			r.err = err
		}
		r.cancel()
	})
}

func (c *Client) withRoom(channel Channel, use func(*Room)) {
	if r, found := c.rooms.Load(channel); found {
		use(r.(*Room))
	}
}

// noteSubscription follows the server's answers, because a channel of this type need not be a room.
func (c *Client) noteSubscription(result json.RawMessage) {
	var ack struct {
		Channel
		Action     int
		ReasonCode Reason
	}
	if json.Unmarshal(result, &ack) != nil || ack.Type != liveChannel || ack.ReasonCode != reasonSuccess {
		return
	}
	if ack.Action == 0 {
		c.watched[ack.Channel] = true
	} else {
		delete(c.watched, ack.Channel)
	}
}

func (c *Client) noteRoomLeft(event Event) {
	var left struct {
		ID     string `json:"channel_id"`
		Reason Reason
	}
	if event.Type == "room_left" && json.Unmarshal([]byte(event.Data), &left) == nil && left.Reason != 0 {
		channel := Channel{left.ID, liveChannel}
		delete(c.watched, channel)
		c.withRoom(channel, func(r *Room) { r.end(fmt.Errorf("wkim: removed from the room %q: %w", left.ID, left.Reason)) })
	}
}

// loseRooms makes the rooms join on the next connection. No connection is being served.
func (c *Client) loseRooms() {
	c.watched = map[Channel]bool{}
	c.rooms.Range(func(_, r any) bool {
		select {
		case r.(*Room).lost <- struct{}{}:
		default:
		}
		return true
	})
}
