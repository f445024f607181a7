package wkim

// #include "native.h"
import "C"

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

// ports are those that the library listens on.
type ports struct {
	certFile, keyFile string
	mu                sync.Mutex
	addresses         []string
	configured        []string // a service's client listeners, until Listen opens one
	http              []string // the same for HTTP; CloseListeners leaves them open
}

// Listen serves clients at "tcp://host:port", "tls://host:port", "ws://host:port" or "wss://host:port".
// An empty host means all IPv4 addresses.  It returns the address with the port that was chosen for 0.
func (n *Node) Listen(ctx context.Context, address string) (string, error) {
	var port C.uint16_t
	var cert, key string
	if strings.HasPrefix(address, "tls://") || strings.HasPrefix(address, "wss://") {
		cert, key = n.ports.certFile, n.ports.keyFile
	}
	err := n.direct(ctx, func(c []*C.char) C.wkim_error {
		return C.native_listen(n.c, c[0], c[1], c[2], &port)
	}, address, cert, key)
	if err != nil {
		return "", err
	}
	address = fmt.Sprint(address[:strings.LastIndex(address, ":")+1], port)
	n.ports.mu.Lock()
	defer n.ports.mu.Unlock()
	n.ports.addresses = append(n.ports.addresses, address)
	n.ports.configured, n.ports.http = nil, nil
	return address, nil
}

// Addresses are those of Options.Listen and of Listen, with the ports that were chosen. A service that
// has opened none in this way gives the listeners of its configuration; Address always has those.
func (n *Node) Addresses() []string {
	n.ports.mu.Lock()
	defer n.ports.mu.Unlock()
	return append(append(append([]string(nil), n.ports.addresses...), n.ports.configured...), n.ports.http...)
}

// ReloadCertificates reads certificates and keys again; connections keep theirs.
func (n *Node) ReloadCertificates(ctx context.Context) error {
	return n.direct(ctx, func([]*C.char) C.wkim_error { return C.native_listen_reload(n.c) })
}

// Serve lets the clients of any listener in until the node is closed (then it returns nil) or ctx ends.
// It closes l; clients that are connected stay.
func (n *Node) Serve(ctx context.Context, l net.Listener) error {
	defer l.Close()
	if err := n.requireEmbedded(); err != nil {
		return err
	}
	if err := n.enter(ctx); err != nil {
		return err
	}
	n.leave()
	done := make(chan struct{})
	defer close(done)
	go func() {
		select {
		case <-n.ended:
		case <-ctx.Done():
		case <-done:
			return
		}
		l.Close()
	}()
	for {
		conn, err := l.Accept()
		if err == nil {
			err = n.Attach(ctx, conn)
			if err != nil {
				n.log.Printf("wkim: warning: client %v is turned away: %v", conn.RemoteAddr(), err)
			}
			continue
		}
		select {
		case <-n.ended:
			return nil
		case <-ctx.Done():
			return ctx.Err()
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

// Attach hands a client's connection over to the node, which closes it, also on failure.  The node reads
// a *net.TCPConn or *net.UnixConn itself; any other kind, such as a *tls.Conn, costs three goroutines and
// two more descriptors.
func (n *Node) Attach(ctx context.Context, conn net.Conn) error {
	remote := ""
	if address, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
		remote = address.String()
	}
	var fd int
	var err error
	switch conn.(type) {
	case *net.TCPConn, *net.UnixConn:
		fd, err = socketOf(conn.(syscall.Conn))
		conn.Close()
	default:
		if fd, err = n.relay(ctx, conn); err != nil {
			conn.Close()
		}
	}
	if err != nil {
		return err
	}
	err = n.direct(ctx, func(c []*C.char) C.wkim_error { return C.native_attach(n.c, C.int(fd), c[0]) }, remote)
	if err != nil {
		syscall.Close(fd)
	}
	return err
}

// relay gives a socket whose bytes go to and come from conn, until one of the two or the node ends.
func (n *Node) relay(ctx context.Context, conn net.Conn) (fd int, err error) {
	if err := n.enter(ctx); err != nil {
		return -1, err
	}
	defer n.leave()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, os.NewSyscallError("socketpair", err)
	}
	inner := os.NewFile(uintptr(pair[0]), "wkim client")
	done := make(chan struct{}, 2)
	n.tasks.Add(3)
	go n.pump(inner, conn, done)
	go n.pump(conn, inner, done)
	go func() {
		defer n.tasks.Done()
		select {
		case <-done:
		case <-n.ended:
		}
		inner.Close()
		conn.Close()
	}()
	return pair[1], nil
}

type stream interface {
	io.ReadWriter
	SetWriteDeadline(time.Time) error
}

// A side that does not take relayBytes within relayPatience has gone.
const relayBytes, relayPatience = 4096, time.Minute

func (n *Node) pump(to, from stream, done chan<- struct{}) {
	defer n.tasks.Done()
	buffer := make([]byte, relayBytes)
	for ended := false; !ended; {
		size, err := from.Read(buffer)
		if ended = err != nil; size > 0 {
			to.SetWriteDeadline(time.Now().Add(relayPatience))
			_, err = to.Write(buffer[:size])
			ended = ended || err != nil
		}
	}
	done <- struct{}{}
}

// socketOf is a descriptor of its own for the same socket.
func socketOf(conn syscall.Conn) (fd int, err error) {
	raw, err := conn.SyscallConn()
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

// CloseListeners closes the client ports that the library opened. Connected clients stay.
func (n *Node) CloseListeners(ctx context.Context) error {
	return n.immediate(ctx, func() C.int {
		n.ports.mu.Lock()
		defer n.ports.mu.Unlock()
		C.wkim_node_listen_close(n.c)
		n.ports.addresses, n.ports.configured = nil, nil
		return C.WKIM_OK
	})
}
