// Saves or brings back a service's data with the Go binding. saving.py describes the arguments.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"wkim"
)

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func report(files wkim.BackupFiles) {
	fmt.Printf("result: %d files, place %d\n", files.Files, files.LeftOut)
}

func withService(options wkim.ServiceOptions, action, place string) error {
	service := must(wkim.StartService(ctx, options))
	switch action {
	case "backup":
		must(service.Backup(ctx, place))
	case "backup-no-files":
		report(must(service.BackupWith(ctx, wkim.BackupOptions{Dir: place, NoFiles: true})).Files)
	case "stream":
		var stream bytes.Buffer
		must(service.BackupTo(ctx, &stream))
		must(0, os.WriteFile(place, stream.Bytes(), 0o600))
	case "restore-online":
		report(must(service.RestoreWith(ctx, place, wkim.RestoreOptions{})).Files)
	default:
		return errors.New("unknown action")
	}
	return service.Close()
}

func main() {
	action, options, place, dataDir, filesDir := os.Args[1], wkim.ServiceOptions{ConfigFile: os.Args[2]}, os.Args[3], os.Args[4], os.Args[5]
	export := wkim.ExportOptions{DataDir: dataDir, Dir: place}
	switch action {
	case "export":
		must(wkim.ExportBundle(ctx, export))
	case "export-no-files":
		report(must(wkim.ExportBundleWith(ctx, export, wkim.ExportFiles{FilesDir: filesDir, NoFiles: true})).Files)
	case "import":
		if must(wkim.ImportBundle(ctx, options, wkim.ImportOptions{Dirs: []string{place}})).LeftOut > 0 {
			log.Fatal("the import has lost records")
		}
	case "check":
		report(must(wkim.CheckBackupWith(ctx, place, func(id string) { fmt.Println("missing", id) })).Files)
	case "restore":
		report(must(wkim.RestoreWith(ctx, place, dataDir, wkim.RestoreOptions{FilesDir: filesDir})).Files)
	case "restore-plain":
		must(wkim.Restore(ctx, place, dataDir))
	default:
		must(0, withService(options, action, place))
	}
}
