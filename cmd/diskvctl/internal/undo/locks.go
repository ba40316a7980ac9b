package undo

import (
	"bytes"
	"slices"
	"strconv"

	"diskv/kv"
)

// The owner of a lock releases it with its token: it deletes the key only if that still has this value. Nobody would release
// a lock that returns, and one without a deadline would never be free again. So a search for losses skips a release as work.

// releasesLock reports whether a write has only deleted one string, whose value it names.
func releasesLock(v *visit) (bool, error) {
	tokens := tokensOf(v.Args())
	if len(tokens) == 0 {
		return false, nil
	}
	var lock kv.Value
	for c := range v.Changes() {
		if lock.Exists() || c.After.Exists() || c.Flushed || !c.Before.Exists() || c.Before.Type() != kv.TypeString {
			return false, nil
		}
		lock = c.Before
	}
	if !lock.Exists() {
		return false, nil
	}
	item, err := lock.Load()
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(tokens, func(token []byte) bool { return bytes.Equal(token, item.Value) }), nil
}

// hasAcquisition reports whether the selection has created the lock that a write releases. Together the two change nothing.
func (p *plan) hasAcquisition(v *visit) bool {
	for c := range v.Changes() {
		if e := p.keys[c.DB][string(c.Key)]; e != nil && !e.before.Exists() && e.first.before(v.eventOf(c.Key).moment) {
			return true
		}
	}
	return false
}

// tokensOf returns the arguments that a command may compare with the value of a key before it deletes that.
func tokensOf(args [][]byte) [][]byte {
	const head = 3 // EVAL SCRIPT NUMKEYS
	switch {
	case len(args) < head:
		return nil
	case hasName(args, "DELIFEQ"), hasName(args, "DELEX"):
		return args[len(args)-1:]
	case isScript(args):
		keys, _ := strconv.Atoi(string(args[2]))
		return args[min(head+max(keys, 0), len(args)):]
	}
	return nil
}
