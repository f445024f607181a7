package wkim

// #include "native.h"
import "C"

import (
	"context"
	"log"
	"path/filepath"
	"unsafe"
)

// LeftOut says where the attachments are that a call has left out.
type LeftOut int

// The values of LeftOut.
const (
	LeftOutNothing LeftOut = C.WKIM_LEFT_OUT_NOTHING
	LeftOutFolder  LeftOut = C.WKIM_LEFT_OUT_FOLDER // in files.dir, or for a restore in the backup
	LeftOutBucket  LeftOut = C.WKIM_LEFT_OUT_BUCKET // a bucket is never saved or restored
)

// BackupFiles says what a backup, a check, a restore or an export has done with the attachments.
type BackupFiles struct {
	_            struct{} // fields may be added
	Files, Bytes uint64   // that it has saved, found or restored
	Copied       uint64   // of those files; the target or the previous backup had the others
	Missing      uint64   // for a check or a restore: messages carry them, and the backup lacks them
	Damaged      uint64   // they do not match their digest, and were left out
	LeftOut      LeftOut
}

func readBackupFiles(f *C.wkim_backup_files) BackupFiles {
	return BackupFiles{Files: uint64(f.files), Bytes: uint64(f.bytes), Copied: uint64(f.copied),
		Missing: uint64(f.missing), Damaged: uint64(f.damaged), LeftOut: LeftOut(f.left_out)}
}

func newBackupFiles(a *arguments) *C.wkim_backup_files {
	return array(a, []C.wkim_backup_files{{size: C.sizeof_wkim_backup_files}})
}

// BackupResult describes a backup and its attachments.
type BackupResult struct {
	_ struct{} // fields may be added
	Backup
	Files BackupFiles
}

func readBackupResult(r *C.wkim_reply) BackupResult {
	return BackupResult{Backup: readBackup(C.wkim_reply_backup(r)), Files: readBackupFiles(C.wkim_reply_backup_files(r))}
}

// withWarnings logs what a Backup has no field for.
func withWarnings(done BackupResult, err error) (Backup, error) {
	switch done.Files.LeftOut {
	case LeftOutFolder:
		log.Print("wkim: warning: the attachments are left out: BackupWith and RestoreWith can include them")
	case LeftOutBucket:
		log.Print("wkim: warning: the attachments are left out, because they are in a bucket")
	}
	if done.Files.Missing > 0 {
		log.Printf("wkim: warning: the backup lacks %d attachments that its messages carry", done.Files.Missing)
	}
	if done.Files.Damaged > 0 {
		log.Printf("wkim: warning: %d attachments are damaged", done.Files.Damaged)
	}
	return done.Backup, err
}

// BackupOptions says where a backup goes, and what it includes. Only Dir is required.
type BackupOptions struct {
	_        struct{} // fields may be added
	Dir      string
	Files    bool   // save the attachments of files.dir, which is the default
	NoFiles  bool   // leave them out; the backup then does not count as the last good one
	Previous string // the folder of an earlier backup; the attachments that it has become hard links
}

// BackupWith is Backup with options. If only the attachments fail, the file with the messages stays.
func (n *Node) BackupWith(ctx context.Context, o BackupOptions) (BackupResult, error) {
	if _, err := terminated(o.Dir, o.Previous); err != nil {
		return BackupResult{}, err
	}
	return call(ctx, n, request(func(a *arguments) C.int {
		options := C.wkim_backup_options{size: C.sizeof_wkim_backup_options, dir: a.cString(o.Dir),
			files: C.int32_t(flag(o.Files)), no_files: C.uint32_t(flag(o.NoFiles))}
		if o.Previous != "" {
			options.previous = a.cString(o.Previous)
		}
		return C.wkim_node_backup_with(n.c, &options, a.queue, a.tag)
	}), readBackupResult)
}

// SkipSeqNone, as the number of a restore's skipped sequence numbers, uses those of lost messages again.
const SkipSeqNone = ^uint64(0)

