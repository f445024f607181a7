package wkim

// A node may wait for a decision before it becomes ready, so the program needs it while Start still runs.
// StartAsync therefore runs the same start in a goroutine, which shows its node as soon as that takes calls.
// A node that joins a cluster may have to be made anew, and is withdrawn before its successor is shown.

import (
	"context"
	"sync"
)

// Starting is a start that is under way. T is *Node or *Service. Any goroutine may call its methods.
type Starting[T interface{ Close() error }] struct {
	held   heldNode
	cancel context.CancelFunc
	done   chan struct{} // closed when result and err are set
	result T
	err    error
}

// StartAsync is Start in the background. If ctx ends before the node is ready, the start fails.
func StartAsync(ctx context.Context, o Options) *Starting[*Node] {
	return startAsync(ctx, func(ctx context.Context, held *heldNode) (*Node, error) {
		return startNode(ctx, o, held)
	})
}

// StartServiceAsync is StartService in the background. If ctx ends before the service is ready, the start fails.
func StartServiceAsync(ctx context.Context, o ServiceOptions) *Starting[*Service] {
	return startAsync(ctx, func(ctx context.Context, held *heldNode) (*Service, error) {
		service, err := startService(ctx, o, held)
		if err == nil {
			held.set(service.Node) // it may not have waited at all
		}
		return service, err
	})
}

func startAsync[T interface{ Close() error }](ctx context.Context, start func(context.Context, *heldNode) (T, error)) *Starting[T] {
	s := &Starting[T]{held: heldNode{changed: make(chan struct{})}, done: make(chan struct{})}
	ctx, s.cancel = context.WithCancel(ctx)
	go func() {
		defer close(s.done)
		defer s.cancel()
		s.result, s.err = start(ctx, &s.held)
	}()
	return s
}

// Node returns the node as soon as it runs, ready or not, or the error of the start. Its Cluster says what it
// waits for, and its Proceed gives that up.
//
// An empty node that finds its cluster may be replaced. Its calls then fail with ErrStopped, and Node returns
// the new one. So open channels and listeners on the result of Wait, which is final.
func (s *Starting[T]) Node(ctx context.Context) (*Node, error) {
	for {
		n, changed := s.held.get()
		if n != nil {
			return n, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-s.done:
			if s.err != nil {
				return nil, s.err
			}
			if n, _ = s.held.get(); n == nil { // a service withdraws its node when it is closed
				return nil, stopped()
			}
		}
	}
}

// Wait returns what Start or StartService would. If ctx ends first, the start goes on and you can wait again.
func (s *Starting[T]) Wait(ctx context.Context) (none T, _ error) {
	select {
	case <-s.done:
	case <-ctx.Done():
	}
	select {
	case <-s.done: // also if ctx has ended too
		return s.result, s.err
	default:
		return none, ctx.Err()
	}
}

// Close gives up the start, after which Wait fails with context.Canceled. If the start has succeeded, it
// closes the node or service. Either way the data directory is free when it returns.
func (s *Starting[T]) Close() error {
	s.cancel()
	<-s.done
	if s.err != nil {
		return nil
	}
	return s.result.Close()
}

// heldNode is where a start shows its running node. It is nil in a start that shows it to nobody.
type heldNode struct {
	mu      sync.Mutex
	node    *Node
	changed chan struct{} // closed and replaced by set
}

func (h *heldNode) set(n *Node) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	close(h.changed)
	h.node, h.changed = n, make(chan struct{})
}

func (h *heldNode) get() (n *Node, changed <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.node, h.changed
}

// isEmpty reports whether somebody may be waiting for a node.
func (h *heldNode) isEmpty() bool {
	if h == nil {
		return false
	}
	n, _ := h.get()
	return n == nil
}

// runs is false while the node of a service still waits for its data directory.
func (n *Node) runs() bool {
	_, err := n.Cluster(context.Background())
	return err == nil
}
