package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

var errReadOnly = errors.New("the old data is only read")

// readOnlyFiles refuses every change. Even a read-only Pebble would create and truncate its lock file.
type readOnlyFiles struct{ vfs.FS }

func (readOnlyFiles) Link(_, _ string) error             { return errReadOnly }
func (readOnlyFiles) Remove(string) error                { return errReadOnly }
func (readOnlyFiles) RemoveAll(string) error             { return errReadOnly }
func (readOnlyFiles) Rename(_, _ string) error           { return errReadOnly }
func (readOnlyFiles) MkdirAll(string, os.FileMode) error { return errReadOnly }

func (readOnlyFiles) Create(string, vfs.DiskWriteCategory) (vfs.File, error) {
	return nil, errReadOnly
}

func (readOnlyFiles) ReuseForWrite(_, _ string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	return nil, errReadOnly
}

func (readOnlyFiles) OpenReadWrite(string, vfs.DiskWriteCategory, ...vfs.OpenOption) (vfs.File, error) {
	return nil, errReadOnly
}

// Lock takes a read lock, which a running server refuses, and which keeps one from starting.
func (readOnlyFiles) Lock(name string) (io.Closer, error) {
	file, err := os.Open(name)
	if errors.Is(err, os.ErrNotExist) {
		return io.NopCloser(nil), nil // A copy may lack the file, and a running server never does.
	}
	if err != nil {
		return nil, err
	}
	err = syscall.FcntlFlock(file.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_RDLCK})
	if err == nil {
		return file, nil
	}
	file.Close()
	if err == syscall.EAGAIN || err == syscall.EACCES {
		return nil, errors.New("a server is using it. Stop all nodes first")
	}
	return nil, err
}

// quietLogger drops Pebble's news. Its errors also come back from the calls.
type quietLogger struct{}

func (quietLogger) Infof(string, ...any)  {}
func (quietLogger) Errorf(string, ...any) {}
func (quietLogger) Fatalf(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "wkim-from-v3: "+format+"\n", args...)
	os.Exit(2)
}

// A store is one Pebble database. A read that fails finds nothing, and leaves its error in err.
type store struct {
	path string
	db   *pebble.DB
	err  error
}

func openStore(path string, cache *pebble.Cache) (*store, error) {
	names, err := vfs.Default.List(path)
	if err != nil {
		return nil, err
	}
	db, err := pebble.Open(path, &pebble.Options{
		ReadOnly:      true,
		FS:            readOnlyFiles{vfs.Default},
		Cache:         cache,
		Logger:        quietLogger{},
		MaxOpenFiles:  256,
		EventListener: &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}},
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	// Pebble would not miss them, and the newest data is nowhere else.
	if !slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".log") }) {
		db.Close()
		return nil, fmt.Errorf("%s lacks its *.log files, which hold the newest data. Copy them too", path)
	}
	return &store{path: path, db: db}, nil
}

func (s *store) check(err error) bool {
	if err != nil && s.err == nil {
		s.err = fmt.Errorf("%s: %w", s.path, err)
	}
	return err == nil
}

// get returns a copy of the value, or nil.
func (s *store) get(key []byte) []byte {
	value, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) || !s.check(err) {
		return nil
	}
	defer closer.Close()
	return append([]byte{}, value...)
}

// after returns the lowest key above all keys that begin with prefix, or nil if there is none.
func after(prefix []byte) []byte {
	for i, b := range slices.Backward(prefix) {
		if b != 0xff {
			return append(bytes.Clone(prefix[:i]), b+1)
		}
	}
	return nil
}

func (s *store) within(prefix []byte, use func(*pebble.Iterator)) {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: after(prefix)})
	if s.check(err) {
		use(it)
		s.check(it.Close())
	}
}

func (s *store) walk(prefix []byte, first, next func(*pebble.Iterator) bool) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		s.within(prefix, func(it *pebble.Iterator) {
			for ok := first(it); ok; ok = next(it) {
				value, err := it.ValueAndErr()
				if !s.check(err) || !yield(it.Key(), value) {
					return
				}
			}
		})
	}
}

// scan yields the entries under a prefix. Each is valid until the next.
func (s *store) scan(prefix []byte) iter.Seq2[[]byte, []byte] {
	return s.walk(prefix, (*pebble.Iterator).First, (*pebble.Iterator).Next)
}

func (s *store) scanBackward(prefix []byte) iter.Seq2[[]byte, []byte] {
	return s.walk(prefix, (*pebble.Iterator).Last, (*pebble.Iterator).Prev)
}

// groups yields each distinct beginning of the keys under a prefix, and skips the keys that share
// it. length says how long the beginning of a key is.
func (s *store) groups(prefix []byte, length func(key []byte) int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		s.within(prefix, func(it *pebble.Iterator) {
			for ok := it.First(); ok; {
				group := bytes.Clone(it.Key()[:min(length(it.Key()), len(it.Key()))])
				end := after(group)
				ok = yield(group) && end != nil && it.SeekGE(end)
			}
		})
	}
}
