package wkim_test

import (
	"encoding/json"
	"net"
	"strings"
	"time"

	"wkim"
)

// client is an app for tests and examples.  It speaks JSON-RPC, as the easy SDKs do.
type client struct {
	net.Conn
	in    *json.Decoder
	heard []string
}

func newClient(conn net.Conn, err error) *client {
	check(err)
	check(conn.SetDeadline(time.Now().Add(time.Minute)))
	return &client{Conn: conn, in: json.NewDecoder(conn)}
}

// dial connects to the first address of the node.
func dial(node *wkim.Node) *client {
	return newClient(net.Dial("tcp", strings.TrimPrefix(node.Addresses()[0], "tcp://")))
}

// The reason of a call that got no answer because the connection ended.
const closed = -1

// read gives the reason of an answer, or 0 after a message.
func (c *client) read() int {
	var frame struct {
		Method string
		Params struct{ Payload []byte }
		Result struct{ ReasonCode int }
		Error  struct{ Code int }
	}
	if c.in.Decode(&frame) != nil {
		return closed
	}
	if frame.Method == "recv" {
		c.heard = append(c.heard, (&wkim.Message{Payload: frame.Params.Payload}).Text())
	}
	return frame.Result.ReasonCode + frame.Error.Code
}

func (c *client) call(method string, params map[string]any) (reason int) {
	request, err := json.Marshal(map[string]any{"id": "1", "method": method, "params": params})
	check(err)
	_, err = c.Write(request)
	check(err)
	for reason == 0 {
		reason = c.read()
	}
	return reason
}

func (c *client) login(uid, token string) (reason int) {
	return c.call("connect", map[string]any{"uid": uid, "token": token, "deviceId": "phone"})
}

func (c *client) say(to, text string) (reason int) {
	return c.call("send", map[string]any{"channelId": to, "channelType": 1, "payload": wkim.Text(text)})
}

// hear waits for the first message.
func (c *client) hear() string {
	for len(c.heard) == 0 {
		if c.read() == closed {
			return "the connection ended"
		}
	}
	return c.heard[0]
}
