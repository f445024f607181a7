package wkim

// #include "native.h"
import "C"

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"time"
	"unsafe"
)

// TransferCounts says how much an import or export has read.
type TransferCounts struct {
	_                                 struct{} // fields may be added
	Users, Devices, Channels, Members uint64
	Logs, Messages                    uint64 // a log is the history of one channel
	Conversations, Events, Others     uint64
	Present                           uint64 // messages that the node already had
	Expired                           uint64 // messages whose time is over
	LeftOut                           uint64 // records that were not taken over
	Replaced                          uint64 // records that the node had with other values
	Bytes                             uint64 // the size of the source, or of the exported bundle
	Permille                          int    // how far the source has been read

	// With ImportOptions.Follow: the passes so far, and the new messages and the duration of the latest.
	Passes, PassMessages uint64
	PassTime             time.Duration
}

func readCounts(c *C.wkim_import_counts) TransferCounts {
	return TransferCounts{Users: uint64(c.users), Devices: uint64(c.devices), Channels: uint64(c.channels),
		Members: uint64(c.members), Logs: uint64(c.logs), Messages: uint64(c.messages),
		Conversations: uint64(c.conversations), Events: uint64(c.events), Others: uint64(c.others),
		Present: uint64(c.present), Expired: uint64(c.expired), LeftOut: uint64(c.left_out),
		Replaced: uint64(c.replaced), Bytes: uint64(c.bytes), Permille: int(c.permille), Passes: uint64(c.passes),
		PassMessages: uint64(c.fresh), PassTime: time.Duration(c.pass_ms) * time.Millisecond}
}

// ImportOptions says what to import. Only Dirs is required.
type ImportOptions struct {
	_       struct{} // fields may be added
	Dirs    []string // the bundles in their order, or one data folder for each node of WuKongIM 2
	Merge   bool     // add to a node that has data, and report the conflicts
	DryRun  bool     // only read and count
	SkipSeq uint64   // every channel continues this many sequence numbers later
	Lossy   bool     // for ImportV2: report signs of missing data instead of failing
	Follow  bool     // for ImportV2: copy again and again while the old server runs, and finish when it stops

	// OnLeftOut gets each record that is left out or replaced, or "{}" for a note that concerns no single one.
	OnLeftOut func(why string, record json.RawMessage)
	// OnProgress is called a few times a second.
	OnProgress func(TransferCounts)
}

// ImportBundle imports bundles into the data directory of a node or service that does not run. Pass the options
// that you will start it with; the import opens no client port and calls no hook or data source. The node must
// be alone, and others can join it afterwards.
//
// It also succeeds if records were left out, so check LeftOut. Once begun it runs to its end. After a failure the
// node does not start until you have repeated the call, which goes on where it was. ErrExists: the node has data,
// and Merge is not set. ErrNotFound: a folder has no such data. ErrUnsupported: the node is not alone.
func ImportBundle[O Options | ServiceOptions](ctx context.Context, into O, o ImportOptions) (TransferCounts, error) {
	return runImport(ctx, into, o, nil, func(n *C.wkim_node, options *C.wkim_import_options, out *C.wkim_import_counts) C.int {
		return C.wkim_import_bundle(n, options, out)
	})
}

// ImportV2 is ImportBundle for the data folders of WuKongIM 2. ErrBusy: the old server runs, and Follow is not set.
func ImportV2[O Options | ServiceOptions](ctx context.Context, into O, o ImportOptions) (TransferCounts, error) {
	return runImport(ctx, into, o, nil, func(n *C.wkim_node, options *C.wkim_import_options, out *C.wkim_import_counts) C.int {
		return C.wkim_import_v2(n, options, out)
	})
}

// ImportChanges says what ImportContinue has changed, or in a dry run would change.
type ImportChanges struct {
	_                            struct{} // fields may be added
	Messages                     uint64   // in the bundle
	Added, Edited, Deleted       uint64   // messages; one that had to move counts as deleted and as added
	MembersAdded, MembersRemoved uint64
	Files                        uint64 // attachments that the node did not have
	RefusedChats                 uint64 // OnLeftOut gets the "log" record of each, with the reason
	LeftOut                      uint64 // records, including all those of refused chats
}

// ImportMissing says what one chat has on the node, and the export lacks. That is removed where the export proves
// a deletion, and is otherwise kept.
type ImportMissing struct {
	_                           struct{} // fields may be added
	Channel                     Channel  // the id of a direct chat is both uids, joined by "@"
	Name                        string   // of a group; may be empty
	Messages                    uint64   // all that it has before the import
	Deleted, Kept               uint64   // messages; those that only move do not count
	MembersRemoved, MembersKept uint64
}

