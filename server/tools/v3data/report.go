package main

import (
	"fmt"
	"os"
	"time"
)

// findings counts each kind of finding, and keeps its first case as an example.
type findings struct {
	kinds  []string
	counts map[string]uint64
	first  map[string]string
}

func (f *findings) add(kind string, example any, count uint64) {
	if count == 0 {
		return
	}
	if f.counts == nil {
		f.counts, f.first = map[string]uint64{}, map[string]string{}
	}
	if f.counts[kind] == 0 {
		f.kinds = append(f.kinds, kind)
		f.first[kind] = fmt.Sprint(example)
	}
	f.counts[kind] += count
}

func (f *findings) lines() (lines []string) {
	for _, kind := range f.kinds {
		line := kind + ": " + f.first[kind]
		if f.counts[kind] > 1 {
			line += fmt.Sprintf(" (%d in all)", f.counts[kind])
		}
		lines = append(lines, line)
	}
	return lines
}

// A report names everything that does not reach the bundle as it was.
type report struct {
	notes    findings // These change nothing for users.
	warnings findings // These need the operator's attention.
	losses   findings // These stop the conversion, unless --lossy is given.
	carried  string
	shownAt  time.Time
}

func newReport() *report { return &report{shownAt: time.Now()} }

func (r *report) note(kind string, example any) { r.notes.add(kind, example, 1) }
func (r *report) warn(kind string, example any) { r.warnings.add(kind, example, 1) }
func (r *report) lose(kind string, example any) { r.losses.add(kind, example, 1) }

func (r *report) progress(messages int) {
	if time.Since(r.shownAt) > 5*time.Second {
		r.shownAt = time.Now()
		fmt.Fprintln(os.Stderr, "messages written:", messages)
	}
}

// printFindings prints the warnings and losses, and says whether there were any.
func (r *report) printFindings() bool {
	for _, line := range r.warnings.lines() {
		fmt.Fprintln(os.Stderr, "warning:", line)
	}
	for _, line := range r.losses.lines() {
		fmt.Fprintln(os.Stderr, "missing:", line)
	}
	return len(r.warnings.kinds)+len(r.losses.kinds) > 0
}
