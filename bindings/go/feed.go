package wkim

// #include "native.h"
import "C"

import (
	"context"
	"encoding/json"
)

// Change is one entry of the change feed. docs/features/feed.md lists the Key and Data of each Kind.
type Change struct {
	Position    uint64          `json:"position,string"`
	Kind        string          `json:"kind"`
	Generation  uint64          `json:"generation,string"` // of copy_begin and copy_end
	ChannelID   string          `json:"channel_id"`
	ChannelRaw  []byte          `json:"channel_id_base64"` // instead of ChannelID, if the id is not text
	ChannelType uint8           `json:"channel_type"`
	Key         json.RawMessage `json:"key"`
	Data        json.RawMessage `json:"data"` // null if the row is deleted
}

// FeedPage holds consecutive changes of one slot.
type FeedPage struct {
	Changes      []Change `json:"changes"`
	Cursor       string   `json:"cursor"`
	Epoch        uint64   `json:"epoch,string"`
	Lag          uint64   `json:"lag"`
	Copying      bool     `json:"copying"`
	More         bool     `json:"more"`
	Expired      bool     `json:"expired"`       // copy the slot again
	EpochChanged bool     `json:"epoch_changed"` // a backup was restored
}

// ReadFeed returns the changes after cursor; limit 0 means 1000. An empty cursor resumes at the
// consumer's acknowledgement, or starts a copy of the slot. It needs feed.on.
func (n *Node) ReadFeed(ctx context.Context, slot uint32, consumer, cursor string, limit uint32) (page FeedPage, err error) {
	raw, err := call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_feed_read(n.c, C.uint32_t(slot), a.text(consumer), a.text(cursor), C.uint32_t(limit), 0,
			a.queue, a.tag)
	}), replyJSON)
	if err == nil {
		err = json.Unmarshal(raw, &page)
	}
	return page, err
}

// AckFeed stores the consumer's cursor. An empty cursor removes the consumer from the slot.
func (n *Node) AckFeed(ctx context.Context, slot uint32, consumer, cursor string) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_feed_ack(n.c, C.uint32_t(slot), a.text(consumer), a.text(cursor), a.queue, a.tag)
	})
}
