package wkim_test

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"wkim"
)

func smallNode(t *testing.T) wkim.Options {
	return wkim.Options{DataDir: t.TempDir(), Log: silent, Config: map[string]string{"cluster.slotCount": "4"}}
}

func TestABundleMovesDataToAService(t *testing.T) {
	ctx, source, bundle := context.Background(), smallNode(t), t.TempDir()
	node := ok(wkim.Start(ctx, source))
	say(ctx, node, "ann", room, "one")
	say(ctx, node, "ann", room, "two")
	export := wkim.ExportOptions{DataDir: source.DataDir, Dir: bundle}
	is(t, errorOf(wkim.ExportBundle(ctx, export)), wkim.ErrBusy)
	must(t, node.Close())
	is(t, errorOf(wkim.ExportBundle(ctx, wkim.ExportOptions{DataDir: source.DataDir})), wkim.ErrInvalid)
	later := wkim.ExportOptions{DataDir: source.DataDir, Dir: bundle, DryRun: true, Since: time.Now().Add(time.Hour)}
	same(t, ok(wkim.ExportBundle(ctx, later)).Messages, 0)
	same(t, ok(wkim.ExportBundle(ctx, export)).Messages, 2)
	is(t, errorOf(wkim.ExportBundle(ctx, export)), wkim.ErrExists)

	joining := smallNode(t)
	joining.Discover = func(context.Context) ([]wkim.Peer, error) { return nil, nil }
	is(t, errorOf(wkim.ImportBundle(ctx, joining, wkim.ImportOptions{Dirs: []string{bundle}})), wkim.ErrUnsupported)

	target := serviceOptions(t, "cluster: {slotCount: 2}")
	is(t, errorOf(wkim.ImportBundle(ctx, target, wkim.ImportOptions{})), wkim.ErrInvalid)
	same(t, ok(wkim.ImportBundle(ctx, target, wkim.ImportOptions{Dirs: []string{bundle}, DryRun: true})).Messages, 2)
	same(t, ok(wkim.ImportBundle(ctx, target, wkim.ImportOptions{Dirs: []string{bundle}, SkipSeq: 100})).Messages, 2)
	_, service := startService(t, target)
	same(t, texts(ok(service.History(ctx, room, wkim.Range{}))), "[ann: one ann: two]")
	same(t, say(ctx, service.Node, "ann", room, "three").Seq, 103)

	is(t, errorOf(wkim.ImportBundle(ctx, source, wkim.ImportOptions{Dirs: []string{bundle}})), wkim.ErrExists)
	same(t, ok(wkim.ImportBundle(ctx, source, wkim.ImportOptions{Dirs: []string{bundle}, Merge: true})).Present, 2)
}

func TestANewerExportContinuesAChat(t *testing.T) {
	ctx, target, rows := context.Background(), smallNode(t), "time,from,to,text\n"
	for n, row := range []string{"1700000000,ann,bob,first\n", "1700000001,ann,bob,second\n"} {
		rows += row
		table, from := t.TempDir()+"/table.csv", wkim.ImportOptions{Dirs: []string{t.TempDir()}, DryRun: true}
		must(t, os.WriteFile(table, []byte(rows), 0o600))
		must(t, exec.Command("python3", "../../server/tools/convert.py", "table", table, "--out", from.Dirs[0]).Run())
		planned := ok(wkim.ImportContinue(ctx, target, from))
		from.DryRun = false
		same(t, ok(wkim.ImportContinue(ctx, target, from)), planned)
		same(t, []uint64{planned.Messages, planned.Added}, []int{n + 1, 1})
	}

	table, from := t.TempDir()+"/table.csv", wkim.ImportOptions{Dirs: []string{t.TempDir()}}
	must(t, os.WriteFile(table, []byte("time,from,to,text\n1700000002,ann,bob,third\n"), 0o600))
	must(t, exec.Command("python3", "../../server/tools/convert.py", "table", table, "--since", "0", "--out", from.Dirs[0]).Run())
	is(t, errorOf(wkim.ImportContinue(ctx, target, from)), wkim.ErrInvalid)
	var told wkim.ImportMissing
	more := wkim.ContinueOptions{AllowEmptying: true, OnMissing: func(chat wkim.ImportMissing) { told = chat }}
	same(t, ok(wkim.ImportContinueWith(ctx, target, from, more)).Deleted, 2)
	same(t, []int{len(told.Channel.ID), int(told.Messages), int(told.Deleted)}, []int{len("ann@bob"), 2, 2})
}

func TestDataOfVersion2IsImportedAndWhatIsLeftOutIsTold(t *testing.T) {
	ctx, target, old := context.Background(), smallNode(t), t.TempDir()
	must(t, exec.Command("tar", "-xzf", "../../test/vectors/import-v2/single.tar.gz", "-C", old).Run())
	from := wkim.ImportOptions{Dirs: []string{old + "/single"}}
	counts := ok(wkim.ImportV2(ctx, target, from))
	same(t, []bool{counts.Messages > 0, counts.Users > 0, counts.Permille == 1000}, "[true true true]")
	reader := ok(wkim.OpenStore(target.DataDir, ""))
	same(t, len(ok(collect(reader.Users()))), counts.Users)
	uid := ok(collect(reader.Users()))[0]
	must(t, reader.Close())

	changeTokens := func() {
		node := ok(wkim.Start(ctx, target))
		for device := uint8(0); device < 3; device++ {
			must(t, node.SetToken(ctx, uid, "changed", device))
		}
		must(t, node.Close())
	}
	changeTokens()
	var told uint64
	from.Merge, from.OnLeftOut = true, func(why string, record json.RawMessage) {
		if why != "" && json.Valid(record) {
			told++
		}
	}
	counts = ok(wkim.ImportV2(ctx, target, from))
	same(t, []any{counts.Replaced > 0, told}, []any{true, counts.LeftOut + counts.Replaced})

	changeTokens()
	from.OnLeftOut = func(string, json.RawMessage) { panic("no report") }
	if _, err := wkim.ImportV2(ctx, target, from); err == nil || !strings.Contains(err.Error(), "OnLeftOut failed: panic: no report") {
		t.Error(err)
	}
}
