// Package wkim is a whole messaging node inside your program: WuKongIM clients connect to it, and the
// program sends, reads and hears of messages without a server beside it.
package wkim

// #cgo pkg-config: wkim
// #include "native.h"
import "C"

import (
	"context"
	"errors"
	"log"
	"strings"
	"sync"
	"time"
	"unsafe"
)

// Options of a node.  Only DataDir is needed.
type Options struct {
	// DataDir is the folder of all data; it is made if need be.
	DataDir string
	// Listen has the addresses at which clients connect, in the form that Node.Listen takes.
	Listen []string
	// CertFile and KeyFile are PEM files for tls:// and wss://; empty: tlsConfig and wssConfig of Config.
	CertFile, KeyFile string
	// Config has the keys of wk.yaml: {"cluster.nodeId": "1"}.
	Config map[string]string
	// Log gets warnings and errors; nil: the standard logger.  Its writer may call the node.
	Log *log.Logger

	// OnLogin and OnSend see each login and each message of a client before it counts.  They return nil
	// to accept it, or a Reason (also one of your own, from 2 on) to refuse it.  The node's own rules
	// still apply to what they accept.
	//
	// Each call has its own goroutine and may call the node.  Its context ends after AdmitTimeout or with
	// the node; Close does not wait for it.  Any other error, a panic and a late answer are logged.
	OnLogin func(context.Context, *Login) error
	OnSend  func(context.Context, *Draft) error
	// AdmitTimeout is how long OnLogin and OnSend may take; 0: 3 seconds.
	AdmitTimeout time.Duration
	// AdmitOnFailure accepts when a handler fails or is late.  Otherwise a message is then refused with
	// ReasonSystemError, and a login is closed so that the client tries again.
	AdmitOnFailure bool

	// Hooks handle the webhook events in this process.
	Hooks Hooks
	// DataSource supplies member lists and system accounts from the application's own database.
	DataSource DataSource
	// Discover lists the nodes of the cluster, at the start and every cluster.discovery.refresh. Its
	// context ends after 10 seconds or with the node. After an error the previous list stays.
	Discover func(context.Context) ([]Peer, error)
	// LogLevel is the lowest level that Log gets. 0 means LogWarn, or a service's logger.level if set.
	LogLevel LogLevel
}

// Node is a running node.  Its methods may be called by any goroutine.
type Node struct {
	c       *C.wkim_node
	log     *log.Logger
	lines   *logLines
	calls   calls
	events  events
	offers  *queue // nil without OnLogin and OnSend
	ports   ports
	tasks   sync.WaitGroup // goroutines that end before the node does
	answers sync.WaitGroup

	dispatcher *dispatcher    // nil without Hooks and DataSource
	discovery  unsafe.Pointer // user data of Discover, or nil
	owner      *Service       // nil for a plain node
	remote     bool           // made by Connect

	life   sync.RWMutex // held while the library is called; after closed nobody does
	closed bool
	ended  chan struct{} // closed with it
	once   sync.Once
	err    error // of Close
}

// How long Close may take, and how long a start waits before it looks at its context again.
const stopMs, lookMs = 10000, 50

// Start opens the data directory and returns when clients can be served.  StartAsync also gives you the
// node while it waits for its cluster.
func Start(ctx context.Context, o Options) (*Node, error) { return startNode(ctx, o, nil) }

func (o *Options) checkDataDir() error {
	if strings.TrimSpace(o.DataDir) == "" {
		return invalid(`Options.DataDir is empty: name a folder for the node's data, such as "data"`)
	}
	return nil
}

func startNode(ctx context.Context, o Options, held *heldNode) (*Node, error) {
	if err := o.checkDataDir(); err != nil {
		return nil, err
	}
	for tries := 1; ; tries++ { // who joins a cluster is told to begin anew: wkim/node.h
		if n, err := startOnce(ctx, o, held); !errors.Is(err, ErrAgain) || tries == 3 {
			return n, err
		}
	}
}

func startOnce(ctx context.Context, o Options, held *heldNode) (*Node, error) {
	config, err := newConfig(o)
	if err != nil {
		return nil, err
	}
	defer C.wkim_config_free(config)
	if err := addHookEvents(config, o.Hooks); err != nil {
		return nil, err
	}
	n, err := newNode(config, o)
	if err != nil {
		return nil, err
	}
	if err := n.start(ctx, o, config, held); err != nil {
		held.set(nil)
		n.Close()
		return nil, err
	}
	return n, nil
}

// newNode makes a node that has not started yet.
func newNode(config *C.wkim_config, o Options) (*Node, error) {
	var native *C.wkim_node
	if err := failure(C.native_node_new(&native, config)); err != nil {
		return nil, err
	}
	n, err := wrapNode(native, o)
	if err != nil {
		C.wkim_node_free(native)
	}
	return n, err
}

