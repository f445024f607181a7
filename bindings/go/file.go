package wkim

// #include "native.h"
import "C"

import (
	"context"
	"time"
)

// FileLink is a signed URL of an attachment. Messages hold the ID, never the URL.
type FileLink struct {
	ID      string
	URL     string
	Expires time.Time
}

func fileAt(r *C.wkim_reply, i C.size_t) FileLink {
	f := C.wkim_reply_file(r, i)
	return FileLink{text(f.file_id), text(f.url), timeOf(f.expires_ms)}
}

// FileUpload signs one PUT of exactly size bytes, with that Content-Type and, unless
// files.s3.conditionalWrites is off, "If-None-Match: *". The user must be allowed to send.
func (v Viewer) FileUpload(ctx context.Context, c Channel, size uint64, contentType string) (FileLink, error) {
	return call(ctx, v.node, request(func(a *arguments) C.int {
		return C.wkim_file_upload(v.node.c, a.text(v.uid), a.text(c.ID), c.kind(), C.uint64_t(size), a.text(contentType), a.queue, a.tag)
	}), func(r *C.wkim_reply) FileLink { return fileAt(r, 0) })
}

// FileLinks signs downloads of up to 100 files of the channel. The user must be allowed to read.
func (v Viewer) FileLinks(ctx context.Context, c Channel, ids ...string) ([]FileLink, error) {
	return call(ctx, v.node, request(func(a *arguments) C.int {
		return C.wkim_file_links(v.node.c, a.text(v.uid), a.text(c.ID), c.kind(), a.texts(ids), C.size_t(len(ids)), a.queue, a.tag)
	}), each(fileAt))
}

// NamedFileLinks is FileLinks with, for each id, the name under which browsers save the file.
func (v Viewer) NamedFileLinks(ctx context.Context, c Channel, ids, names []string) ([]FileLink, error) {
	return call(ctx, v.node, request(func(a *arguments) C.int {
		return C.wkim_file_links_named(v.node.c, a.text(v.uid), a.text(c.ID), c.kind(), a.texts(ids), C.size_t(len(ids)), a.texts(names), C.size_t(len(names)), a.queue, a.tag)
	}), each(fileAt))
}

// FilePrefix returns the prefix of all objects that uid has uploaded.
func FilePrefix(uid string) string {
	var out [C.WKIM_FILE_PREFIX_BYTES]C.char
	p := C.CBytes([]byte(uid))
	defer C.free(p)
	C.wkim_file_prefix(C.wkim_slice{p: (*C.uint8_t)(p), n: C.size_t(len(uid))}, &out[0])
	return C.GoString(&out[0])
}