func readMissing(c *C.wkim_import_missing) ImportMissing {
	return ImportMissing{Channel: Channel{ID: text(c.channel_id), Type: ChannelType(c.channel_type)},
		Name: text(c.name), Messages: uint64(c.messages), Deleted: uint64(c.deleted), Kept: uint64(c.kept),
		MembersRemoved: uint64(c.members_removed), MembersKept: uint64(c.members_kept)}
}

// ContinueOptions are the further options of ImportContinueWith.
type ContinueOptions struct {
	_ struct{} // fields may be added
	// AllowEmptying lets a chat lose all or most of its messages, and the export end before the node's newest one.
	AllowEmptying bool
	// OnMissing gets each chat that has something which the export lacks, before anything is written.
	OnMissing func(ImportMissing)
}

// ImportContinue is ImportBundle for one bundle from wkim-convert with a newer export of chats that were imported
// before. Each chat gets the export's messages, members and reactions. It loses those that the export lacks, but
// only where the export is known to be complete. One that has been used on this node is refused whole. Merge is
// implied. With DryRun, it opens the node and reports what the import would, but stores nothing.
// ErrInvalid, before anything is written: among other causes, the import needs ContinueOptions.AllowEmptying.
func ImportContinue[O Options | ServiceOptions](ctx context.Context, into O, o ImportOptions) (ImportChanges, error) {
	return ImportContinueWith(ctx, into, o, ContinueOptions{})
}

// ImportContinueWith is ImportContinue that tells each chat's losses, and can allow large ones.
func ImportContinueWith[O Options | ServiceOptions](ctx context.Context, into O, o ImportOptions, more ContinueOptions) (ImportChanges, error) {
	c, dryRun := C.wkim_import_changes{size: C.sizeof_wkim_import_changes}, flag(o.DryRun)
	o.Merge, o.DryRun = true, false
	_, err := runImport(ctx, into, o, more.OnMissing, func(n *C.wkim_node, options *C.wkim_import_options, _ *C.wkim_import_counts) C.int {
		options.allow_emptying, options.missing = flag(more.AllowEmptying), missingCallback
		return C.wkim_import_continue(n, options, dryRun, &c)
	})
	return ImportChanges{Messages: uint64(c.messages), Added: uint64(c.added), Edited: uint64(c.edited),
		Deleted: uint64(c.deleted), MembersAdded: uint64(c.members_added), MembersRemoved: uint64(c.members_removed),
		Files: uint64(c.files), RefusedChats: uint64(c.refused_chats), LeftOut: uint64(c.left_out)}, err
}

type importer func(*C.wkim_node, *C.wkim_import_options, *C.wkim_import_counts) C.int

func runImport(ctx context.Context, into any, o ImportOptions, onMissing func(ImportMissing), do importer) (counts TransferCounts, err error) {
	if _, err := terminated(o.Dirs...); err != nil {
		return counts, err
	}
	if err := ctx.Err(); err != nil {
		return counts, err
	}
	var native *C.wkim_node
	if !o.DryRun {
		var n *Node
		if n, err = nodeForImport(ctx, into); err != nil {
			return counts, err
		}
		defer func() {
			if closed := n.Close(); err == nil {
				err = closed
			}
		}()
		native = n.c
	}
	var a arguments
	defer a.free()
	dirs := make([]*C.char, len(o.Dirs))
	for i, dir := range o.Dirs {
		dirs[i] = a.cString(dir)
	}
	t := transfer{onLeftOut: o.OnLeftOut, onProgress: o.OnProgress, onMissing: onMissing}
	return t.run(func(user unsafe.Pointer, out *C.wkim_import_counts) C.int {
		return do(native, &C.wkim_import_options{size: C.sizeof_wkim_import_options, dirs: array(&a, dirs),
			n_dirs: C.size_t(len(dirs)), lossy: flag(o.Lossy), follow: flag(o.Follow), fresh: flag(!o.Merge),
			skip_seq: C.uint64_t(o.SkipSeq), left_out: leftOutCallback, progress: progressCallback, user: user}, out)
	})
}

// nodeForImport makes a node from Options or ServiceOptions. The library starts it.
func nodeForImport(ctx context.Context, into any) (n *Node, err error) {
	var config *C.wkim_config
	o, plain := into.(Options)
	if !plain {
		o = into.(ServiceOptions).Options
		config, _, err = loadConfig(into.(ServiceOptions))
	} else if err = o.checkDataDir(); err == nil {
		config, err = newConfig(o)
	}
	if err != nil {
		return nil, err
	}
	defer C.wkim_config_free(config)
	if n, err = newNode(config, o); err != nil {
		return nil, err
	}
	if err = n.startLog(o.LogLevel); err == nil {
		err = n.startDiscovery(o) // so that the library refuses a node that is going to join a cluster
	}
	if err == nil {
		err = n.waitLock(ctx)
	}
	if err != nil {
		_ = n.Close() // it has not started
		return nil, err
	}
	return n, nil
}

