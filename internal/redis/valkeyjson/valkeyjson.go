// Package valkeyjson tells the JSON edits of Valkey from those of Redis, which diskv has.
//
// Both modules replicate an edit as it was given, but some mean something else: JSON.CLEAR, JSON.ARRTRIM, and many
// paths. A copy would drift from its source without any error. So a group logs the edits of a Valkey under marked
// names, and sends a Valkey only those on which both agree.
package valkeyjson

import (
	"bytes"
	"slices"
	"strings"

	"diskv/internal/data/jsondoc"
	"diskv/internal/data/jsonpath"
)

// mark precedes the name of a command. It belongs to the log format.
const mark = "VALKEY."

// IsEdit reports whether a replicated command is one of the JSON module.
func IsEdit(args [][]byte) bool {
	const family = "JSON."
	return len(args) > 1 && len(args[0]) > len(family) && bytes.EqualFold(args[0][:len(family)], []byte(family))
}

// Mark returns a command of a Valkey as the log has it.
func Mark(args [][]byte) [][]byte {
	if !IsEdit(args) {
		return args
	}
	return append([][]byte{append([]byte(mark), args[0]...)}, args[1:]...)
}

// Unmark removes the marks of commands in place, and returns whether there were any.
func Unmark(commands [][][]byte) (marked bool) {
	for _, args := range commands {
		if name, found := bytes.CutPrefix(args[0], []byte(mark)); found {
			args[0] = name
			marked = true
		}
	}
	return marked
}

// PathOf returns the first path of an edit, which is the root unless it is given.
func PathOf(args [][]byte) (path []byte, given bool) {
	if len(args) < 3 || len(args) == 3 && bytes.EqualFold(args[0], []byte("JSON.STRAPPEND")) {
		return []byte("."), false
	}
	return args[2], true
}

// Agree reports whether an edit that succeeds in both modules leaves equal values in them. A whole number may
// still be a fraction in one, and Valkey drops the expiry of a document that it replaces.
func Agree(args [][]byte) bool {
	if path, _ := PathOf(args); !isPortable(path) {
		return false
	}
	switch strings.ToUpper(string(args[0])) {
	case "JSON.SET", "JSON.DEL", "JSON.FORGET", "JSON.ARRAPPEND", "JSON.ARRINSERT", "JSON.ARRPOP", "JSON.TOGGLE", "JSON.NUMINCRBY":
		return true
	case "JSON.STRAPPEND":
		return !bytes.Contains(args[len(args)-1], []byte(`\u0000`))
	case "JSON.ARRTRIM":
		return !slices.ContainsFunc(args[2:], func(index []byte) bool { return bytes.HasPrefix(index, []byte("-")) })
	case "JSON.MSET":
		for i := 5; i < len(args); i += 3 {
			if !isPortable(args[i]) {
				return false
			}
		}
		return true
	}
	return false
}

// Replaced returns the keys whose whole document an edit may replace. Valkey drops their expiry, and Redis keeps it.
func Replaced(args [][]byte) (keys [][]byte) {
	sets := bytes.EqualFold(args[0], []byte("JSON.SET")) || bytes.EqualFold(args[0], []byte("JSON.MSET"))
	if !sets || len(args) == 5 && bytes.EqualFold(args[4], []byte("NX")) {
		return nil
	}
	for i := 1; i+2 < len(args); i += 3 {
		if path, err := jsonpath.Compile(args[i+1], jsondoc.Free); err == nil && path.IsRoot() {
			keys = append(keys, args[i])
		}
	}
	return keys
}

func isPortable(text []byte) bool {
	path, err := jsonpath.Compile(text, jsondoc.Free)
	return err == nil && path.IsPortable()
}
