package main

import (
	"encoding/base64"
	"encoding/binary"
	"flag"
	"fmt"
	"hash/crc32"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"google.golang.org/protobuf/encoding/protowire"
)

// TestMain also makes the data of the benchmark, test/perf/move_in_v3.py.
func TestMain(m *testing.M) {
	messages := flag.Int("grow", 0, "add this many messages to the folders of the recorded cluster, and run no tests")
	flag.Parse()
	if *messages > 0 {
		grow(flag.Args(), *messages)
		return
	}
	m.Run()
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// edit opens a store for writing, with the sizes that version 3 gives its messages.
func edit(folder, name string, change func(*pebble.DB)) {
	options := &pebble.Options{Logger: quietLogger{}, MemTableSize: 64 << 20, FormatMajorVersion: pebble.FormatValueSeparation}
	options.Experimental.ValueSeparationPolicy = func() pebble.ValueSeparationPolicy {
		return pebble.ValueSeparationPolicy{Enabled: true, MinimumSize: 1024, MaxBlobReferenceDepth: 10}
	}
	db, err := pebble.Open(filepath.Join(folder, name), options)
	must(err)
	change(db)
	must(db.Close())
}

func set(db *pebble.DB, key, value []byte) { must(db.Set(key, value, pebble.NoSync)) }

func numbers(values ...uint64) (out []byte) {
	for _, value := range values {
		out = binary.BigEndian.AppendUint64(out, value)
	}
	return out
}

func partitionOf(ch channel) partition {
	return appendText([]byte{messageDomain, channelPart}, fmt.Sprint(ch.kind, ":", ch.id))
}

// metaKey is for the recorded cluster, which has 256 hash slots.
func metaKey(t *table, key []byte) []byte {
	name := (&cursor{rest: key}).text()
	return slices.Concat(t.prefix(int(crc32.ChecksumIEEE([]byte(name))%256)), key, []byte{0, 0})
}

// encodeColumns takes a uint64 or a string for each column.
func encodeColumns(key []byte, values map[uint64]any) []byte {
	out, previous := []byte{1, 1, 1, 0, 0, 0, 0}, uint64(0)
	for column := range uint64(64) {
		switch value := values[column].(type) {
		case uint64:
			out = protowire.AppendVarint(protowire.AppendVarint(append(out, 4), column-previous), value)
		case string:
			out = protowire.AppendString(protowire.AppendVarint(append(out, 2), column-previous), value)
		default:
			continue
		}
		previous = column
	}
	binary.BigEndian.PutUint32(out[3:], crc32.Checksum(slices.Concat(key, out), castagnoli))
	return out
}

// putMessage stores a message under a leader of this term.
func putMessage(db *pebble.DB, ch channel, seq, id, term uint64, more map[uint64]any) {
	p, number := partitionOf(ch), fmt.Sprint("number-", id)
	values := map[uint64]any{idColumn: id, flagsColumn: uint64(2), clientMsgNoColumn: number, senderColumn: "ann",
		payloadColumn: "{}", millisecondsColumn: uint64(1_790_000_000_000)}
	for column, value := range more {
		values[column] = value
	}
	set(db, p.rowKey(seq), encodeColumns(p.rowKey(seq), values))
	set(db, appendText(p.key(indexSpace, 0, 4), number), numbers(seq, id))
	set(db, append(p.key(systemSpace, 0, identityEntry), numbers(seq)...),
		slices.Concat([]byte{0, 1}, numbers(term, term, term, seq, term, seq-1), make([]byte, 96)))
}

// grow adds groups of 1,000 messages, with payloads of 100 bytes and 2 kB in turn. It writes them
// once, and gives the other nodes links to the same files.
func grow(folders []string, messages int) {
	const perGroup = 1000
	group := func(message int) channel { return channel{fmt.Sprintf("grown-%07d", message/perGroup), groupType} }
	random, noise := rand.NewChaCha8([32]byte{}), make([]byte, 1536)
	edit(folders[0], "messages", func(db *pebble.DB) {
		for i := range messages {
			random.Read(noise)
			text := base64.StdEncoding.EncodeToString(noise[:[]int{75, 1536}[i%2]])
			putMessage(db, group(i), uint64(i%perGroup+1), 1<<60+uint64(i), 1, map[uint64]any{payloadColumn: text})
		}
	})
	source := filepath.Join(folders[0], "messages")
	files, err := os.ReadDir(source)
	must(err)
	for _, folder := range folders[1:] {
		target := filepath.Join(folder, "messages")
		must(os.RemoveAll(target))
		must(os.Mkdir(target, 0o700))
		for _, file := range files {
			must(os.Link(filepath.Join(source, file.Name()), filepath.Join(target, file.Name())))
		}
	}
	for _, folder := range folders {
		edit(folder, "slotmeta", func(db *pebble.DB) {
			for i := 0; i < messages; i += perGroup {
				key := appendChannel(nil, group(i))
				set(db, metaKey(channelTable, key), make([]byte, 80))
				set(db, metaKey(routeTable, key), encodeColumns(metaKey(routeTable, key), map[uint64]any{6: uint64(2)}))
				for _, uid := range []string{"ann", "reader"} {
					set(db, metaKey(subscriberTable, appendText(slices.Clone(key), uid)), nil)
					set(db, metaKey(membershipTable, appendChannel(appendText(nil, uid), group(i))), make([]byte, 57))
				}
			}
		})
	}
}
