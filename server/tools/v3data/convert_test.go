package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
)

// These tests change the recorded cluster, and look at what the conversion says. Whether the
// unchanged one moves in whole is tested in test/v3data.

var (
	large = channel{"large", groupType} // It has a stream, and then an edited message.
	nodes = []string{"node1", "node2", "node3"}
)

const added = 1<<62 + 7 // the id of a message that a test adds

func unpack(t *testing.T) {
	archive, err := filepath.Abs("../../../test/vectors/import-v3/cluster.tar.gz")
	must(err)
	t.Chdir(t.TempDir())
	must(exec.Command("tar", "xzf", archive).Run())
}

func editAll(name string, change func(*pebble.DB)) {
	for _, folder := range nodes {
		edit(folder, name, change)
	}
}

// run returns what the conversion says, and the records of the bundle if it has written one.
func run(t *testing.T, lossy bool, folders ...string) (said, records string) {
	out, r := t.TempDir(), newReport()
	err := convert(folders, out, lossy, r)
	for name, f := range map[string]*findings{"note": &r.notes, "warning": &r.warnings, "missing": &r.losses} {
		for _, line := range f.lines() {
			said += name + ": " + line + "\n"
		}
	}
	if err != nil {
		if left, _ := os.ReadDir(out); len(left) > 0 {
			t.Errorf("a failed conversion left %v", left)
		}
		return said + "error: " + err.Error(), ""
	}
	packed, err := os.ReadFile(filepath.Join(out, recordsFile))
	must(err)
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	must(err)
	text, err := io.ReadAll(unpacked)
	must(err)
	return said, string(text)
}

func expect(t *testing.T, text string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(text) {
			t.Errorf("%q is not in:\n%.3000s", pattern, text)
		}
	}
}

func TestWhatIsNotCarriedIsNamed(t *testing.T) {
	unpack(t)
	editAll("slotmeta", func(db *pebble.DB) {
		set(db, metaKey(&table{id: 77}, appendText(nil, "x")), nil)
		set(db, metaKey(tableByID(22), appendText(nil, "x")), nil)
		set(db, metaKey(subscriberTable, appendText(appendChannel(nil, channel{listPrefix + "grey/2/eA", 2}), "ann")), nil)
		set(db, []byte{9, 9}, nil)
	})
	editAll("messages", func(db *pebble.DB) {
		putMessage(db, large, 3, added, 99, map[uint64]any{40: "new", publicationColumn: "\x01", senderColumn: "\xff"})
		putMessage(db, large, 4, added+1, 99, map[uint64]any{flagsColumn: uint64(syncOnceFlag)})
		putMessage(db, large, 5, added+2, 99, map[uint64]any{flagsColumn: uint64(syncOnceFlag), senderColumn: "", clientMsgNoColumn: ""})
		set(db, partitionOf(large).key(systemSpace, 0, firstMQTTEntry), nil)
		set(db, partitionOf(large).key(systemSpace, 0, highestEntry+1), nil)
	})
	said, records := run(t, false, nodes...)
	expect(t, said, "warning: .*unknown table 77", "warning: MQTT.*mqtt_session", "warning: .*unknown list.*grey",
		`warning: keys of an unknown kind.*slotmeta \(4 in all\)`, `warning: .*unknown column 40.*number 3 in "large"`,
		"warning: the MQTT properties", "warning: MQTT.*beside a history", "warning: commands.*____cmd", "note: the marker")
	expect(t, records, `"seq":3,.*"from_uid_b64":"/w=="`, `"deleted".*"large".*"seq":4`, `"deleted".*"large".*"seq":5`)
}

func TestTheNewestReplicaIsCarried(t *testing.T) {
	unpack(t)
	edit("node1", "messages", func(db *pebble.DB) {
		for seq := uint64(3); seq <= 5; seq++ {
			putMessage(db, large, seq, added+seq, 98, nil)
		}
	})
	edit("node2", "messages", func(db *pebble.DB) { putMessage(db, large, 3, added, 99, nil) })
	edit("node3", "slotmeta", func(db *pebble.DB) {
		for slot := uint64(1); slot <= 3; slot++ {
			set(db, append([]byte{metaDomain, globalPart, systemSpace, 0, 0, 0, 0, 0, 2}, numbers(slot)...), numbers(1e6))
		}
		must(db.Delete(metaKey(subscriberTable, appendText(appendChannel(nil, large), "bob")), nil))
	})
	edit("node1", "slotraft", func(db *pebble.DB) {
		set(db, slices.Concat([]byte{1, 1}, numbers(2), []byte{0x20}, numbers(1e6+1)), []byte("\x08\x00\x22\x01x"))
	})
	said, records := run(t, false, nodes...)
	expect(t, said, `warning: replicas disagree on a message.*number 5 in "large".* in node1 \(3 in all\)`,
		`warning: messages that no quorum.*number 3 in "large" of type 2\n`, "note: a replica of the metadata was behind",
		`warning: a removed member.*"bob" in "large"`, "warning: changes that no node had applied.*slot 2 in node1\n")
	expect(t, records, `"log","channel_id":"large".*"last_seq":3}`, fmt.Sprintf(`"seq":3,"message_id":"%d"`, added))
	if regexp.MustCompile(`"large".*"uid":"bob"`).MatchString(records) {
		t.Error("a replica that was behind brought back a removed member")
	}
}