// RestoreOptions are the further options of RestoreWith.
type RestoreOptions struct {
	_ struct{} // fields may be added
	// SkipSeq lets every channel continue this many sequence numbers later, so that clients which have cached lost
	// messages still get new ones. With 0, the restore chooses a million or more.
	SkipSeq uint64
	// FilesDir gets the backup's attachments: the folder that files.dir names. If it is empty, a running node
	// uses its own folder, and a restore into a data directory leaves them out.
	FilesDir string
	NoFiles  bool // leave the attachments out
	// OnMissing gets the id of each attachment that messages carry and the backup lacks.
	OnMissing func(fileID string)
	// Rehearsal makes a trial copy, which never deletes attachments, and sends no webhooks or notifications.
	Rehearsal bool
}

// CheckBackupWith is CheckBackup that also looks at the attachments. Those that the backup lacks are no error:
// Files.Missing counts them, and onMissing, which may be nil, gets the id of each. Files.Damaged counts those
// that do not match their digest.
func CheckBackupWith(ctx context.Context, dir string, onMissing func(fileID string)) (BackupResult, error) {
	return loadBackup(ctx, dir, RestoreOptions{OnMissing: onMissing}, func(o *C.wkim_restore_options, out *C.wkim_backup) C.int {
		return C.wkim_backup_check_with(o, out)
	})
}

// RestoreWith is Restore with options.
func RestoreWith(ctx context.Context, dir, dataDir string, o RestoreOptions) (BackupResult, error) {
	if _, err := terminated(dataDir); err != nil {
		return BackupResult{}, err
	}
	var a arguments
	defer a.free()
	return loadBackup(ctx, dir, o, func(options *C.wkim_restore_options, out *C.wkim_backup) C.int {
		options.data_dir = a.cString(dataDir)
		return C.wkim_restore(options, out)
	})
}

// RestoreWith is Node.Restore with options.
func (n *Node) RestoreWith(ctx context.Context, dir string, o RestoreOptions) (BackupResult, error) {
	if err := n.requireEmbedded(); err != nil {
		return BackupResult{}, err
	}
	if err := n.enter(ctx); err != nil {
		return BackupResult{}, err
	}
	defer n.leave()
	return loadBackup(ctx, dir, o, func(options *C.wkim_restore_options, out *C.wkim_backup) C.int {
		options.node = n.c
		return C.wkim_restore(options, out)
	})
}

func loadBackup(ctx context.Context, dir string, o RestoreOptions, do func(*C.wkim_restore_options, *C.wkim_backup) C.int) (BackupResult, error) {
	if _, err := terminated(dir); err != nil {
		return BackupResult{}, err
	}
	if err := ctx.Err(); err != nil {
		return BackupResult{}, err
	}
	config, err := filesConfig(o.FilesDir)
	if err != nil {
		return BackupResult{}, err
	}
	defer C.wkim_config_free(config)
	var a arguments
	defer a.free()
	out := C.wkim_backup{size: C.sizeof_wkim_backup}
	options := C.wkim_restore_options{size: C.sizeof_wkim_restore_options, dir: a.cString(dir), skip_seq: C.uint64_t(o.SkipSeq),
		config: config, files: newBackupFiles(&a), no_files: C.int32_t(flag(o.NoFiles)), missing: missingFileCallback,
		rehearsal: C.int32_t(flag(o.Rehearsal))}
	t := transfer{onMissingFile: o.OnMissing}
	if _, err := t.run(func(user unsafe.Pointer, _ *C.wkim_import_counts) C.int {
		options.user = user
		return do(&options, &out)
	}); err != nil {
		return BackupResult{}, err
	}
	return BackupResult{Backup: readBackup(&out), Files: readBackupFiles(options.files)}, nil
}

// filesConfig returns a configuration that names only this folder, or nil for "". The caller frees it.
func filesConfig(dir string) (*C.wkim_config, error) {
	if dir == "" {
		return nil, nil
	}
	dir, err := filepath.Abs(dir) // The key would take a relative path from rootDir.
	if err != nil {
		return nil, err
	}
	return newConfig(Options{Config: map[string]string{"files.dir": dir}})
}
