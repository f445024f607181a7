package main

import (
	"bufio"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"hash"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

const recordsFile, usersFile = "records.jsonl.gz", "users.txt"

// A bundle is written record by record, and its manifest last. The first failure stays in err.
type bundle struct {
	folder         string
	records, users *os.File
	digest         hash.Hash
	buffer         *bufio.Writer
	packer         *gzip.Writer
	userList       *bufio.Writer
	current        record
	counts         map[string]int
	isFinished     bool
	err            error
}

// isInside follows symbolic links, from the part of path that exists.
func isInside(path, folder string) bool {
	path, _ = filepath.Abs(path)
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if real, err := filepath.EvalSymlinks(path); err == nil {
			path = real
		}
		if isSameFolder(path, folder) {
			return true
		}
	}
	return false
}

func newBundle(folder string, sources []string) (*bundle, error) {
	for _, source := range sources {
		if isInside(folder, source) {
			return nil, fmt.Errorf("%s lies in %s, which is only read", folder, source)
		}
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		// An interrupted run leaves these two.
		if entry.Name() != recordsFile && entry.Name() != usersFile {
			return nil, fmt.Errorf("%s is not empty", folder)
		}
	}
	b := &bundle{folder: folder, digest: sha256.New(), counts: map[string]int{}}
	if b.records, err = os.Create(filepath.Join(folder, recordsFile)); err != nil {
		return nil, err
	}
	if b.users, err = os.Create(filepath.Join(folder, usersFile)); err != nil {
		return nil, err
	}
	b.buffer = bufio.NewWriterSize(io.MultiWriter(b.records, b.digest), 1<<20)
	b.userList = bufio.NewWriter(b.users)
	b.packer, err = gzip.NewWriterLevel(b.buffer, gzip.BestSpeed)
	return b, err
}

// listUser adds a user to the list from which wkim-compare draws.
func (b *bundle) listUser(uid string) {
	if utf8.ValidString(uid) {
		fmt.Fprintln(b.userList, uid)
	}
}

func (b *bundle) finish() error {
	err := errors.Join(b.packer.Close(), b.buffer.Flush(), b.records.Sync(), b.userList.Flush(), b.users.Close())
	size, errSize := b.records.Seek(0, io.SeekCurrent)
	rows := 0
	for _, count := range b.counts {
		rows += count
	}
	manifest, errJSON := json.Marshal(map[string]any{
		"format": "wkim-bundle", "version": 1, "scope": "full", "created_ms": time.Now().UnixMilli(),
		"source": map[string]string{"product": "WuKongIM", "version": "3"},
		"files": []map[string]any{
			{"path": recordsFile, "rows": rows, "bytes": size, "sha256": hex.EncodeToString(b.digest.Sum(nil))},
		},
	}, json.Deterministic(true))
	if err = errors.Join(err, errSize, errJSON, b.records.Close()); err == nil {
		err = os.WriteFile(filepath.Join(b.folder, "manifest.json"), manifest, 0o600)
	}
	b.isFinished = err == nil
	return err
}

func (b *bundle) discardIfUnfinished() {
	if !b.isFinished {
		for _, name := range []string{"manifest.json", recordsFile, usersFile} {
			os.Remove(filepath.Join(b.folder, name))
		}
	}
}

func (b *bundle) summary() string {
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(b.counts)) {
		parts = append(parts, fmt.Sprint(kind, " ", b.counts[kind]))
	}
	if parts == nil {
		return "nothing"
	}
	return strings.Join(parts, ", ")
}

// A record is the line that is being built. Fields that are 0, false or empty are left out.
type record struct {
	bundle *bundle
	kind   string
	line   []byte
}

// record begins a line. The previous one must have been written.
func (b *bundle) record(kind string) *record {
	b.current = record{b, kind, append(append(append(b.current.line[:0], `{"t":"`...), kind...), '"')}
	return &b.current
}

func (b *bundle) recordOf(kind string, ch channel) *record {
	return b.record(kind).text("channel_id", ch.id).number("channel_type", uint64(ch.kind))
}

func (r *record) field(name string) []byte {
	return append(append(append(r.line, `,"`...), name...), `":`...)
}

func (r *record) text(name, value string) *record {
	if !utf8.ValidString(value) {
		return r.bytes(name+"_b64", []byte(value))
	}
	if value != "" {
		r.line, _ = jsontext.AppendQuote(r.field(name), value) // It fails only for invalid UTF-8.
	}
	return r
}

func (r *record) bytes(name string, value []byte) *record {
	if len(value) > 0 {
		r.line = append(base64.StdEncoding.AppendEncode(append(r.field(name), '"'), value), '"')
	}
	return r
}

func (r *record) number(name string, value uint64) *record {
	if value >= signBit {
		return r.text(name, strconv.FormatUint(value, 10))
	}
	if value != 0 {
		r.line = strconv.AppendUint(r.field(name), value, 10)
	}
	return r
}

func (r *record) flag(name string, value bool) *record {
	if value {
		r.line = append(r.field(name), "true"...)
	}
	return r
}

func (r *record) object(name string, value any) *record {
	text, _ := json.Marshal(value, jsontext.AllowInvalidUTF8(true)) // A struct of plain fields cannot fail.
	r.line = append(r.field(name), text...)
	return r
}

func (r *record) write() {
	b := r.bundle
	b.counts[r.kind]++
	r.line = append(r.line, "}\n"...)
	if b.err == nil {
		_, b.err = b.packer.Write(r.line)
	}
}