// wrapNode sets up calls and events for a node that has not started yet.
func wrapNode(native *C.wkim_node, o Options) (n *Node, err error) {
	n = &Node{c: native, log: o.logger(), ports: ports{certFile: o.CertFile, keyFile: o.KeyFile},
		ended: make(chan struct{})}
	if n.calls.queue, err = newQueue(); err != nil {
		return nil, err
	}
	if n.events.queue, err = newQueue(); err != nil {
		n.calls.queue.free()
		return nil, err
	}
	n.events.readers = map[*reader]bool{}
	n.events.quiet, n.events.done = make(chan struct{}), make(chan struct{})
	n.answers.Add(1)
	go func() { defer n.answers.Done(); n.calls.run() }()
	go n.events.run()
	return n, nil
}

// startHandlers connects the logger and the functions of o to a node that has not started yet.
func (n *Node) startHandlers(o Options, config *C.wkim_config) error {
	if err := n.startLog(o.LogLevel); err != nil {
		return err
	}
	if err := n.admit(o); err != nil {
		return err
	}
	if err := n.startDispatcher(o, config); err != nil {
		return err
	}
	return n.startDiscovery(o)
}

func (n *Node) start(ctx context.Context, o Options, config *C.wkim_config, held *heldNode) error {
	if err := n.startHandlers(o, config); err != nil {
		return err
	}
	if err := n.waitLock(ctx); err != nil {
		return err
	}
	if err := failure(C.native_node_start(n.c)); err != nil {
		return err
	}
	held.set(n)
	for code := C.int(C.WKIM_ETIMEOUT); code != C.WKIM_OK; {
		if err := n.enter(ctx); err != nil {
			return err
		}
		code = C.wkim_node_wait_ready(n.c, lookMs)
		n.leave()
		if code != C.WKIM_OK && code != C.WKIM_ETIMEOUT {
			return &Error{Code: Code(code), Text: "the node will not be ready: " + Code(code).Error()}
		}
	}
	return n.listenAll(ctx, o.Listen)
}

// waitLock waits for the data directory as long as storage.lockTimeout and ctx allow.
func (n *Node) waitLock(ctx context.Context) error {
	for {
		err := n.immediate(ctx, func() C.int { return C.wkim_node_wait_lock(n.c, lookMs) })
		if !errors.Is(err, ErrAgain) {
			return err
		}
	}
}

func (n *Node) listenAll(ctx context.Context, addresses []string) error {
	for _, address := range addresses {
		if _, err := n.Listen(ctx, address); err != nil {
			return err
		}
	}
	return nil
}

// enter allows calls of the library until leave, unless ctx has ended or the node is closed.
func (n *Node) enter(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	n.life.RLock()
	if n.closed {
		n.life.RUnlock()
		return stopped()
	}
	return nil
}

func (n *Node) leave() { n.life.RUnlock() }

// Close ends the node and everything that waits for it, within about ten seconds.  What was acknowledged
// is on disk.  Later calls fail with ErrStopped; Close itself may be called again.
//
// Readers of events get the last ones first, and calls work while the program answers them.  Close waits
// for the handlers of Handle until they return.  It waits for any other reader until that has shown no work
// for two seconds, after which its channel still gives what is left.  See Answering.
func (n *Node) Close() error {
	if n.owner != nil {
		return n.owner.Close()
	}
	n.once.Do(func() {
		if n.remote {
			C.wkim_node_stop(n.c, stopMs) // ends the queries that refuseCalls would wait for
		}
		n.finishEvents(func() C.wkim_ssize { return C.wkim_node_prepare_stop(n.c, stopMs) })
		n.refuseCalls()
		if code := C.wkim_node_stop(n.c, stopMs); code < 0 {
			n.err = &Error{Code: Code(code), Text: "the node did not stop in time"}
		}
		n.detach()
		C.wkim_node_free(n.c)
		n.closeLog()
	})
	return n.err
}

// refuseCalls waits for the running calls of the library and makes later ones fail.
func (n *Node) refuseCalls() {
	n.life.Lock()
	if !n.closed {
		n.closed = true
		close(n.ended)
	}
	n.life.Unlock()
	n.tasks.Wait()
}

// detach ends the goroutines and frees the queues of a stopped node.
func (n *Node) detach() {
	n.events.end()
	if unread := n.events.unread.Load(); unread > 0 {
		n.log.Printf("wkim: warning: %d events were dropped: the context of their reader had ended", unread)
	}
	n.calls.queue.close()
	if n.offers != nil {
		n.offers.close() // only now, or AdmitOnFailure would accept for the handlers that this ends
	}
	n.answers.Wait()
	n.calls.end()
	n.calls.queue.free()
	n.events.queue.free()
	if n.offers != nil {
		n.offers.free()
	}
	if n.dispatcher != nil {
		n.dispatcher.close()
	}
	if n.discovery != nil {
		freeUserData(n.discovery)
	}
}

// Metrics are all figures of the node in the text form of Prometheus.
func (n *Node) Metrics(ctx context.Context) (string, error) {
	return n.queryText(ctx, func(text **C.char) C.int { return C.wkim_node_metrics(n.c, text) })
}

// Configure changes a key while the node runs, such as limits.sendPerSecond; it is not saved.
// ErrUnsupported: this key is read at the start only.
func (n *Node) Configure(ctx context.Context, key, value string) error {
	return n.direct(ctx, func(c []*C.char) C.wkim_error { return C.native_configure(n.c, c[0], c[1]) }, key, value)
}
