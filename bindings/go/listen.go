package wkim

// #include "native.h"
import "C"

import (
	"context"
	"fmt"
	"net"
	"syscall"
	"time"
	"unsafe"
)

// Serve lets the clients of l in until the node is closed; then it returns nil.  It closes l.
func (n *Node) Serve(l net.Listener) error {
	done := make(chan struct{})
	defer close(done)
	go func() {
		select {
		case <-n.ended:
		case <-done:
		}
		l.Close()
	}()
	for {
		conn, err := l.Accept()
		if err == nil {
			err = n.Attach(conn)
			if err != nil {
				n.log.Printf("wkim: warning: client %v is turned away: %v", conn.RemoteAddr(), err)
			}
			continue
		}
		select {
		case <-n.ended:
			return nil
		default:
		}
		// As net/http does: without descriptors, others may end soon.
		if e, ok := err.(interface{ Temporary() bool }); !ok || !e.Temporary() {
			return err
		}
		n.log.Printf("wkim: warning: %v; going on in a tenth of a second", err)
		select {
		case <-n.ended:
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// Attach hands a client's connection over to the node; conn is closed in any case.  The node reads
// the socket itself, so it takes *net.TCPConn and *net.UnixConn.
func (n *Node) Attach(conn net.Conn) error {
	defer conn.Close()
	fd, err := socketOf(conn)
	if err != nil {
		return err
	}
	if n.enter(context.Background()) != nil {
		syscall.Close(fd)
		return stopped()
	}
	defer n.leave()
	remote := C.CString(conn.RemoteAddr().String())
	defer C.free(unsafe.Pointer(remote))
	if err := failure(C.native_attach(n.c, C.int(fd), remote)); err != nil {
		syscall.Close(fd)
		return err
	}
	return nil
}

// socketOf is a descriptor of its own for the same socket.
func socketOf(conn net.Conn) (fd int, err error) {
	var raw syscall.RawConn
	switch c := conn.(type) {
	case *net.TCPConn:
		raw, err = c.SyscallConn()
	case *net.UnixConn:
		raw, err = c.SyscallConn()
	default:
		return -1, &Error{Code: ErrUnsupported, Text: fmt.Sprintf("%T: clients come by *net.TCPConn or *net.UnixConn", conn)}
	}
	if err != nil {
		return -1, err
	}
	var failed error
	err = raw.Control(func(from uintptr) {
		var copied C.int
		if copied, failed = C.native_dup(C.int(from)); copied >= 0 {
			failed = nil
		}
		fd = int(copied)
	})
	if err == nil {
		err = failed
	}
	return fd, err
}
