package wkim

// #include "native.h"
import "C"

import (
	"iter"
	"sync"
	"time"
)

// StoreReader reads the data directory of a stopped node, or a backup, in constant memory. It never
// changes the data. No node can start on the directory until Close.
//
// Its listing methods return iterators. An error is yielded once and ends the iteration. An empty id
// or the zero Channel selects everything; a person channel is named by both users, as "alice@bob".
type StoreReader struct {
	BackupTime    time.Time // zero for a data directory
	Slots         int       // that can be read; a member of a large cluster holds only some
	SlotCount     int
	ClusterMember bool // the directory is one replica, and may lack the last acknowledged writes

	mu sync.Mutex // a reader and its cursors allow one call at a time
	c  *C.wkim_store
}

// OpenStore opens a data directory or a backup. scratchDir needs room for the unpacked backup or the
// node's log; if empty, it is the system's temporary directory. ErrBusy means that a node is running.
func OpenStore(dir, scratchDir string) (*StoreReader, error) {
	paths, err := terminated(dir, scratchDir)
	if err != nil {
		return nil, err
	}
	if scratchDir == "" {
		paths[1] = nil
	}
	var store *C.wkim_store
	if err := failure(checked(func() C.int { return C.wkim_store_open(&store, paths[0], paths[1]) })); err != nil {
		return nil, err
	}
	info := C.wkim_store_get_info(store)
	return &StoreReader{BackupTime: timeOf(info.backup_ms), Slots: int(info.slots), SlotCount: int(info.slot_count),
		ClusterMember: info.cluster_member != 0, c: store}, nil
}

// Close releases the directory. Running iterations end with ErrStopped.
func (s *StoreReader) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	C.wkim_store_close(s.c)
	s.c = nil
	return nil
}

func (s *StoreReader) locked(do func() C.int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.c == nil {
		return &Error{Code: ErrStopped, Text: "the store reader is closed"}
	}
	return failure(checked(do))
}

func (s *StoreReader) closeCursor(cursor *C.wkim_store_cursor) {
	s.mu.Lock()
	defer s.mu.Unlock()
	C.wkim_store_cursor_close(cursor)
}

func iterate[T any](s *StoreReader, kind C.int, id string, channelType C.uint8_t,
	read func(*C.wkim_store_cursor) T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var a arguments
		defer a.free()
		var cursor *C.wkim_store_cursor
		err := s.locked(func() C.int { return C.wkim_store_cursor_open(&cursor, s.c, kind, a.text(id), channelType) })
		defer s.closeCursor(cursor)
		for err == nil {
			var item T
			var found C.int
			err = s.locked(func() C.int {
				if found = C.wkim_store_cursor_next(cursor); found > 0 {
					item = read(cursor)
				}
				return found
			})
			if err == nil && (found == 0 || !yield(item, nil)) {
				return
			}
		}
		var none T
		yield(none, err)
	}
}

// StoredChannel is a channel that was created, or that has members or messages.
type StoredChannel struct {
	Channel
	ChannelInfo
	LastSeq          uint64
	Created, Updated time.Time
}

// Channels iterates over all channels.
func (s *StoreReader) Channels() iter.Seq2[StoredChannel, error] {
	return iterate(s, C.WKIM_STORE_CHANNELS, "", 0, func(cursor *C.wkim_store_cursor) StoredChannel {
		c := C.wkim_store_cursor_channel(cursor)
		return StoredChannel{Channel: Channel{text(c.channel_id), ChannelType(c.channel_type)},
			ChannelInfo: ChannelInfo{Flags: uint32(c.flags), Subscribers: uint64(c.subscribers)},
			LastSeq:     uint64(c.last_message_seq), Created: timeOf(c.created_ms), Updated: timeOf(c.updated_ms)}
	})
}

// StoredMember is an entry of one of a channel's lists.
type StoredMember struct {
	Member
	Channel Channel
	List    List
}

// Members iterates over the three lists of a channel.
func (s *StoreReader) Members(c Channel) iter.Seq2[StoredMember, error] {
	return iterate(s, C.WKIM_STORE_MEMBERS, c.ID, c.kind(), func(cursor *C.wkim_store_cursor) StoredMember {
		m := C.wkim_store_cursor_member(cursor)
		return StoredMember{Member: Member{text(m.uid), timeOf(m.created_ms)},
			Channel: Channel{text(m.channel_id), ChannelType(m.channel_type)}, List: List(m.list)}
	})
}

// Messages iterates over the messages of a channel, oldest first.
func (s *StoreReader) Messages(c Channel) iter.Seq2[*Message, error] {
	return iterate(s, C.WKIM_STORE_MESSAGES, c.ID, c.kind(), func(cursor *C.wkim_store_cursor) *Message {
		return readMessage(C.wkim_store_cursor_message(cursor))
	})
}

// Users iterates over the uids that were ever given a token.
func (s *StoreReader) Users() iter.Seq2[string, error] {
	return iterate(s, C.WKIM_STORE_USERS, "", 0, func(cursor *C.wkim_store_cursor) string {
		return text(C.wkim_store_cursor_user(cursor).uid)
	})
}

// StoredConversation is a user's position in a channel.
type StoredConversation struct {
	UID                 string
	Channel             Channel
	ReadSeq, DeletedSeq uint64
	Deleted             bool
	Created, Updated    time.Time
}

// Conversations iterates over the conversations of a user.
func (s *StoreReader) Conversations(uid string) iter.Seq2[StoredConversation, error] {
	return iterate(s, C.WKIM_STORE_CONVERSATIONS, uid, 0, func(cursor *C.wkim_store_cursor) StoredConversation {
		c := C.wkim_store_cursor_conversation(cursor)
		return StoredConversation{UID: text(c.uid), Channel: Channel{text(c.channel_id), ChannelType(c.channel_type)},
			ReadSeq: uint64(c.read_to_seq), DeletedSeq: uint64(c.deleted_to_seq), Deleted: c.deleted != 0,
			Created: timeOf(c.created_ms), Updated: timeOf(c.updated_ms)}
	})
}

// Records iterates over the records of a partition, in key order.
func (s *StoreReader) Records(partition string) iter.Seq2[Record, error] {
	return iterate(s, C.WKIM_STORE_RECORDS, partition, 0, func(cursor *C.wkim_store_cursor) Record {
		return readRecord(C.wkim_store_cursor_record(cursor))
	})
}
