package wkim

// #include "native.h"
import "C"

import (
	"context"
	"time"
)

// Backup describes a backup.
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
// a backup of this node already.  It saves the attachments of files.dir too.
func (n *Node) Backup(ctx context.Context, dir string) (Backup, error) {
	return withWarnings(n.BackupWith(ctx, BackupOptions{Dir: dir}))
}

// CheckBackup reads the backup in dir and says whether it can be restored.  Once begun it runs to its end.
func CheckBackup(ctx context.Context, dir string) (Backup, error) {
	return withWarnings(CheckBackupWith(ctx, dir, nil))
}

// Restore makes a new data directory from the backup in dir.  ErrExists: dataDir has data, which are never
// overwritten.  Once begun it runs to its end.  It leaves attachments out, and logs that; RestoreWith can restore them.
func Restore(ctx context.Context, dir, dataDir string) (Backup, error) {
	return RestoreSkipping(ctx, dir, dataDir, 0)
}

// RestoreSkipping is Restore, after which every channel continues skipSeq sequence numbers later.
// skipSeq is as RestoreOptions.SkipSeq.
func RestoreSkipping(ctx context.Context, dir, dataDir string, skipSeq uint64) (Backup, error) {
	return withWarnings(RestoreWith(ctx, dir, dataDir, RestoreOptions{SkipSeq: skipSeq}))
}

// Restore restores the backup in dir into the node's running, empty cluster, where every channel continues
// skipSeq sequence numbers later.  ErrExists: the cluster has data.  Once begun it runs to its end.
// The backup's attachments go into the node's files.dir.  skipSeq is as RestoreOptions.SkipSeq.
func (n *Node) Restore(ctx context.Context, dir string, skipSeq uint64) (Backup, error) {
	return withWarnings(n.RestoreWith(ctx, dir, RestoreOptions{SkipSeq: skipSeq}))
}
