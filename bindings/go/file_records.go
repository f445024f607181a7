package wkim

// #include "native.h"
import "C"

import (
	"context"
	"io"
	"time"
	"unsafe"
)

// FileKind selects files by the start of their content type.
type FileKind uint8

// The kinds of files.
const (
	FileAny   FileKind = C.WKIM_FILE_ANY
	FileImage FileKind = C.WKIM_FILE_IMAGE
	FileVideo FileKind = C.WKIM_FILE_VIDEO
	FileAudio FileKind = C.WKIM_FILE_AUDIO
	FileOther FileKind = C.WKIM_FILE_OTHER
)

// FileState says how far a file is on its way from the upload to the deletion.
type FileState uint8

// The states of a file.
const (
	FileUnrecorded FileState = C.WKIM_FILE_UNRECORDED // an avatar, an older file, or one that has long been deleted
	FileUploaded   FileState = C.WKIM_FILE_UPLOADED   // no message has carried it
	FileDeclared   FileState = C.WKIM_FILE_DECLARED   // the same, but it is for a message
	FileCarried    FileState = C.WKIM_FILE_CARRIED
	FileEnded      FileState = C.WKIM_FILE_ENDED // users get no link, and its bytes are still there
	FileDeleting   FileState = C.WKIM_FILE_DELETING
	FileDeleted    FileState = C.WKIM_FILE_DELETED
)

// FileInfo is what the node knows of an attachment.
type FileInfo struct {
	_           struct{} // fields may be added
	ID          string
	ContentType string
	Size        uint64
	State       FileState

	// Files.List sets these, for the message that carries the file.
	From      string
	MessageID int64
	Seq       uint64
	Time      time.Time

	// Node.File sets these, unless the file is deleted.
	URL     string
	Expires time.Time
}

// Upload describes a new file.
type Upload struct {
	_           struct{} // fields may be added
	To          Channel
	ContentType string
	// ForMessage declares that a stored message will have the ID, unencrypted. Until then only the
	// uploader gets links, and after a week without that message the file ends.
	ForMessage bool
}

// Files has the attachments of chats, as one user or the back-end may use them.
type Files struct {
	node    *Node
	uid     string
	backend bool
}

// Files returns the handle of a user, who is held to the access rule.
func (n *Node) Files(uid string) Files { return Files{node: n, uid: uid} }

// BackendFiles returns a handle that lists and reads all files, and names a direct chat "a@b".
// It cannot add files, because each has an uploader.
func (n *Node) BackendFiles() Files { return Files{node: n, backend: true} }

// login makes a call fail if the user's uid is empty, which would give it the back-end's rights.
func (f Files) login(a *arguments) C.wkim_slice {
	if f.backend {
		return C.wkim_slice{}
	}
	return C.wkim_as_user(a.text(f.uid))
}

func fileInfoAt(r *C.wkim_reply, i C.size_t) FileInfo {
	f := C.wkim_reply_file_info(r, i)
	return FileInfo{ID: text(f.file_id), ContentType: text(f.content_type), Size: uint64(f.bytes), State: FileState(f.state),
		From: text(f.from_uid), MessageID: int64(f.message_id), Seq: uint64(f.message_seq), Time: timeOf(f.timestamp_ms),
		URL: text(f.url), Expires: timeOf(f.expires_ms)}
}

// File returns the state of a file, and a URL until its bytes are deleted. It asks no access rule.
func (n *Node) File(ctx context.Context, id string) (FileInfo, error) {
	return call(ctx, n, request(func(a *arguments) C.int {
		return C.wkim_file_get(n.c, a.text(id), a.queue, a.tag)
	}), func(r *C.wkim_reply) FileInfo { return fileInfoAt(r, 0) })
}

// DeleteFile ends a file, whatever carries it. Its bytes go within seconds. It fails with
// ErrNotFound if the file has no record.
func (n *Node) DeleteFile(ctx context.Context, id string) error {
	return n.exec(ctx, func(a *arguments) C.int { return C.wkim_file_delete(n.c, a.text(id), a.queue, a.tag) })
}

