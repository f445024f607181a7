package wkim

// #include "native.h"
import "C"

import (
	"context"
	"io"
	"time"
)

// BackupTo writes a backup of the whole cluster to w. Restore takes a file with these bytes.
// It leaves attachments out. If the node has some, it logs that, and is not the last good backup.
func (n *Node) BackupTo(ctx context.Context, w io.Writer) (Backup, error) {
	return n.backupTo(ctx, w, func(id *C.uint64_t) C.int { return C.wkim_backup_stream_open(n.c, 0, id) })
}

// BackupDedupTo is BackupTo in an order in which unchanged history gives unchanged bytes, for tools such as restic.
func (n *Node) BackupDedupTo(ctx context.Context, w io.Writer) (Backup, error) {
	return n.backupTo(ctx, w, func(id *C.uint64_t) C.int { return C.wkim_backup_stream_open_dedup(n.c, 0, id) })
}

func (n *Node) backupTo(ctx context.Context, w io.Writer, open func(*C.uint64_t) C.int) (Backup, error) {
	var id C.uint64_t
	if err := n.immediate(ctx, func() C.int { return open(&id) }); err != nil {
		return Backup{}, err
	}
	defer func() { // Cancels the stream unless it has ended.
		_ = n.exec(context.Background(), func(a *arguments) C.int {
			return C.wkim_backup_stream_close(n.c, id, 0, a.queue, a.tag)
		})
	}()
	for offset := C.uint64_t(0); ; {
		chunk, err := call(ctx, n, request(func(a *arguments) C.int {
			return C.wkim_backup_stream_read(n.c, id, offset, a.queue, a.tag)
		}), func(r *C.wkim_reply) []byte { return copyOf(C.wkim_reply_backup_bytes(r)) })
		if err != nil {
			return Backup{}, err
		}
		if len(chunk) == 0 {
			break
		}
		if _, err := w.Write(chunk); err != nil {
			return Backup{}, err
		}
		offset += C.uint64_t(len(chunk))
	}
	return withWarnings(call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_backup_stream_close(n.c, id, 1, a.queue, a.tag)
	}), readBackupResult))
}

// BackupStatus is the progress of a node's latest backup.
type BackupStatus struct {
	Running   bool
	Bytes     uint64
	Slots     int
	SlotCount int
	Failures  uint64    // since the node started
	LastGood  time.Time // of the cluster's newest complete backup; zero if none is known
}

// BackupStatus returns at once, also during a backup.
func (n *Node) BackupStatus(ctx context.Context) (BackupStatus, error) {
	s := C.wkim_backup_status{size: C.sizeof_wkim_backup_status}
	err := n.immediate(ctx, func() C.int { return C.wkim_node_backup_status(n.c, &s) })
	return BackupStatus{Running: s.running != 0, Bytes: uint64(s.bytes), Slots: int(s.slots),
		SlotCount: int(s.slot_count), Failures: uint64(s.failures), LastGood: timeOf(s.last_good_ms)}, err
}
