package wkim

// #include "native.h"
import "C"

import (
	"log"
	"time"
)

// Close waits this long for the last lines: it may be the logger's writer that calls it.
const lastLines = time.Second

// logLines reach the logger by a goroutine, so that its writer may wait and may call the node.
type logLines struct {
	queue   *queue
	to      *log.Logger
	dropped C.uint64_t
	done    chan struct{}
}

func (n *Node) startLog() error {
	q, err := newQueue()
	if err != nil {
		return err
	}
	n.lines = &logLines{queue: q, to: n.log, done: make(chan struct{})}
	C.wkim_node_set_log_queue(n.c, C.WKIM_LOG_WARN, q.c, 0)
	go n.lines.run()
	return nil
}

func (l *logLines) run() {
	defer close(l.done)
	defer l.queue.free()
	for l.write(l.queue.next()) || l.write(l.queue.take()) {
	}
}

func (l *logLines) write(replies []C.native_reply) (some bool) {
	for _, r := range replies {
		line, name := C.wkim_reply_log(r.reply), "warning"
		if line.level >= C.WKIM_LOG_ERROR {
			name = "error"
		}
		if line.dropped > l.dropped {
			l.to.Printf("wkim: warning: %d lines were dropped: the logger is too slow", line.dropped-l.dropped)
			l.dropped = line.dropped
		}
		l.to.Printf("wkim: %s: %s %s %s", name, text(line.room), text(line.event), text(line.fields))
		C.wkim_reply_free(r.reply)
	}
	return len(replies) > 0
}

func (l *logLines) close() {
	l.queue.close()
	select {
	case <-l.done:
	case <-time.After(lastLines):
	}
}
