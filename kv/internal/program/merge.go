package program

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"diskv/internal/ordered"
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Groups exchange the entries of their ledgers as a sequence of changes. All numbers are
// little-endian:
//
//	0   kind    1 byte: 0 SCRIPT LOAD, 1 SCRIPT FLUSH, 2 library, 3 deleted library, 4 FUNCTION FLUSH
//	1   date    8 bytes, ms
//	9   group   8 bytes
//	17  name    u32 + bytes; empty for a flush
//	    source  u32 + bytes; empty unless the kind is 0 or 2
const changeOverhead = 25

// Limits of one result of [Set.After]. The last change may exceed them. They leave room for 400 KB
// of code, so that a FUNCTION RESTORE normally takes effect at one slot in every group.
const (
	MaxChangesBytes  = 512 << 10
	maxChangesWeight = 40 << 20
	mergeBudget      = maxChangesWeight + maxSharedWeight
)

// maxStampDate keeps the arithmetic of stamps from overflowing.
const maxStampDate = math.MaxInt64 / 2

func (e *ledgerEntry) append(dst []byte, source string) []byte {
	dst = binary.LittleEndian.AppendUint64(append(dst, byte(e.kind)), uint64(e.stamp.date))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(e.stamp.group))
	return wire.AppendBytes(wire.AppendBytes(dst, []byte(e.name)), []byte(source))
}

// readChange is the inverse of append. The source aliases the input.
func readChange(in *wire.Reader) (e ledgerEntry, source []byte) {
	e.kind, e.stamp = entryKind(in.Uint8()), stamp{in.Int64(), shard.GroupID(in.Uint64())}
	e.name, source = string(in.Bytes(script.MaxName)), in.Bytes(maxSharedSource)
	if e.kind >= entryKinds || e.stamp.date < inherited.date || e.stamp.date > maxStampDate || e.kind.flushes() != (e.name == "") ||
		len(source) > 0 && e.kind != scriptLoaded && e.kind != libraryLoaded {
		in.Fail(image.ErrEntry)
	}
	return e, source
}

// Version returns the number of changes that the group has made or learned.
func (p *Set) Version() uint64 { return p.ledger.number }

// ScriptsFlushed returns the date of the last SCRIPT FLUSH that the group has made or learned, in ms, or 0.
func (p *Set) ScriptsFlushed() int64 {
	if flush := p.ledger.find(scriptsFlushed, ""); flush != nil {
		return flush.stamp.date
	}
	return 0
}

// After returns the first changes after a version that are still in force. last is the version that they reach.
func (p *Set) After(version uint64) (encoded []byte, last uint64, more bool) {
	last, weight := p.ledger.number, 0
	ordered.Of(p.ledger.history).AscendGreaterOrEqual(&ledgerEntry{number: version + 1}, func(e *ledgerEntry) bool {
		if len(encoded) >= MaxChangesBytes || weight >= maxChangesWeight {
			last, more = e.number-1, true
			return false
		}
		source := ""
		if e.library != nil {
			source, weight = e.library.Source, weight+e.library.Weight
		} else if e.kind == scriptLoaded {
			k, _ := p.script(e.name)
			source, weight = k.value.Source, weight+k.value.Weight
		}
		encoded = e.append(encoded, source)
		return true
	})
	return encoded, last, more
}

// Lacking returns those of another group's changes that would change the set.
func (p *Set) Lacking(changes []byte) (lacking []byte, _ error) {
	for in := wire.NewReader(changes); in.Len() > 0; {
		start := len(changes) - in.Len()
		e, _ := readChange(in)
		if in.Err() != nil {
			return nil, fmt.Errorf("changes of programs: %w", in.Err())
		}
		if p.ledger.lacks(&e) {
			lacking = append(lacking, changes[start:len(changes)-in.Len()]...)
		}
	}
	return lacking, nil
}

// Merged returns the set after the changes of another group, all or none, and the work for that. limit is
// that of the memory, or 0.
func (p *Set) Merged(changes []byte, engine *Engine, level release.Level, limit int64) (_ *Set, cost int64, err error) {
	p = p.clone()
	budget, libraries, visited := script.Allowance(mergeBudget), false, 0
	for in := wire.NewReader(changes); in.Len() > 0 && err == nil; {
		e, source := readChange(in)
		err = in.Err()
		if err == nil && p.ledger.lacks(&e) {
			libraries = libraries || e.kind.family() == ofLibraries
			var n int
			n, err = p.mergeChange(e, source, &budget, engine, level, limit)
			visited += n
		}
	}
	if err != nil {
		p = nil
	} else if libraries {
		visited += p.ledger.trim() + p.installLibraries()
	}
	return p, int64(mergeBudget-budget) + work.Again*int64(visited), err
}

var errProgramName = errors.New("a source does not match its name")

// mergeChange adds one change, and returns the number of visited entries. The caller installs the libraries.
func (p *Set) mergeChange(e ledgerEntry, source []byte, budget script.Budget, engine *Engine, level release.Level, limit int64) (visited int, err error) {
	var compiled *script.Script
	switch e.kind {
	case scriptLoaded:
		compiled, err = p.compileAs(e.name, source, budget)
	case libraryLoaded:
		e.library, err = engine.loadAs(e.name, source, budget)
	}
	if err != nil {
		return 0, err
	}
	old := p.ledger.find(e.kind, e.name)
	e.learned = old == nil || old.learned || !old.equals(&e)
	visited = p.ledger.add(e)
	switch e.kind {
	case scriptLoaded:
		room := p.store(compiled, Loaded, RoomFor(level, Loaded, limit, false), level)
		for p.exceeds(Loaded, room) {
			p.evictBeside(compiled.SHA)
		}
	case scriptsFlushed:
		p.flushes++
		visited += ordered.Of(p.scripts).Len()
		ordered.Of(p.ages).Clone().Ascend(func(k keptScript) bool {
			if p.ledger.find(scriptLoaded, k.name) == nil {
				p.removeScript(k)
			}
			return true
		})
	}
	return visited, nil
}

// compileAs returns the script of a source that must have the given SHA.
func (p *Set) compileAs(sha string, source []byte, budget script.Budget) (*script.Script, error) {
	if k, ok := p.script(sha); ok {
		return k.value, nil
	}
	s, err := script.Compile(string(source), budget, Rules(release.SharedPrograms))
	if err == nil && s.SHA != sha {
		err = errProgramName
	}
	return s, err
}

// loadAs returns the library of a source that must have the given name.
func (e *Engine) loadAs(name string, source []byte, budget script.Budget) (*script.Library, error) {
	l, err := e.At(release.SharedPrograms).Load(string(source), nil, budget, Rules(release.SharedPrograms))
	if err == nil && l.Name != name {
		err = errProgramName
	}
	return l, err
}
