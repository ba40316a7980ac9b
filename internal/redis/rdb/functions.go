package rdb

import (
	"fmt"

	"diskv/internal/release"
)

// EncodeLibraries returns the payload of FUNCTION DUMP:
//
//	for each library: f5 | source as a string
//	version (2) | CRC-64 (8)
func EncodeLibraries(sources []string) []byte {
	var b []byte
	for _, source := range sources {
		b = append(appendCount(append(b, opFunction), len(source)), source...)
	}
	return Seal(b)
}

// MayBeLibraries reports whether bytes begin like a payload of FUNCTION DUMP.
func MayBeLibraries(b []byte) bool {
	return len(b) == footerSize || len(b) > footerSize && (b[0] == opFunction || b[0] == opFunctionRC)
}

// DecodeLibraries returns the sources in a payload of FUNCTION DUMP, which they may alias.
func DecodeLibraries(payload []byte, budget Budget, level release.Level) (sources [][]byte, err error) {
	r := (&decoding{budget: budget, level: max(level, release.LaterEncodings)}).unseal(payload)
	for len(r.rest) > 0 && r.spend(workRecord) && r.hold(recordBytes) {
		op := r.byte()
		r.require(op == opFunction || op == opFunctionRC)
		sources = push(sources, r.library(op))
	}
	return sources, r.err
}

// library reads the source of a library. The older form has a name, an engine and an optional
// description before a source without its first line.
func (r *reader) library(op uint64) []byte {
	if op == opFunction {
		return r.string()
	}
	name, engine := r.string(), r.string()
	if r.number() != 0 {
		r.skipString()
	}
	return fmt.Appendf(nil, "#!%s name=%s\n%s", engine, name, r.string())
}
