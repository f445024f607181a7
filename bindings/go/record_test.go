package wkim_test

import (
	"testing"

	"wkim"
)

func TestRecordsAreVersionedAndScanned(t *testing.T) {
	ctx, node := start(t)
	store := node.Store("ann")
	version := ok(store.CompareAndSwap(ctx, "a\x001", 0, []byte{0, 255}))
	is(t, errorOf(store.CompareAndSwap(ctx, "a\x001", 0, nil)), wkim.ErrConflict)
	same(t, ok(store.Get(ctx, "a\x001")), wkim.Record{Partition: "ann", Key: "a\x001", Value: []byte{0, 255}, Version: version})
	is(t, errorOf(store.Put(ctx, "big", make([]byte, wkim.MaxValueSize+1))), wkim.ErrTooBig)
	ok(store.Put(ctx, "a2", nil))
	version = ok(store.Put(ctx, "b", nil))

	_, next, err := store.Scan(ctx, "a", "", 1)
	must(t, err)
	page, next, err := store.Scan(ctx, "a", next, 0)
	same(t, []any{len(page), page[0].Key, next, err}, []any{1, "a2", "", nil})

	is(t, store.CompareAndDelete(ctx, "b", version+1), wkim.ErrConflict)
	must(t, store.CompareAndDelete(ctx, "b", version))
	must(t, store.Delete(ctx, "a2"))
	is(t, errorOf(store.Get(ctx, "a2")), wkim.ErrNotFound)
}

func TestConcurrentUpdatesLoseNoWrite(t *testing.T) {
	ctx, node := start(t)
	store, done := node.Store("ann"), make(chan error, 8)
	for i := 0; i < cap(done); i++ {
		go func() {
			done <- store.Update(ctx, "tally", func(old []byte) ([]byte, error) { return append(old, '|'), nil })
		}()
	}
	for i := 0; i < cap(done); i++ {
		must(t, receive(t, done))
	}
	same(t, len(ok(store.Get(ctx, "tally")).Value), cap(done))
}
