package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/gorilla/websocket"
)

const (
	pingInterval   = 30 * time.Second
	connectTimeout = 10 * time.Second
	pauseMax       = 5 * time.Second
)

// frame is a JSON-RPC response or notification.
type frame struct {
	ID, Method     string
	Params, Result json.RawMessage
	Error          *struct {
		Code    Reason
		Message string
	}
}

type outgoingFrame struct {
	id       string
	text     []byte
	response chan frame // closed if the connection is lost
}

func encode(id, method string, params any) []byte {
	request := map[string]any{"method": method, "params": params}
	if id != "" {
		request["id"] = id
	}
	text, _ := json.Marshal(request) // cannot fail for the types of this package
	return text
}

func (f frame) failure() error {
	var result struct{ ReasonCode Reason }
	if f.Error != nil {
		return fmt.Errorf("wkim: %s: %w", f.Error.Message, f.Error.Code)
	}
	if err := json.Unmarshal(f.Result, &result); err != nil || result.ReasonCode == reasonSuccess {
		return err
	}
	return result.ReasonCode
}

// isFinal reports whether another login would be refused too.
func isFinal(err error) bool {
	reason, ok := errors.AsType[Reason](err)
	return ok && reason != ReasonTokenQuery && reason != ReasonSystemError && reason != ReasonRateLimit
}