// List returns the files of the messages that the user may see, the newest message first. A limit
// of 0 means 50. Continue with next until it is empty, even after a short page.
func (f Files) List(ctx context.Context, c Channel, kind FileKind, cursor string, limit int) (page []FileInfo, next string, err error) {
	return paged(ctx, f.node, limit, request(func(a *arguments) C.int {
		return C.wkim_file_list(f.node.c, f.login(a), a.text(c.ID), c.kind(), C.uint8_t(kind), a.text(cursor), C.uint32_t(limit), a.queue, a.tag)
	}), fileInfoAt)
}

func (f Files) upload(a *arguments, u Upload, size uint64) *C.wkim_upload {
	return &C.wkim_upload{size: C.sizeof_wkim_upload, login_uid: f.login(a), channel_id: a.text(u.To.ID), channel_type: u.To.kind(),
		content_type: a.text(u.ContentType), bytes: C.uint64_t(size), for_message: C.uint8_t(flag(u.ForMessage))}
}

// Upload is Viewer.FileUpload with the options of an Upload.
func (f Files) Upload(ctx context.Context, u Upload, size uint64) (FileLink, error) {
	return call(ctx, f.node, request(func(a *arguments) C.int {
		return C.wkim_file_upload_with(f.node.c, f.upload(a, u, size), a.queue, a.tag)
	}), func(r *C.wkim_reply) FileLink { return fileAt(r, 0) })
}

// bufferOf never returns nil, which the library would report in place of the empty file.
func bufferOf(b []byte) unsafe.Pointer {
	if len(b) == 0 {
		return unsafe.Pointer(new(byte))
	}
	return unsafe.Pointer(&b[0])
}

// Store puts a new file into files.dir, under the rules of Upload, and returns its ID once it is
// synced to the disk. It needs an embedded node. Once it has begun, ctx does not end it.
func (f Files) Store(ctx context.Context, u Upload, data []byte) (string, error) {
	var id [C.WKIM_FILE_ID_BYTES]C.char
	var a arguments
	defer a.free()
	err := f.node.immediate(ctx, func() C.int {
		return C.wkim_file_store(f.node.c, f.upload(&a, u, uint64(len(data))), bufferOf(data), &id[0])
	})
	if err != nil {
		return "", err
	}
	return C.GoString(&id[0]), nil
}

// ReadAt reads a part of a file in files.dir, as io.ReaderAt does. It needs an embedded node. It
// fails with ErrDenied where Viewer.FileLinks would, and with ErrNotFound if the bytes are not
// there. With the zero Channel, the back-end reads a file of any channel.
func (f Files) ReadAt(ctx context.Context, c Channel, id string, p []byte, offset int64) (n int, err error) {
	if offset < 0 {
		return 0, invalid("offset is %d: it must not be negative", offset)
	}
	var a arguments
	defer a.free()
	err = f.node.immediate(ctx, func() C.int {
		got := C.wkim_file_read(f.node.c, f.login(&a), a.text(c.ID), c.kind(), a.text(id), C.uint64_t(offset), bufferOf(p), C.size_t(len(p)))
		if got < 0 {
			return C.int(got)
		}
		n = int(got)
		return C.WKIM_OK
	})
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

// Read returns a whole file, under the rules of ReadAt.
func (f Files) Read(ctx context.Context, c Channel, id string) ([]byte, error) {
	// The length is unknown, and each read asks the access rule, so the buffer doubles.
	data := make([]byte, 256<<10)
	for done := 0; ; data = append(data, make([]byte, len(data))...) {
		n, err := f.ReadAt(ctx, c, id, data[done:], int64(done))
		if done += n; err == io.EOF {
			return data[:done], nil
		} else if err != nil {
			return nil, err
		}
	}
}