func TestEqualReplicasThatDifferAreNamed(t *testing.T) {
	unpack(t)
	edit("node2", "slotmeta", func(db *pebble.DB) { must(db.Delete(metaKey(userTable, appendText(nil, "ann")), nil)) })
	said, _ := run(t, false, nodes...)
	expect(t, said, "warning: replicas disagree on the table user.*node1 and node2")
}

func TestLossesStopTheConversion(t *testing.T) {
	for name, loss := range map[string]struct {
		store  string
		change func(*pebble.DB)
	}{
		`missing or damaged: number 2 in "large"`: {"messages", func(db *pebble.DB) {
			set(db, partitionOf(large).rowKey(2), encodeColumns(partitionOf(large).rowKey(1), map[uint64]any{idColumn: uint64(1)}))
		}},
		`message_update belong to no history: "large"`: {"messages", func(db *pebble.DB) {
			must(db.DeleteRange(partitionOf(large), after(partitionOf(large)), nil))
		}},
		`confirmed messages are on no node: number 3`: {"messages", func(db *pebble.DB) {
			set(db, partitionOf(large).key(systemSpace, 0, checkpointEntry), numbers(1, 0, 3))
		}},
		"table device is damaged or of an unknown version": {"slotmeta", func(db *pebble.DB) {
			set(db, metaKey(deviceTable, appendChannel(nil, channel{"ann", 0})), append(appendText(nil, "token"), numbers(1, 1)...))
		}},
		`read beyond the end of the history: "bob" in "large"`: {"slotmeta", func(db *pebble.DB) {
			set(db, metaKey(membershipTable, appendChannel(appendText(nil, "bob"), large)), append(numbers(1, 9), make([]byte, 41)...))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			unpack(t)
			editAll(loss.store, loss.change)
			said, _ := run(t, false, nodes...)
			expect(t, said, "missing: .*"+name, "error: .*--lossy")
			said, records := run(t, true, nodes...)
			expect(t, said, "missing: .*"+name)
			expect(t, records, `"message","channel_id":"team"`)
		})
	}
}

func TestWrongFoldersAreRefused(t *testing.T) {
	unpack(t)
	refused := func(pattern string, folders ...string) {
		t.Helper()
		said, _ := run(t, false, folders...)
		expect(t, said, pattern, "error: ")
	}
	replace := func(path, old, new string) {
		text, err := os.ReadFile(path)
		must(err)
		must(os.WriteFile(path, []byte(strings.Replace(string(text), old, new, 1)), 0o600))
	}
	refused(`folder of a node is not given.*\[2\]`, "node1", "node3")
	refused("same node", "node1", "node2", "node1/")
	refused("no DATA-FORMAT.json", ".")
	must(os.Symlink("node1/messages", "link"))
	expect(t, fmt.Sprint(convert(nodes, "link/new/bundle", false, newReport())), "lies in node1")

	// The lock of an open file conflicts also within one process.
	const setOpenFileLock = 37
	lock, err := os.OpenFile("node1/messages/LOCK", os.O_RDWR, 0)
	must(err)
	must(syscall.FcntlFlock(lock.Fd(), setOpenFileLock, &syscall.Flock_t{Type: syscall.F_WRLCK}))
	refused("a server is using it", nodes...)
	lock.Close()

	replace("node3/controller/cluster-state.json", `"recorded"`, `"another"`)
	refused("different clusters", nodes...)
	must(os.WriteFile("node3/DATA-FORMAT.json", []byte(`{"format": "wukongim-v3", "format_version": 3}`), 0o600))
	refused("version 3. This program reads", "node3")
	replace("node3/DATA-FORMAT.json", ": 3", ": 1")
	refused("beta", "node3")

	must(exec.Command("sh", "-ec", "rm node2/slotmeta/*.log").Run())
	refused(`lacks its \*.log files`, "node2")
	must(exec.Command("sh", "-ec", "for f in node1/messages/*.sst; do printf damaged | dd of=$f seek=1 bs=8 conv=notrunc; done").Run())
	said, _ := run(t, true, "node1")
	expect(t, said, "^error: node1/messages: .*checksum")
}
