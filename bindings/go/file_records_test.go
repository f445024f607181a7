package wkim_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"wkim"
)

func withFolder(t *testing.T) wkim.Options {
	return wkim.Options{Config: map[string]string{"files.dir": t.TempDir(), "files.publicUrl": "https://example.com/im"}}
}

func TestFilesAreListedAndDeleted(t *testing.T) {
	ctx, node := startWith(t, withFolder(t))
	ann, bob := wkim.Person("ann"), wkim.Person("bob")
	picture := ok(node.Files("ann").Upload(ctx, wkim.Upload{To: bob, ContentType: "image/png", ForMessage: true}, 3)).ID
	note := ok(node.Files("ann").Upload(ctx, wkim.Upload{To: bob, ContentType: "text/plain"}, 5)).ID
	same(t, ok(node.File(ctx, picture)).State, wkim.FileDeclared)
	same(t, ok(node.File(ctx, note)).State, wkim.FileUploaded)
	sent := say(ctx, node, "ann", bob, picture)
	say(ctx, node, "ann", bob, note)

	page, next, err := node.Files("bob").List(ctx, ann, wkim.FileAny, "", 1)
	must(t, err)
	same(t, []any{len(page), page[0].ID}, []any{1, note})
	page, next, err = node.Files("bob").List(ctx, ann, wkim.FileAny, next, 0)
	must(t, err)
	f := page[0]
	same(t, []any{f.ID, f.ContentType, f.Size, f.From, f.MessageID, f.Seq, f.Time.IsZero(), next},
		[]any{picture, "image/png", uint64(3), "ann", sent.ID, sent.Seq, false, ""})
	images, _, err := node.BackendFiles().List(ctx, wkim.Person("ann@bob"), wkim.FileImage, "", 0)
	must(t, err)
	same(t, images, page)
	_, _, err = node.Files("").List(ctx, wkim.Person("ann@bob"), wkim.FileAny, "", 0)
	same(t, errors.Is(err, wkim.ErrInvalid), true)

	same(t, ok(node.File(ctx, picture)).URL != "", true)
	must(t, node.DeleteFile(ctx, picture))
	same(t, errorOf(node.Viewer("bob").FileLinks(ctx, ann, picture)).(*wkim.Error).Refusal, "file_ended")
	eventually(t, func() bool { return ok(node.File(ctx, picture)).State == wkim.FileDeleted })
}

func TestAMessageListsItsFiles(t *testing.T) {
	ctx, node := startWith(t, withFolder(t))
	bob, ids := wkim.Person("bob"), make([]string, 3)
	for i := range ids {
		ids[i] = ok(node.Files("ann").Upload(ctx, wkim.Upload{To: bob, ContentType: "image/png"}, 3)).ID
	}
	m := wkim.Outgoing{From: "ann", To: bob, Payload: []byte("encrypted"), FileIDs: ids[:2]}
	sent := ok(node.Send(ctx, m))
	m.FileIDs = ids[2:]
	ok(node.SendMany(ctx, []wkim.Outgoing{m, m}))
	ok(node.Updates(bob, "ann").Edit(ctx, wkim.Edit{ID: sent.ID, Payload: m.Payload, FileIDs: ids[1:2]}))
	for i, state := range []any{wkim.FileEnded, wkim.FileCarried, wkim.FileCarried} {
		same(t, any(ok(node.File(ctx, ids[i])).State), state)
	}
	m.FileIDs = []string{"x"}
	is(t, errorOf(node.Send(ctx, m)), wkim.ErrInvalid)
}

func TestFilesAreStoredAndRead(t *testing.T) {
	ctx, node := startWith(t, wkim.Options{Config: map[string]string{"files.dir": t.TempDir()}})
	ann, bob := wkim.Person("ann"), wkim.Person("bob")
	upload, data := wkim.Upload{To: bob, ContentType: "video/mp4", ForMessage: true}, bytes.Repeat([]byte("0123456"), 100000)
	id := ok(node.Files("ann").Store(ctx, upload, data))
	same(t, errors.Is(errorOf(node.Files("bob").Read(ctx, ann, id)), wkim.ErrDenied), true)
	say(ctx, node, "ann", bob, id)
	same(t, bytes.Equal(ok(node.Files("bob").Read(ctx, ann, id)), data), true)

	part := make([]byte, 3)
	same(t, ok(node.BackendFiles().ReadAt(ctx, wkim.Channel{}, id, part, 8)), 3)
	same(t, string(part), "123")
	n, err := node.Files("bob").ReadAt(ctx, ann, id, part, int64(len(data)-1))
	same(t, []any{n, err}, []any{1, io.EOF})
	for _, err := range []error{errorOf(node.Files("").Read(ctx, wkim.Channel{}, id)), errorOf(node.Files("ann").Store(ctx, upload, nil)),
		errorOf(node.Files("bob").ReadAt(ctx, ann, id, part, -1)), errorOf(node.Files("").Store(ctx, upload, data))} {
		same(t, errors.Is(err, wkim.ErrInvalid), true)
	}
}

func TestRemoteNodeHasNoFolder(t *testing.T) {
	ctx, node := start(t)
	same(t, errors.Is(errorOf(node.Files("ann").Store(ctx, wkim.Upload{To: room}, []byte("a"))), wkim.ErrUnsupported), true)
	same(t, errors.Is(errorOf(node.Files("ann").Read(ctx, room, "id")), wkim.ErrUnsupported), true)
}
