package wkim

// #include "native.h"
import "C"

import (
	"os"
	"sync"
	"syscall"
)

// queue waits for answers or events as Go waits for a socket: no thread is held meanwhile.
type queue struct {
	c    *C.wkim_queue
	file *os.File // of the descriptor that is readable while something is queued
	wait syscall.RawConn
	got  []C.native_reply

	mu    sync.Mutex // so that a reply is either queued or counted as taken
	taken int64
}

func newQueue() (*queue, error) {
	q := &queue{got: make([]C.native_reply, 256)}
	if err := failure(C.native_queue_new(&q.c)); err != nil {
		return nil, err
	}
	fd, err := C.native_dup(C.wkim_queue_fd(q.c))
	if fd < 0 {
		C.wkim_queue_free(q.c)
		return nil, os.NewSyscallError("dup", err)
	}
	q.file = os.NewFile(uintptr(fd), "wkim queue")
	if q.wait, err = q.file.SyscallConn(); err != nil {
		q.free()
		return nil, err
	}
	return q, nil
}

// take is what is queued now.  It is valid until the next take.
func (q *queue) take() []C.native_reply {
	q.mu.Lock()
	defer q.mu.Unlock()
	count := C.native_take(q.c, &q.got[0], C.int(len(q.got)))
	q.taken += int64(count)
	return q.got[:count]
}

// total is the number of replies so far. queued counts those that have not been taken.
func (q *queue) total(queued func() C.wkim_ssize) int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.taken + int64(queued())
}

// next waits for replies; none: the queue was closed.
func (q *queue) next() (got []C.native_reply) {
	err := q.wait.Read(func(uintptr) bool {
		got = q.take()
		return len(got) > 0
	})
	if err != nil {
		return nil
	}
	return got
}

// close ends next.  What is queued can still be taken.
func (q *queue) close() { q.file.Close() }

func (q *queue) free() {
	q.close()
	C.wkim_queue_free(q.c)
}
