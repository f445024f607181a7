// The program behind `wkim-from-v3 data`: it reads the data folders of stopped WuKongIM 3 nodes,
// and writes a bundle (docs/reference/bundle.md). The README beside this file explains the rules.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"syscall"
)

// A conversion holds what the steps share.
type conversion struct {
	*cluster
	*report
	out *bundle
	// last has the last sequence number of every channel that has used one.
	last map[channel]uint64
	// attached counts the edits and lanes that were found beside a history.
	attached map[*table]int
}

func convert(folders []string, out string, lossy bool, r *report) error {
	old, err := openCluster(folders, r)
	if err != nil {
		return err
	}
	defer old.close()
	b, err := newBundle(out, folders)
	if err != nil {
		return err
	}
	defer b.discardIfUnfinished()

	c := &conversion{old, r, b, map[channel]uint64{}, map[*table]int{}}
	steps := []func(){c.survey, c.channels, c.users, c.histories, c.members, c.conversations}
	for _, step := range steps {
		step()
		if err := errors.Join(old.failure(), b.err); err != nil {
			// After a failed read, absent rows prove nothing.
			*r = *newReport()
			return err
		}
		if len(r.losses.kinds) > 0 && !lossy {
			return errors.New("data is missing. Give the whole folders of all nodes, copied after " +
				"the nodes have stopped. To convert the rest without it, add --lossy")
		}
	}
	r.carried = b.summary()
	return b.finish()
}

func main() {
	out := flag.String("out", "", "the new bundle")
	lossy := flag.Bool("lossy", false, "report missing data and convert the rest")
	flag.Parse()
	if *out == "" || flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, "usage: wkim-from-v3 data FOLDER... --out BUNDLE [--lossy]")
		os.Exit(2)
	}
	syscall.Umask(0o077) // The bundle holds tokens.
	// Most of the heap is the replayed write-ahead logs, which never become garbage.
	debug.SetGCPercent(25)

	r := newReport()
	err := convert(flag.Args(), *out, *lossy, r)
	if err != nil {
		r.printFindings()
		fmt.Fprintln(os.Stderr, "wkim-from-v3:", err)
		os.Exit(2)
	}
	fmt.Println("carried:", r.carried)
	for _, line := range r.notes.lines() {
		fmt.Println("note:", line)
	}
	hasFindings := r.printFindings()
	fmt.Printf("Wrote %s. Next: wkim-server import -c wk.yaml %s\n", *out, *out)
	if hasFindings {
		os.Exit(1)
	}
}
