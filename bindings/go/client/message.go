package client

import (
	"encoding/json"
	"fmt"
)

const systemUID = "____system"

// Channel is a chat as this client names it.
type Channel struct {
	ID   string `json:"channelId"`
	Type uint8  `json:"channelType"`
}

// Person is the chat with another user.
func Person(uid string) Channel { return Channel{uid, 1} }

// Group is the chat of a group.
func Group(id string) Channel { return Channel{id, 2} }

// Header holds the flags of a message.
type Header struct {
	NoPersist bool `json:"noPersist"`
	RedDot    bool `json:"redDot"`
	SyncOnce  bool `json:"syncOnce"`
}

// Outgoing is a message to send.
type Outgoing struct {
	Channel
	Payload       []byte `json:"payload"`
	ClientMsgNo   string `json:"clientMsgNo"` // empty: one is made
	Header        Header `json:"header"`
	ExpireSeconds uint32 `json:"expire"`
}

// Sent says where a message was stored.
type Sent struct {
	ID          int64  `json:"messageId,string"`
	Seq         uint64 `json:"messageSeq"`
	ClientMsgNo string `json:"clientMsgNo"`
}

// Message is a received message.
type Message struct {
	Channel
	ID          int64  `json:"messageId,string"`
	Seq         uint64 `json:"messageSeq"`
	ClientMsgNo string `json:"clientMsgNo"`
	From        string `json:"fromUid"`
	Timestamp   int64  `json:"timestamp"` // Unix seconds
	Topic       string `json:"topic"`
	Header      Header `json:"header"`
	Payload     []byte `json:"payload"`
}

// decodeMessage reads the params of "recv". With the server's switch easySdk, a payload can be a JSON
// object and the system account has a name. The app gets the same message from both forms.
func decodeMessage(params []byte) (Message, error) {
	var wire struct {
		Message
		Payload json.RawMessage `json:"payload"`
	}
	err := json.Unmarshal(params, &wire)
	m := wire.Message
	if m.Channel == systemChat {
		m.Channel = Person("")
	}
	if m.From == systemUID {
		m.From = ""
	}
	if err != nil || len(wire.Payload) == 0 {
		return m, err
	}
	if wire.Payload[0] == '{' {
		m.Payload = wire.Payload
		return m, nil
	}
	err = json.Unmarshal(wire.Payload, &m.Payload)
	return m, err
}

// chat is the channel under its full name: the server leaves that of the system account out.
func (m *Message) chat() Channel {
	if m.Channel == Person("") {
		return systemChat
	}
	return m.Channel
}

// Event is a piece of a streamed message, or another notice from the server.
type Event struct{ ID, Type, Data string }

// Reason is the server's code for a refused login or message, or for a kick.
type Reason int

// Common reasons. Package wkim lists all of them.
const (
	reasonSuccess       Reason = 1
	ReasonAuthFail      Reason = 2
	ReasonNotSubscriber Reason = 3
	ReasonInDenylist    Reason = 4
	ReasonNotAllowSend  Reason = 11
	ReasonKick          Reason = 12
	ReasonTokenQuery    Reason = 14
	ReasonSystemError   Reason = 15
	ReasonRateLimit     Reason = 22
)

func (r Reason) Error() string { return fmt.Sprintf("refused with reason %d", int(r)) }

// Text makes the payload that client SDKs show as text.
func Text(s string) []byte {
	payload, _ := json.Marshal(map[string]any{"type": 1, "content": s}) // cannot fail
	return payload
}

// Text is what a person typed; "" for pictures, commands and everything else.
func (m *Message) Text() (text string) {
	var members map[string]any
	if json.Unmarshal(m.Payload, &members) == nil && members["type"] == 1.0 {
		text, _ = members["content"].(string)
	}
	return text
}