// ExportOptions says what to export. DataDir is required, and so is Dir unless DryRun is set.
type ExportOptions struct {
	_           struct{}  // fields may be added
	DataDir     string    // of a node that does not run; nothing in it is changed
	Dir         string    // for the bundle: new, empty, or that of an unfinished export
	DryRun      bool      // only read and count
	Since       time.Time // only the messages from this time on
	SinceImport bool      // only the messages since ImportV2 first finished here

	OnLeftOut  func(why string, record json.RawMessage) // as in ImportOptions
	OnProgress func(TransferCounts)
}

// ExportBundle writes a stopped node's data as a bundle. It also succeeds if records were left out, so check
// LeftOut. Once begun it runs to its end. ErrBusy: the node runs. ErrNotFound: DataDir has no data.
// ErrExists: Dir is not empty. The bundle gets the attachments of the folder that the node has used.
func ExportBundle(ctx context.Context, o ExportOptions) (TransferCounts, error) {
	done, err := ExportBundleWith(ctx, o, ExportFiles{})
	if done.Files.LeftOut != LeftOutNothing && o.OnLeftOut == nil {
		log.Print("wkim: warning: the export leaves the attachments out: OnLeftOut gets the reason")
	}
	return done.TransferCounts, err
}

// ExportFiles says which attachments ExportBundleWith puts into the bundle.
type ExportFiles struct {
	_        struct{} // fields may be added
	FilesDir string   // the node's files.dir; empty: the folder that the node has used
	NoFiles  bool     // leave the attachments out
}

// ExportResult describes a bundle and its attachments.
type ExportResult struct {
	_ struct{} // fields may be added
	TransferCounts
	Files BackupFiles
}

// ExportBundleWith is ExportBundle with options and a result for the attachments.
func ExportBundleWith(ctx context.Context, o ExportOptions, files ExportFiles) (ExportResult, error) {
	if _, err := terminated(o.DataDir, o.Dir); err != nil {
		return ExportResult{}, err
	}
	if o.DataDir == "" || o.Dir == "" && !o.DryRun {
		return ExportResult{}, invalid("ExportOptions needs DataDir, and either Dir or DryRun")
	}
	if err := ctx.Err(); err != nil {
		return ExportResult{}, err
	}
	config, err := filesConfig(files.FilesDir)
	if err != nil {
		return ExportResult{}, err
	}
	defer C.wkim_config_free(config)
	var a arguments
	defer a.free()
	options := C.wkim_export_options{size: C.sizeof_wkim_export_options, data_dir: a.cString(o.DataDir),
		since_ms: unixMs(o.Since), since_import: flag(o.SinceImport), left_out: leftOutCallback, progress: progressCallback,
		config: config, files: newBackupFiles(&a), no_files: flag(files.NoFiles)}
	if !o.DryRun {
		options.dir = a.cString(o.Dir)
	}
	t := transfer{onLeftOut: o.OnLeftOut, onProgress: o.OnProgress}
	counts, err := t.run(func(user unsafe.Pointer, out *C.wkim_import_counts) C.int {
		options.user = user
		return C.wkim_export_bundle(&options, out)
	})
	return ExportResult{TransferCounts: counts, Files: readBackupFiles(options.files)}, err
}

// transfer runs the program's callbacks during an import, export or restore. A panic must not unwind the library's
// frames, so it becomes the result of the call.
type transfer struct {
	onLeftOut  func(string, json.RawMessage)
	onProgress func(TransferCounts)
	onMissing  func(ImportMissing)
	failed     error

	onMissingFile func(id string)
}

func (t *transfer) run(do func(user unsafe.Pointer, out *C.wkim_import_counts) C.int) (TransferCounts, error) {
	user := newUserData(t)
	defer freeUserData(user)
	out := C.wkim_import_counts{size: C.sizeof_wkim_import_counts}
	err := failure(checked(func() C.int { return do(user, &out) }))
	if err == nil {
		err = t.failed
	}
	return readCounts(&out), err
}

func (t *transfer) tellLeftOut(why, record string) {
	if t.onLeftOut != nil {
		t.call("OnLeftOut", func() { t.onLeftOut(why, json.RawMessage(record)) })
	}
}

func (t *transfer) tellProgress(counts TransferCounts) {
	if t.onProgress != nil {
		t.call("OnProgress", func() { t.onProgress(counts) })
	}
}

func (t *transfer) tellMissing(chat ImportMissing) {
	if t.onMissing != nil {
		t.call("OnMissing", func() { t.onMissing(chat) })
	}
}

func (t *transfer) tellMissingFile(id string) {
	if t.onMissingFile != nil {
		t.call("OnMissing", func() { t.onMissingFile(id) })
	}
}

func (t *transfer) call(name string, callback func()) {
	err := guarded(func() error { callback(); return nil })
	if err != nil && t.failed == nil {
		t.failed = fmt.Errorf("wkim: the data was transferred, but %s failed: %w", name, err)
	}
}