func (c *Client) logIn(ctx context.Context, url string) (conn *websocket.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	o := c.options
	if o.TokenFunc != nil {
		if o.Token, err = o.TokenFunc(ctx); err != nil {
			return nil, err
		}
	}
	if conn, _, err = (&websocket.Dialer{TLSClientConfig: o.TLS}).DialContext(ctx, url, nil); err != nil {
		return nil, err
	}
	result := make(chan error, 1)
	go func(conn *websocket.Conn) { result <- c.handshake(conn, url, o) }(conn)
	select {
	case err = <-result:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

func (c *Client) handshake(conn *websocket.Conn, url string, o Options) error {
	var response frame
	login := map[string]any{"uid": o.UID, "token": o.Token, "deviceId": o.DeviceID, "deviceFlag": o.DeviceFlag}
	if c.findsAPI {
		login["clientApi"] = 1
	}
	if err := conn.WriteMessage(websocket.TextMessage, encode("login", "connect", login)); err != nil {
		return err
	}
	if err := conn.ReadJSON(&response); err != nil {
		return err
	}
	c.loginToken.Store(o.Token)
	var result struct{ ClientAPI string }
	_ = json.Unmarshal(response.Result, &result) // failure reports a malformed result
	if named := namedURL(url, result.ClientAPI); named != "" {
		c.namedAPI.Store(named)
	}
	return response.failure()
}

// connect tries each URL once.
func (c *Client) connect(ctx context.Context) (conn *websocket.Conn, err error) {
	err = errors.New("wkim: Options.URLs is empty")
	for _, url := range c.options.URLs {
		if conn, err = c.logIn(ctx, url); err == nil {
			return conn, nil
		}
		if err = fmt.Errorf("wkim: cannot log in over JSON-RPC at %s: %w", url, err); isFinal(err) {
			break
		}
	}
	return nil, err
}

// backOff pauses after so many tries, and returns false if ctx ends first.
func backOff(ctx context.Context, tried int) bool {
	pause := pauseMax
	if tried < 7 {
		pause = 50 * time.Millisecond << tried
	}
	return sleep(ctx, pause-rand.N(pause/2))
}

func (c *Client) reconnect(ctx context.Context) (*websocket.Conn, error) {
	for tried := 1; ; tried++ {
		if !backOff(ctx, tried) {
			return nil, ErrClosed
		}
		conn, err := c.connect(ctx)
		if err == nil || isFinal(err) {
			return conn, err
		}
		c.options.Log.Print(err)
	}
}

// run serves one connection after another, and returns why the client has ended.
func (c *Client) run(ctx context.Context, conn *websocket.Conn) (err error) {
	for err == nil {
		if c.options.OnConnect != nil {
			go c.options.OnConnect()
		}
		if err = c.serve(ctx, conn); err == nil {
			c.fallBehind()
			c.loseRooms()
			conn, err = c.reconnect(ctx)
		}
		if err == nil && c.findsAPI && c.catchUp == nil {
			if err = c.reportGap(); err != nil {
				_ = conn.Close()
			}
		}
	}
	return err
}

// serve returns nil when the connection is lost.
func (c *Client) serve(ctx context.Context, conn *websocket.Conn) error {
	ctx, cancel := context.WithCancel(ctx)
	receipts, written := make(chan []byte, 1024), make(chan struct{})
	go func() {
		<-ctx.Done()
		_ = conn.Close()
	}()
	go func() {
		defer close(written)
		c.write(ctx, conn, receipts)
	}()
	caughtUp := make(chan error, 1)
	go func(behind bool) {
		defer close(caughtUp)
		if !behind {
			return
		}
		if err := c.fetchMissed(ctx); err != nil {
			caughtUp <- err
			cancel()
		}
	}(c.behind)
	err := c.read(conn, func(receipt []byte) {
		select {
		case receipts <- receipt:
		case <-written:
		}
	})
	cancel()
	<-written
	if failed := <-caughtUp; err == nil {
		err = failed
	}
	for id, response := range c.waiting {
		close(response)
		delete(c.waiting, id)
	}
	return err
}

// write ends at an error. The reader goes on, since a kick may be waiting for it.
func (c *Client) write(ctx context.Context, conn *websocket.Conn, receipts <-chan []byte) {
	ping := time.NewTicker(pingInterval)
	defer ping.Stop()
	for {
		var text []byte
		select {
		case text = <-receipts:
		case request := <-c.outbox:
			c.mu.Lock()
			c.waiting[request.id], text = request.response, request.text
			c.mu.Unlock()
		case <-ping.C:
			text = encode("ping", "ping", struct{}{})
		case <-ctx.Done():
			return
		}
		if conn.SetWriteDeadline(time.Now().Add(2*pingInterval)) != nil ||
			conn.WriteMessage(websocket.TextMessage, text) != nil {
			return
		}
	}
}

func (c *Client) read(conn *websocket.Conn, acknowledge func([]byte)) (err error) {
	for err == nil {
		var f frame
		if conn.SetReadDeadline(time.Now().Add(2*pingInterval)) != nil || conn.ReadJSON(&f) != nil {
			break
		}
		err = c.handle(f, acknowledge)
	}
	return err
}

func (c *Client) handle(f frame, acknowledge func([]byte)) error {
	switch f.Method {
	case "recv":
		m, err := decodeMessage(f.Params)
		if err != nil {
			return err
		}
		if c.watched[m.Channel] {
			c.withRoom(m.Channel, func(r *Room) { r.arrived(&m) })
			return nil
		}
		acknowledge(encode("", "recvack",
			map[string]any{"header": m.Header, "messageId": fmt.Sprint(m.ID), "messageSeq": m.Seq}))
		return c.arrived(&m)
	case "event":
		var event Event
		if json.Unmarshal(f.Params, &event) != nil {
			return nil
		}
		c.noteRoomLeft(event)
		if c.options.OnEvent != nil {
			c.options.OnEvent(event)
		}
	case "disconnect":
		var end struct {
			ReasonCode Reason
			Reason     string
		}
		_ = json.Unmarshal(f.Params, &end)
		return fmt.Errorf("wkim: the server ended the session (%s): %w", end.Reason, end.ReasonCode)
	default:
		c.noteSubscription(f.Result)
		c.mu.Lock()
		defer c.mu.Unlock()
		if response := c.waiting[f.ID]; response != nil {
			response <- f
			delete(c.waiting, f.ID)
		}
	}
	return nil
}
