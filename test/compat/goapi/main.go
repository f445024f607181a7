// Command goapi compares the export data of two versions of the package wkim.
//
//	goapi OLD NEW
//
// It prints the incompatible changes that apidiff finds.
package main

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"log"
	"os"
	"regexp"
	"slices"

	"golang.org/x/exp/apidiff"
)

func load(file string) *types.Package {
	open := func(string) (io.ReadCloser, error) { return os.Open(file) }
	pkg, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import("wkim")
	if err != nil {
		log.Fatal(err)
	}
	return pkg
}

var (
	changedType = regexp.MustCompile(`: changed from (.*) to (.*)$`)
	namedResult = regexp.MustCompile(`\) iter\.Seq2\[(.*)\]$`)
)

// onlyNamesAnIterator reports whether a function now returns as iter.Seq2 what it returned as the
// underlying type. Its callers still compile, because each type is assignable to the other.
func onlyNamesAnIterator(change apidiff.Change) bool {
	found := changedType.FindStringSubmatch(change.Message)
	return found != nil && namedResult.MatchString(found[2]) &&
		found[1] == namedResult.ReplaceAllString(found[2], ") func(yield func($1) bool)")
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: goapi OLD NEW")
	}
	report := apidiff.Changes(load(os.Args[1]), load(os.Args[2]))
	report.Changes = slices.DeleteFunc(report.Changes, onlyNamesAnIterator)
	if err := report.TextIncompatible(os.Stdout, false); err != nil {
		log.Fatal(err)
	}
}
