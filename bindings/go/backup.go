package wkim

// #include "native.h"
import "C"

import (
	"context"
	"time"
)

// Backup describes a backup.  Below feature level 3, a node saves only the slots of which it has a replica.
type Backup struct {
	Time      time.Time // all that was acknowledged before is in it
	Bytes     uint64
	Slots     int // that it holds
	SlotCount int // that there are
}

func readBackup(b *C.wkim_backup) Backup {
	return Backup{time.UnixMilli(int64(b.unix_ms)), uint64(b.bytes), int(b.slots), int(b.slot_count)}
}

// Backup saves the node's data into the folder dir while it goes on serving.  ErrExists: the folder has
// a backup of this node already.
func (n *Node) Backup(ctx context.Context, dir string) (Backup, error) {
	c, err := terminated(dir)
	if err != nil {
		return Backup{}, err
	}
	return call(ctx, n, func(q *C.wkim_queue, tag C.uint64_t) C.wkim_error {
		return C.native_backup(n.c, c[0], q, tag)
	}, func(r *C.wkim_reply) Backup { return readBackup(C.wkim_reply_backup(r)) })
}

// CheckBackup reads the backup in dir and says whether it can be restored.  Once begun it runs to its end.
func CheckBackup(ctx context.Context, dir string) (Backup, error) {
	return withBackup(ctx, func(c []*C.char, out *C.wkim_backup) C.wkim_error {
		return C.native_backup_check(c[0], out)
	}, dir)
}

// Restore makes a new data directory from the backup in dir.  ErrExists: dataDir has data, which are never
// overwritten.  Once begun it runs to its end.
func Restore(ctx context.Context, dir, dataDir string) (Backup, error) {
	return withBackup(ctx, func(c []*C.char, out *C.wkim_backup) C.wkim_error {
		return C.native_backup_restore(c[0], c[1], out)
	}, dir, dataDir)
}

// RestoreSkipping is Restore, after which every channel continues skipSeq sequence numbers later.
func RestoreSkipping(ctx context.Context, dir, dataDir string, skipSeq uint64) (Backup, error) {
	return withBackup(ctx, func(c []*C.char, out *C.wkim_backup) C.wkim_error {
		return C.native_restore(c[0], c[1], nil, C.uint64_t(skipSeq), out)
	}, dir, dataDir)
}

// Restore restores the backup in dir into the node's running, empty cluster, where every channel continues
// skipSeq sequence numbers later.  ErrExists: the cluster has data.  Once begun it runs to its end.
func (n *Node) Restore(ctx context.Context, dir string, skipSeq uint64) (Backup, error) {
	out := C.wkim_backup{size: C.sizeof_wkim_backup}
	err := n.direct(ctx, func(c []*C.char) C.wkim_error {
		return C.native_restore(c[0], nil, n.c, C.uint64_t(skipSeq), &out)
	}, dir)
	if err != nil {
		return Backup{}, err
	}
	return readBackup(&out), nil
}

func withBackup(ctx context.Context, do func([]*C.char, *C.wkim_backup) C.wkim_error, paths ...string) (Backup, error) {
	out := C.wkim_backup{size: C.sizeof_wkim_backup}
	c, err := terminated(paths...)
	if err == nil {
		err = ctx.Err()
	}
	if err == nil {
		err = failure(do(c, &out))
	}
	if err != nil {
		return Backup{}, err
	}
	return readBackup(&out), nil
}
