package wkim

// #include "native.h"
import "C"

import (
	"context"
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

// LogLevel is the severity of a log line.
type LogLevel int

const (
	LogDebug LogLevel = C.WKIM_LOG_DEBUG
	LogInfo  LogLevel = C.WKIM_LOG_INFO
	LogWarn  LogLevel = C.WKIM_LOG_WARN
	LogError LogLevel = C.WKIM_LOG_ERROR
)

var levelNames = map[LogLevel]string{LogDebug: "debug", LogInfo: "info", LogWarn: "warning", LogError: "error"}

func (l LogLevel) check() error {
	if levelNames[l] == "" {
		return invalid("the log level is %d: use LogDebug, LogInfo, LogWarn or LogError", l)
	}
	return nil
}

// SetLogLevel changes Options.LogLevel while the node runs.
func (n *Node) SetLogLevel(ctx context.Context, level LogLevel) error {
	if err := level.check(); err != nil {
		return err
	}
	return n.immediate(ctx, func() C.int {
		C.wkim_node_set_log_level(n.c, C.int(level))
		return C.WKIM_OK
	})
}

func (o *Options) logger() *log.Logger {
	if o.Log == nil {
		return log.Default()
	}
	return o.Log
}

func (n *Node) closeLog() {
	if n.lines != nil {
		n.lines.close()
	}
}

func (n *Node) startLog(level LogLevel) error {
	if level == 0 {
		level = LogWarn
	}
	if err := level.check(); err != nil {
		return err
	}
	q, err := newQueue()
	if err != nil {
		return err
	}
	n.lines = &logLines{queue: q, to: n.log, done: make(chan struct{})}
	C.wkim_node_set_log_queue(n.c, C.int(level), q.c, 0)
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
		line := C.wkim_reply_log(r.reply)
		name := levelNames[LogLevel(line.level)]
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
