package redis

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

// traffic counts the traffic on client connections since the start or CONFIG RESETSTAT.
type traffic struct {
	connections, rejected atomic.Int64
	evicted               atomic.Int64 // see partialCommands
	reads, bytesIn        atomic.Int64
	writes, bytesOut      atomic.Int64
	errors                atomic.Int64 // error replies
	mu                    sync.Mutex
	errorCodes            map[string]int64 // error replies by their first word
}

// maxErrorCodes bounds errorCodes. diskv has about thirty codes.
const maxErrorCodes = 128

// countError counts an error reply. text lacks the leading '-'.
func (t *traffic) countError(text []byte) {
	t.errors.Add(1)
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

// codes calls yield with the number of errors of each code.
func (t *traffic) codes(yield func(code string, n int64) bool) {
	t.mu.Lock()
	all := maps.Clone(t.errorCodes)
	t.mu.Unlock()
	for _, code := range slices.Sorted(maps.Keys(all)) {
		if !yield(code, all[code]) {
			return
		}
	}
}

func (t *traffic) reset() {
	for _, n := range []*atomic.Int64{&t.connections, &t.rejected, &t.evicted, &t.reads, &t.bytesIn, &t.writes, &t.bytesOut, &t.errors} {
		n.Store(0)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.errorCodes = nil
}
