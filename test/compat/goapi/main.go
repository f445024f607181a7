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

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: goapi OLD NEW")
	}
	if err := apidiff.Changes(load(os.Args[1]), load(os.Args[2])).TextIncompatible(os.Stdout, false); err != nil {
		log.Fatal(err)
	}
}
