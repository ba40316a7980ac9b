// Package stats counts what the clients of a member do, for INFO and LATENCY. Any goroutine
// may use its types.
package stats

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"
	"unicode/utf8"
)

// Traffic counts the traffic on client connections since the start or CONFIG RESETSTAT.
type Traffic struct {
	Connections, Rejected atomic.Int64
	Evicted               atomic.Int64 // clients that were disconnected to free memory
	OversizedInputs       atomic.Int64 // clients that exceeded client-query-buffer-limit
	Reads, BytesIn        atomic.Int64
	Writes, BytesOut      atomic.Int64
	Errors                atomic.Int64 // error replies
	// Denied counts the refusals of ACL LOG, by their acl.Reason.
	Denied [6]atomic.Int64

	Meter Meter

	mu         sync.Mutex
	errorCodes map[string]int64 // error replies by their first word
}

// maxErrorCodes bounds errorCodes. diskv has about thirty codes.
const maxErrorCodes = 128

// CountError counts an error reply. text lacks the leading '-'.
func (t *Traffic) CountError(text []byte) {
	t.Errors.Add(1)
	word, _, _ := bytes.Cut(text[:min(len(text), 64)], []byte(" "))
	code := strings.Map(safeInName, string(bytes.TrimRight(word, "\r\n")))
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.errorCodes[code]; !known && len(t.errorCodes) >= maxErrorCodes {
		return
	}
	if t.errorCodes == nil {
		t.errorCodes = make(map[string]int64)
	}
	t.errorCodes[code]++
}

// safeInName replaces the characters that could break a line of INFO or control a terminal.
// A script chooses its error codes freely. Redis replaces # and : likewise.
func safeInName(r rune) rune {
	if r == '#' || r == ':' || r == utf8.RuneError || !unicode.IsPrint(r) {
		return '_'
	}
	return r
}

// Codes calls yield with the number of errors of each code.
func (t *Traffic) Codes(yield func(code string, n int64) bool) {
	t.mu.Lock()
	all := maps.Clone(t.errorCodes)
	t.mu.Unlock()
	for _, code := range slices.Sorted(maps.Keys(all)) {
		if !yield(code, all[code]) {
			return
		}
	}
}

// Reset sets all counts to zero.
func (t *Traffic) Reset() {
	for _, n := range []*atomic.Int64{&t.Connections, &t.Rejected, &t.Evicted, &t.OversizedInputs, &t.Reads, &t.BytesIn, &t.Writes, &t.BytesOut, &t.Errors} {
		n.Store(0)
	}
	for i := range t.Denied {
		t.Denied[i].Store(0)
	}
	t.Meter.reset()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.errorCodes = nil
}
