// Package client is a WebSocket client for bots and tests. It needs neither cgo nor libwkim.
package client

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"sync"
	"sync/atomic"
)

// Options says who logs in, and where. URLs and UID are required.
type Options struct {
	URLs       []string // ws:// or wss://; they are tried in turn
	UID, Token string
	TokenFunc  func(context.Context) (string, error) // gives the token for each login instead
	DeviceFlag uint8                                 // 0: app, 1: web, 2: PC
	DeviceID   string                                // empty: one is made
	TLS        *tls.Config
	OnConnect  func()      // runs on its own goroutine after each login
	OnEvent    func(Event) // must not block or call the client
	Log        *log.Logger // gets failed reconnects; nil means the standard logger
	// IgnoreGaps makes Dial's client neither fetch nor report what it has missed during a reconnect.
	IgnoreGaps bool
}

var (
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("wkim: the client is closed")
	// ErrLost is returned for a NoPersist message whose answer was lost with the connection.
	ErrLost = errors.New("wkim: the connection was lost")
	// ErrGap is returned by Receive in the place of messages that could not be fetched. The client goes on.
	ErrGap = errors.New("wkim: messages may have been missed during a reconnect: " +
		"use DialWithCatchUp with the URL of the client API, or set IgnoreGaps")
)

const (
	unreadMax       = 100000
	rememberedIDs   = 10000
	requestBytesMax = 1 << 20 // the server closes the connection after a longer one
)

// Client is one device of a user. After a lost connection it logs in again and repeats unanswered
// sends. A kick or a refused login ends it. Any goroutine may use it.
type Client struct {
	options Options
	cancel  context.CancelFunc
	done    chan struct{}
	err     error         // why it has ended; set before done is closed
	unread  chan *Message // nil stands for a gap
	outbox  chan outgoingFrame
	catchUp *catchUp // nil: off
	turns   *turns

	findsAPI   bool         // the server is asked where the client API is, and gaps are reported
	namedAPI   atomic.Value // the URL from the latest login that has named one
	loginToken atomic.Value // for that API, since asking for another token may end the connection's

	inbox   sync.Mutex
	seen    [2]map[int64]bool // recent message ids, and the generation before
	fetched map[int64]bool    // ids of the latest catch-up, however many
	behind  bool              // a catch-up is due
	inGap   bool              // the last entry of unread was a gap
	held    []*Message        // what has arrived meanwhile

	rooms   sync.Map         // *Room by Channel
	watched map[Channel]bool // by this connection; only its reader uses it

	mu      sync.Mutex
	waiting map[string]chan frame // by request id
}

// Dial returns when the user is logged in. It tries each URL once; ctx only limits that.
// After each reconnect the client fetches the stored messages that it has missed, from the client API that
// the server names. Receive returns them before newer ones, or ErrGap if that API cannot be used.
func Dial(ctx context.Context, o Options) (*Client, error) { return dial(ctx, o, nil) }

// DialWithCatchUp is Dial with the client API at apiURLs. The client waits for that API, and never has a gap.
func DialWithCatchUp(ctx context.Context, o Options, apiURLs ...string) (*Client, error) {
	catchUp, err := newCatchUp(o, apiURLs)
	if err != nil {
		return nil, err
	}
	return dial(ctx, o, catchUp)
}

func dial(ctx context.Context, o Options, catchUp *catchUp) (*Client, error) {
	if o.DeviceID == "" {
		o.DeviceID = randomID()
	}
	if o.Log == nil {
		o.Log = log.Default()
	}
	c := &Client{options: o, done: make(chan struct{}), unread: make(chan *Message, unreadMax),
		outbox: make(chan outgoingFrame), waiting: map[string]chan frame{}, catchUp: catchUp, watched: map[Channel]bool{},
		turns: &turns{requests: make(chan struct{}, requestsMax)}, findsAPI: catchUp == nil && !o.IgnoreGaps}
	conn, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	if c.findsAPI {
		err = c.startNamedAPI(ctx)
	} else if catchUp != nil {
		err = catchUp.start(ctx)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	life, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	go func() {
		defer close(c.done)
		c.err = c.run(life, conn)
	}()
	return c, nil
}

func randomID() string {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		panic(err)
	}
	return hex.EncodeToString(id[:])
}

// Close ends the connection.
func (c *Client) Close() error {
	c.cancel()
	<-c.done
	return nil
}

// Send returns when the message is stored. A refusal is a Reason. If ctx ends, the outcome is unknown.
func (c *Client) Send(ctx context.Context, m Outgoing) (Sent, error) {
	return c.send(ctx, m, "", false)
}

// SendTopic is Send with a topic. That of a received Message keeps the answer in its thread, and
// ThreadTopic starts one. An empty topic is none.
func (c *Client) SendTopic(ctx context.Context, m Outgoing, topic string) (Sent, error) {
	return c.send(ctx, m, topic, false)
}

// ThreadTopic is the topic of a reply to the message with this Seq.
func ThreadTopic(root uint64) string { return fmt.Sprintf("re:%d", root) }

func (c *Client) send(ctx context.Context, m Outgoing, topic string, stream bool) (Sent, error) {
	var setting fields
	if topic != "" || stream {
		setting = fields{"topic": topic != "", "stream": stream}
	}
	if m.ClientMsgNo == "" {
		m.ClientMsgNo = randomID()
	}
	sent, id := Sent{ClientMsgNo: m.ClientMsgNo}, randomID()
	text := encode(id, "send", struct {
		Outgoing
		Topic   string `json:"topic,omitempty"`
		Setting fields `json:"setting,omitempty"`
	}{m, topic, setting})
	if len(text) > requestBytesMax {
		return sent, fmt.Errorf("wkim: the encoded message has %d bytes, at most %d fit", len(text), requestBytesMax)
	}
	for ctx.Err() == nil {
		response, err := c.exchange(ctx, outgoingFrame{id, text, make(chan frame, 1)})
		if err == nil {
			err = json.Unmarshal(response.Result, &sent)
		}
		if err == nil && !m.Header.SyncOnce {
			c.withRoom(m.Channel, func(r *Room) { r.noteSent(sent.Seq) })
		}
		if !errors.Is(err, ErrLost) || m.Header.NoPersist {
			return sent, err
		}
	}
	return sent, ctx.Err()
}

// exchange sends a request on the current connection, or on the next one if there is none.
func (c *Client) exchange(ctx context.Context, request outgoingFrame) (frame, error) {
	select {
	case c.outbox <- request:
	case <-c.done:
		return frame{}, c.err
	case <-ctx.Done():
		return frame{}, ctx.Err()
	}
	select {
	case response, answered := <-request.response:
		if !answered {
			return response, ErrLost
		}
		if response.Error != nil && response.Error.Code > 0 { // a refusal, with the server's switch easySdk
			return response, response.Error.Code
		}
		return response, response.failure()
	case <-ctx.Done():
		return frame{}, ctx.Err()
	}
}

// Reply answers in the chat of m; a notice without a sender is answered to the system account.
func (c *Client) Reply(ctx context.Context, m *Message, payload []byte) (Sent, error) {
	return c.Send(ctx, Outgoing{Channel: m.chat(), Payload: payload, Header: Header{RedDot: true}})
}

// Receive returns the next message. Once the client has ended and all are read, it returns the cause.
// After ErrGap it can be called again.
func (c *Client) Receive(ctx context.Context) (*Message, error) {
	select {
	case m := <-c.unread:
		return messageOrGap(m)
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-c.done:
	}
	select {
	case m := <-c.unread:
		return messageOrGap(m)
	default:
		return nil, c.err
	}
}
