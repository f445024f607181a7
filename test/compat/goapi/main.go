// Command goapi compares the export data of two versions of the package wkim.
//
//	goapi OLD NEW FILE
//
// It prints the incompatible changes that apidiff finds. apidiff allows new fields, so goapi prints
// those too, and writes a FILE that compiles only while unkeyed literals of OLD's structs do.
package main

import (
	"fmt"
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

func exportedStruct(pkg *types.Package, name string) *types.Struct {
	object, isType := pkg.Scope().Lookup(name).(*types.TypeName)
	if !isType || !object.Exported() {
		return nil
	}
	s, _ := object.Type().Underlying().(*types.Struct)
	return s
}

func printNewFields(old, current *types.Package) {
	for _, name := range old.Scope().Names() {
		before, now := exportedStruct(old, name), exportedStruct(current, name)
		for i := 0; before != nil && now != nil && i < now.NumFields(); i++ {
			field := now.Field(i)
			if known, _, _ := types.LookupFieldOrMethod(before, false, old, field.Name()); known == nil && field.Exported() {
				fmt.Printf("%s.%s: new field\n", name, field.Name())
			}
		}
	}
}

// allowsUnkeyedLiterals reports whether another package can list all fields.
func allowsUnkeyedLiterals(s *types.Struct) bool {
	for i := 0; i < s.NumFields(); i++ {
		if !s.Field(i).Exported() {
			return false
		}
	}
	return true
}

func conversions(pkg *types.Package) string {
	imports := map[string]bool{"wkim": true}
	qualify := func(p *types.Package) string {
		imports[p.Path()] = true
		return p.Name()
	}
	head, body := "package fields\n", ""
	for _, name := range pkg.Scope().Names() {
		if s := exportedStruct(pkg, name); s != nil && allowsUnkeyedLiterals(s) {
			body += fmt.Sprintf("var _ = wkim.%s(%s{})\n", name, types.TypeString(s, qualify))
		}
	}
	for path := range imports {
		head += fmt.Sprintf("import %q\n", path)
	}
	return head + body
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: goapi OLD NEW FILE")
	}
	old, current := load(os.Args[1]), load(os.Args[2])
	printNewFields(old, current)
	if err := apidiff.Changes(old, current).TextIncompatible(os.Stdout, false); err != nil {
		log.Fatal(err)
	}
	if err := os.WriteFile(os.Args[3], []byte(conversions(old)), 0o644); err != nil {
		log.Fatal(err)
	}
}
