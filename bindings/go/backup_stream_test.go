package wkim_test

import (
	"os"
	"testing"

	"wkim"
)

func TestAStreamedBackupCountsOnlyIfItWasWritten(t *testing.T) {
	ctx, node := start(t)
	file, err := os.CreateTemp(t.TempDir(), "")
	must(t, err)
	made, err := node.BackupTo(ctx, file)
	must(t, err)
	must(t, file.Close())
	checked, err := wkim.CheckBackup(ctx, file.Name())
	same(t, []any{checked, err}, []any{made, nil})
	is(t, errorOf(node.BackupTo(ctx, file)), os.ErrClosed)
	is(t, errorOf(node.BackupDedupTo(ctx, file)), os.ErrClosed)
	status, err := node.BackupStatus(ctx)
	same(t, []any{status.LastGood, status.Failures, status.Running, err}, []any{made.Time, uint64(2), false, nil})
}
