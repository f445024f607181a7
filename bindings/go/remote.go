package wkim

// #include "native.h"
import "C"

import (
	"context"
	"encoding/json"
	"log"
	"strings"
	"time"
)

// RemoteOptions says how to reach a service. Only URLs is required.
type RemoteOptions struct {
	URLs    []string      // the HTTP APIs of one cluster; the next one is used when one fails
	Token   string        // the server's managerToken, or the one that it has generated
	CAFile  string        // PEM certificates to trust in addition to the system's
	Timeout time.Duration // of a call, including its retries; 0 means 30 seconds
	Log     *log.Logger   // nil means the standard logger
}

// Connect is Start for a node that runs in another process. It returns when a service has answered.
// Events, listeners, backups and changes of the cluster need an embedded node: see docs/features/remote.md.
func Connect(ctx context.Context, o RemoteOptions) (*Node, error) {
	urls := strings.Join(o.URLs, ",")
	if _, err := terminated(urls, o.CAFile); err != nil {
		return nil, err
	}
	if o.Timeout < 0 || strings.Contains(o.Token, "\x00") {
		return nil, invalid("Timeout is negative, or Token holds a NUL character")
	}
	var a arguments
	defer a.free()
	options := C.wkim_remote_options{size: C.sizeof_wkim_remote_options, urls: a.cString(urls),
		token: a.cString(o.Token), ca_file: a.cString(o.CAFile), timeout_ms: C.uint64_t(o.Timeout.Milliseconds())}
	if o.Timeout%time.Millisecond != 0 {
		options.timeout_ms++
	}
	var native *C.wkim_node
	if err := failure(checked(func() C.int { return C.wkim_remote_new(&native, &options) })); err != nil {
		return nil, err
	}
	n, err := wrapNode(native, Options{Log: o.Log})
	if err != nil {
		C.wkim_node_free(native)
		return nil, err
	}
	n.remote = true
	if _, err := n.SystemUsers(ctx); err != nil {
		C.wkim_node_stop(native, 0)
		_ = n.Close()
		return nil, err
	}
	return n, nil
}

// requireEmbedded guards what only makes sense in the node's own process.
func (n *Node) requireEmbedded() error {
	if !n.remote {
		return nil
	}
	return &Error{Code: ErrUnsupported, Text: "a remote node cannot do this: call it in the process that runs " +
		"the service, or use wkim-server (docs/features/remote.md)"}
}

// query makes a C call without a queue that also works on a remote node. There it waits for the
// network, so it runs on its own goroutine and ctx can end the wait.
func query[T any](ctx context.Context, n *Node, do func(out *T) C.int) (none T, _ error) {
	if err := n.enter(ctx); err != nil {
		return none, err
	}
	var out T
	done := make(chan error, 1)
	go func() {
		defer n.leave()
		done <- failure(checked(func() C.int { return do(&out) }))
	}()
	select {
	case err := <-done:
		return out, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// queryText is query for a call that hands out an owned text.
func (n *Node) queryText(ctx context.Context, do func(**C.char) C.int) (string, error) {
	return query(ctx, n, func(out *string) C.int {
		var text *C.char
		code := do(&text)
		*out = C.GoString(text)
		C.wkim_text_free(text)
		return code
	})
}

// Search is Service.Search for a remote node or the node of a service.
func (n *Node) Search(ctx context.Context, scope SearchScope, request any) (json.RawMessage, error) {
	if n.owner != nil {
		return n.owner.Search(ctx, scope, request)
	}
	encoded, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	result, err := n.queryText(ctx, func(text **C.char) C.int {
		var a arguments
		defer a.free()
		return C.wkim_remote_search(n.c, C.int(scope), a.cString(string(encoded)), text)
	})
	if err != nil {
		return nil, err
	}
	return json.RawMessage(result), nil
}
