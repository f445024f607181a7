package wkim

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Hooks receive the webhook events as function calls. Unlike Events they are durable: an event is
// delivered again, also after a restart or on another node, until its handler returns nil.
//
// Each call has its own goroutine, and may begin before Start returns. Calls for one channel or user
// come in order, but later events may overtake one that keeps failing. The context ends after
// webhook.requestTimeout or with the node. Errors and panics are logged.
// Every node of a cluster needs the same hooks.
type Hooks struct {
	// Offline gets a message and the recipients who were not connected (msg.offline).
	Offline func(ctx context.Context, n *Node, m *Message, uids []string) error
	// Stored gets every stored message, in batches (msg.notify).
	Stored func(ctx context.Context, n *Node, messages []*Message) error
	// Presence gets logins and disconnects, in batches (user.onlinestatus).
	Presence func(ctx context.Context, n *Node, changes []Presence) error
	// GivenUp gets the JSON body of an event that is no longer retried. If nil, the body is logged.
	GivenUp func(ctx context.Context, event string, body []byte) error
}

const (
	offlineEvent  = "msg.offline"
	storedEvent   = "msg.notify"
	presenceEvent = "user.onlinestatus"
)

// events returns the events that have a handler.
func (h *Hooks) events() (names []string) {
	if h.Offline != nil {
		names = append(names, offlineEvent)
	}
	if h.Stored != nil {
		names = append(names, storedEvent)
	}
	if h.Presence != nil {
		names = append(names, presenceEvent)
	}
	return names
}

func (h *Hooks) handle(ctx context.Context, n *Node, r hookRequest) error {
	switch {
	case r.givenUp && h.GivenUp != nil:
		return h.GivenUp(ctx, r.event, r.body)
	case r.givenUp:
		n.log.Printf("wkim: error: gave up on %s: %s", r.event, r.body)
	case r.event == offlineEvent && h.Offline != nil:
		message, uids, err := parseOffline(r.body)
		if err != nil {
			return err
		}
		return h.Offline(ctx, n, message, uids)
	case r.event == storedEvent && h.Stored != nil:
		messages, err := parseStored(r.body)
		if err != nil {
			return err
		}
		return h.Stored(ctx, n, messages)
	case r.event == presenceEvent && h.Presence != nil:
		changes, err := parsePresence(r.body)
		if err != nil {
			return err
		}
		return h.Presence(ctx, n, changes)
	}
	return nil
}

// hookMessage is a message in a webhook body.
type hookMessage struct {
	Header struct {
		NoPersist uint8 `json:"no_persist"`
		RedDot    uint8 `json:"red_dot"`
		SyncOnce  uint8 `json:"sync_once"`
	}
	ID          int64       `json:"message_id"`
	Seq         uint64      `json:"message_seq"`
	ClientMsgNo string      `json:"client_msg_no"`
	From        string      `json:"from_uid"`
	ChannelID   string      `json:"channel_id"`
	ChannelType ChannelType `json:"channel_type"`
	Setting     uint8
	Topic       string
	Timestamp   int64
	Payload     []byte
}

const commandSuffix = "____cmd"

func (h *hookMessage) message() *Message {
	m := &Message{ID: h.ID, Seq: h.Seq, Time: time.Unix(h.Timestamp, 0), From: h.From,
		To:          Channel{strings.TrimSuffix(h.ChannelID, commandSuffix), h.ChannelType},
		Flags:       h.Header.NoPersist*FlagNoPersist | h.Header.RedDot*FlagRedDot | h.Header.SyncOnce*FlagSyncOnce,
		ClientMsgNo: h.ClientMsgNo, Topic: h.Topic, Setting: h.Setting, Payload: h.Payload}
	if m.From == "" {
		m.From = SystemUID
	}
	if h.Header.SyncOnce != 0 {
		m.stored = m.To.ID + commandSuffix
	}
	return m
}

func parseOffline(body []byte) (*Message, []string, error) {
	var offline struct {
		hookMessage
		UIDs       []string `json:"to_uids"`
		Compressed []byte   `json:"compress_to_uids"`
	}
	if err := json.Unmarshal(body, &offline); err != nil {
		return nil, nil, err
	}
	if len(offline.Compressed) > 0 {
		list, err := gzip.NewReader(bytes.NewReader(offline.Compressed))
		if err == nil {
			err = json.NewDecoder(list).Decode(&offline.UIDs)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return offline.message(), offline.UIDs, nil
}

func parseStored(body []byte) (messages []*Message, err error) {
	var rows []hookMessage
	err = json.Unmarshal(body, &rows)
	for i := range rows {
		messages = append(messages, rows[i].message())
	}
	return messages, err
}

// A row is uid-device-online-connection-deviceCount-userCount. The uid may contain hyphens.
var presenceRow = regexp.MustCompile(`(?s)^(.*)-(\d+)-([01])-\d+-\d+-(\d+)$`)

func parsePresence(body []byte) (changes []Presence, err error) {
	var rows []string
	if err := json.Unmarshal(body, &rows); err != nil {
		return nil, err
	}
	for _, row := range rows {
		fields := presenceRow.FindStringSubmatch(row)
		if fields == nil {
			return nil, fmt.Errorf("malformed presence row %q", row)
		}
		p := Presence{UID: fields[1]}
		if _, err := fmt.Sscan(strings.Join(fields[2:], " "), &p.Device, &p.Online, &p.Connections); err != nil {
			return nil, err
		}
		changes = append(changes, p)
	}
	return changes, nil
}
