package wkim

// #include "native.h"
import "C"

import (
	"context"
	"errors"
)

// Size limits of a record, in bytes.
const (
	MaxPartitionSize = C.WKIM_STORE_PARTITION_MAX
	MaxKeySize       = C.WKIM_STORE_KEY_MAX
	MaxValueSize     = C.WKIM_STORE_VALUE_MAX
)

// Record is a value that the application keeps in the cluster.
type Record struct {
	Partition, Key string
	Value          []byte
	Version        uint64 // never 0; grows with each write
}

func readRecord(r *C.wkim_record) Record {
	return Record{Partition: text(r.partition), Key: text(r.key), Value: copyOf(r.value), Version: uint64(r.version)}
}

func recordAt(r *C.wkim_reply, i C.size_t) Record { return readRecord(C.wkim_reply_record(r, i)) }

func recordVersion(r *C.wkim_reply) uint64 { return uint64(C.wkim_reply_record(r, 0).version) }

// Store accesses the records of one partition. They are replicated, and every call is linearizable.
// After ErrTimeout, ErrUnknown, ErrStopped or a context error, a write may or may not have happened.
type Store struct {
	node      *Node
	partition string
}

// Store returns a partition. Name it by a uid or group id to keep it in that user's or group's slot.
func (n *Node) Store(partition string) Store { return Store{n, partition} }

// Get returns a record, or ErrNotFound.
func (s Store) Get(ctx context.Context, key string) (Record, error) {
	return call(ctx, s.node, request(func(a *arguments) C.int {
		return C.wkim_store_get(s.node.c, a.text(s.partition), a.text(key), a.queue, a.tag)
	}), func(r *C.wkim_reply) Record { return recordAt(r, 0) })
}

// Put creates or replaces a record and returns its new version.
func (s Store) Put(ctx context.Context, key string, value []byte) (uint64, error) {
	return call(ctx, s.node, request(func(a *arguments) C.int {
		return C.wkim_store_put(s.node.c, a.text(s.partition), a.text(key), a.bytes(value), a.queue, a.tag)
	}), recordVersion)
}

// Delete removes a record. A missing record is not an error.
func (s Store) Delete(ctx context.Context, key string) error {
	return s.node.exec(ctx, func(a *arguments) C.int {
		return C.wkim_store_delete(s.node.c, a.text(s.partition), a.text(key), a.queue, a.tag)
	})
}

// CompareAndSwap is Put if the record has this version, and otherwise fails with ErrConflict.
// Version 0 requires that the record does not exist.
func (s Store) CompareAndSwap(ctx context.Context, key string, version uint64, value []byte) (uint64, error) {
	return call(ctx, s.node, request(func(a *arguments) C.int {
		return C.wkim_store_compare_and_swap(s.node.c, a.text(s.partition), a.text(key), C.uint64_t(version),
			a.bytes(value), a.queue, a.tag)
	}), recordVersion)
}

// CompareAndDelete is Delete if the record has this version, and otherwise fails with ErrConflict.
func (s Store) CompareAndDelete(ctx context.Context, key string, version uint64) error {
	return s.node.exec(ctx, func(a *arguments) C.int {
		return C.wkim_store_compare_and_delete(s.node.c, a.text(s.partition), a.text(key), C.uint64_t(version),
			a.queue, a.tag)
	})
}

// Update atomically replaces a value with the result of change, which gets nil for a missing
// record. After a conflict with another writer, change is called again.
func (s Store) Update(ctx context.Context, key string, change func(old []byte) ([]byte, error)) error {
	for {
		old, err := s.Get(ctx, key)
		if err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
		value, err := change(old.Value)
		if err != nil {
			return err
		}
		if _, err := s.CompareAndSwap(ctx, key, old.Version, value); !errors.Is(err, ErrConflict) {
			return err
		}
	}
}

// Scan returns a page of the records whose keys start with prefix, in key order. after is empty at
// first and then the previous next, which is empty on the last page. limit is at most 1000; 0 means 100.
func (s Store) Scan(ctx context.Context, prefix, after string, limit int) (page []Record, next string, err error) {
	return paged(ctx, s.node, limit, request(func(a *arguments) C.int {
		return C.wkim_store_scan(s.node.c, a.text(s.partition), a.text(prefix), a.text(after), C.uint32_t(limit),
			a.queue, a.tag)
	}), recordAt)
}
