package wkim

// #include "native.h"
import "C"

import (
	"context"
	"errors"
	"strings"
)

const (
	hookEventsKey = "webhook.inProcessEvents"
	reportEvent   = "msg.report"
	groupEvent    = "group.change"
	streamEvent   = "msg.stream"
	unreadEvent   = "msg.unread"
	sessionEvent  = "user.session.status"
)

// GroupEvent is an item of group.change. The fields from Ban on belong to single actions.
type GroupEvent struct {
	_           struct{}    // fields may be added
	Action      string      `json:"action"` // create, add, remove, leave, role, mute, settings or disband
	ChannelID   string      `json:"channel_id"`
	ChannelType ChannelType `json:"channel_type"`
	Operator    string      `json:"operator"` // empty for the back-end
	UIDs        []string    `json:"uids"`
	Owner       string      `json:"owner"`
	TimestampMs uint64      `json:"timestamp_ms"`
	Ban         bool        `json:"ban"`
	Role        string      `json:"role"`
	MuteUntil   int64       `json:"mute_until"`
	WhoAdds     string      `json:"who_adds"`
	WhoSends    string      `json:"who_sends"`
	MaxMembers  int         `json:"max_members"`
	URL         string      `json:"url"`
	History     string      `json:"history"`   // all or joined, from the change that has set it
	SlowMode    int64       `json:"slow_mode"` // of a room
}

// OnReport sets the handler of new reports, which runs like those of Hooks. The configuration key
// webhook.inProcessEvents must list msg.report. Reports that come before this call are retried.
func (n *Node) OnReport(handler func(context.Context, []Report) error) error {
	if handler == nil {
		return invalid("the handler is nil")
	}
	return onBatch(n, reportEvent, func(ctx context.Context, rows []reportRow) error { return handler(ctx, reportsOf(rows)) })
}

// OnGroupChange is OnReport for the event group.change.
func (n *Node) OnGroupChange(handler func(context.Context, []GroupEvent) error) error {
	return onBatch(n, groupEvent, handler)
}

// StreamEnd is an item of msg.stream: a streamed answer that has ended.
type StreamEnd struct {
	_       struct{} // fields may be added
	Message *Message
	State   string // finished, cancelled, failed or abandoned
	Text    string // of the lane "main"
	Private bool   // only its writer may see the text
}

type hookStreamEnd struct {
	hookMessage
	Meta    struct{ State string } `json:"event_meta"`
	Text    []byte                 `json:"stream_data"`
	Private uint8                  `json:"stream_private"`
}

// OnStreamEnd is OnReport for the event msg.stream.
func (n *Node) OnStreamEnd(handler func(context.Context, []StreamEnd) error) error {
	if handler == nil {
		return invalid("the handler is nil")
	}
	return onBatch(n, streamEvent, func(ctx context.Context, items []hookStreamEnd) error {
		ends := make([]StreamEnd, len(items))
		for i, item := range items {
			ends[i] = StreamEnd{Message: item.message(), State: item.Meta.State, Text: string(item.Text), Private: item.Private != 0}
		}
		return handler(ctx, ends)
	})
}

// Reminder is an item of msg.unread: a chat that has stayed unread for webhook.unreadAfter.
type Reminder struct {
	_        struct{} // fields may be added
	UID      string
	Channel  Channel // In a person chat, it names the other user.
	Unread   uint64
	Messages []*Message // up to five, newest first
	ID       string     // It is the same whenever this reminder arrives again.
}

type hookReminder struct {
	ID          string
	UID         string
	ChannelID   string      `json:"channel_id"`
	ChannelType ChannelType `json:"channel_type"`
	Unread      uint64
	Messages    []hookMessage
}

// OnUnread is OnReport for the event msg.unread.
func (n *Node) OnUnread(handler func(context.Context, []Reminder) error) error {
	if handler == nil {
		return invalid("the handler is nil")
	}
	return onBatch(n, unreadEvent, func(ctx context.Context, items []hookReminder) error {
		reminders := make([]Reminder, len(items))
		for i, item := range items {
			reminders[i] = Reminder{ID: item.ID, UID: item.UID, Channel: Channel{ID: item.ChannelID, Type: item.ChannelType}, Unread: item.Unread}
			for _, m := range item.Messages {
				reminders[i].Messages = append(reminders[i].Messages, m.message())
			}
		}
		return handler(ctx, reminders)
	})
}

// SessionStatus is an item of user.session.status: a connection that has opened or closed.
type SessionStatus struct {
	_           struct{} // fields may be added
	UID         string   `json:"uid"`
	DeviceFlag  uint8    `json:"device_flag"`
	DeviceID    string   `json:"device_id"`
	SessionID   uint64   `json:"session_id"`
	NodeID      NodeID   `json:"node_id"`
	Online      bool     `json:"online"`
	DeviceCount int      `json:"device_online_count"` // the user's connections with this flag afterwards
	TotalCount  int      `json:"total_online_count"`
	CloseReason string   `json:"close_reason"`
	ReasonCode  uint8    `json:"reason_code"` // This and Reason are of its DISCONNECT.
	Reason      string   `json:"reason"`
	TimestampMs uint64   `json:"timestamp_ms"`
}

// OnSessionStatus is OnReport for the event user.session.status.
func (n *Node) OnSessionStatus(handler func(context.Context, []SessionStatus) error) error {
	return onBatch(n, sessionEvent, handler)
}

type batchHandler func(ctx context.Context, body []byte) error

func onBatch[T any](n *Node, event string, handler func(context.Context, []T) error) error {
	d, listed := n.dispatcher, false
	if d != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		_, listed = d.listed[event]
	}
	if !listed {
		return invalid("this handler needs an embedded node with %s in the configuration key %s", event, hookEventsKey)
	}
	if handler == nil {
		return invalid("the handler is nil")
	}
	d.listed[event] = func(ctx context.Context, body []byte) error {
		items, err := decoded[[]T](body, nil)
		if err != nil {
			return err
		}
		return handler(ctx, items)
	}
	return nil
}

func (d *dispatcher) handleBatch(ctx context.Context, r hookRequest) error {
	d.mu.Lock()
	handler := d.listed[r.event]
	d.mu.Unlock()
	if handler == nil {
		return errors.New("OnReport, OnGroupChange, OnStreamEnd, OnUnread or OnSessionStatus has not been called yet")
	}
	return handler(ctx, r.body)
}

func hookEvents(config *C.wkim_config) (events []string) {
	var a arguments
	defer a.free()
	var item *C.char
	for i := C.size_t(0); i < C.wkim_config_list(config, a.cString(hookEventsKey), i, &item); i++ {
		events = append(events, C.GoString(item))
	}
	return events
}

// addHookEvents adds the events of h to those that the complete configuration lists.
func addHookEvents(config *C.wkim_config, h Hooks) error {
	if len(h.events()) == 0 {
		return nil
	}
	return set(config, hookEventsKey, strings.Join(append(hookEvents(config), h.events()...), " "))
}
