package wkim

// #include "native.h"
import "C"

import (
	"context"
	"math"
	"time"
)

// Unlimited in a field of Retention lifts the node's limit for one channel.
const Unlimited = C.WKIM_UNLIMITED

// Retention limits a channel's history. A zero field uses the node's retention.* setting.
type Retention struct {
	MaxAge      time.Duration // rounded up to seconds
	MaxMessages int64
	MaxBytes    int64
}

// RetentionStatus describes the limits and the extent of a channel's history.
type RetentionStatus struct {
	Own               Retention // as given to SetRetention
	Effective         Retention
	Enforced          bool // the limits apply
	FirstSeq, LastSeq uint64
	Removing          uint64 // deleted messages that still take disk space
}

// SetRetention replaces a channel's limits. No user may do that: leave as empty, and name a direct
// chat "a@b".
func (n *Node) SetRetention(ctx context.Context, c Channel, as string, r Retention) error {
	if r.MaxAge < Unlimited {
		return invalid("Retention.MaxAge is %v: it must be positive, 0 or Unlimited", r.MaxAge)
	}
	seconds := r.MaxAge
	if seconds > 0 {
		seconds = (seconds-1)/time.Second + 1
	}
	return n.exec(ctx, func(a *arguments) C.int {
		limits := C.wkim_limits{size: C.sizeof_wkim_limits, max_age_s: C.int64_t(seconds),
			max_messages: C.int64_t(r.MaxMessages), max_bytes: C.int64_t(r.MaxBytes)}
		return C.wkim_limits_set(n.c, a.text(as), a.text(c.ID), c.kind(), &limits, a.queue, a.tag)
	})
}

func retentionOf(seconds, messages, bytes C.int64_t) Retention {
	age := time.Duration(seconds)
	if age > math.MaxInt64/time.Second {
		age = math.MaxInt64
	} else if age > 0 {
		age *= time.Second
	}
	return Retention{MaxAge: age, MaxMessages: int64(messages), MaxBytes: int64(bytes)}
}

// Retention returns a channel's limits. The user as, unless empty, must be allowed to read it.
func (n *Node) Retention(ctx context.Context, c Channel, as string) (RetentionStatus, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_limits_get(n.c, a.text(as), a.text(c.ID), c.kind(), a.queue, a.tag)
	}), func(r *C.wkim_reply) RetentionStatus {
		h := C.wkim_reply_history(r)
		return RetentionStatus{Own: retentionOf(h.own_age_s, h.own_messages, h.own_bytes),
			Effective: retentionOf(h.used_age_s, h.used_messages, h.used_bytes), Enforced: h.enforced != 0,
			FirstSeq: uint64(h.first_seq), LastSeq: uint64(h.newest_seq), Removing: uint64(h.removing)}
	})
}

// DeleteMessages deletes up to 1000 messages and returns how many of them existed.
func (n *Node) DeleteMessages(ctx context.Context, c Channel, s Selection) (int, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_message_delete(n.c, a.selection(c, s), a.queue, a.tag)
	}), func(r *C.wkim_reply) int { return int(C.wkim_reply_deleted(r).count) })
}

// DeleteHistory deletes a channel's messages up to and including throughSeq, for all members.
// No user may do that: leave as empty, and name a direct chat "a@b".
func (n *Node) DeleteHistory(ctx context.Context, c Channel, as string, throughSeq uint64) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_history_delete(n.c, a.text(as), a.text(c.ID), c.kind(), C.uint64_t(throughSeq), a.queue, a.tag)
	})
}
