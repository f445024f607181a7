package wkim_test

import (
	"context"
	"iter"
	"testing"

	"wkim"
)

func collect[T any](items iter.Seq2[T, error]) (all []T, err error) {
	for item, failed := range items {
		all, err = append(all, item), failed
	}
	return all, err
}

func TestStoppedNodeAndBackupAreRead(t *testing.T) {
	ctx, data, backup := context.Background(), t.TempDir(), t.TempDir()
	node := ok(wkim.Start(ctx, wkim.Options{DataDir: data}))
	must(t, node.SetToken(ctx, "ann", "secret", wkim.DeviceApp))
	must(t, node.Add(ctx, room, wkim.Subscribers, "ann"))
	say(ctx, node, "ann", room, "one")
	say(ctx, node, "ann", room, "two")
	ok(node.Store("ann").Put(ctx, "name", []byte("Ann")))
	ok(node.Backup(ctx, backup))
	is(t, errorOf(wkim.OpenStore(data, "")), wkim.ErrBusy)
	must(t, node.Close())

	for _, dir := range []string{data, backup} {
		reader := ok(wkim.OpenStore(dir, ""))
		same(t, reader.BackupTime.IsZero(), dir == data)
		same(t, texts(ok(collect(reader.Messages(room)))), "[ann: one ann: two]")
		same(t, ok(collect(reader.Users())), "[ann]")
		same(t, ok(collect(reader.Channels()))[0].LastSeq, 2)
		same(t, ok(collect(reader.Members(wkim.Channel{})))[0].UID, "ann")
		same(t, ok(collect(reader.Conversations("ann")))[0].Channel, room)
		same(t, string(ok(collect(reader.Records("")))[0].Value), "Ann")
		var last error
		reader.Messages(room)(func(_ *wkim.Message, err error) bool {
			last = err
			return reader.Close() == nil
		})
		is(t, last, wkim.ErrStopped)
	}
}
