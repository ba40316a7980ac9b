package program

import (
	"encoding/binary"

	"diskv/internal/ordered"
	"diskv/internal/record"
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/image"
)

// Write adds the programs and their ledger to an image. An entry of a programs record is:
//
//	kind u8, with the bits of a script's usage in the present period; source u32 + bytes
func (p *Set) Write(w *image.Writer) {
	add := func(kind Kind, use usage, source string) bool {
		w.Entry(image.Programs)
		w.Buf = wire.AppendBytes(append(w.Buf, byte(kind)|byte(use)), []byte(source))
		return w.Err() == nil
	}
	ordered.Of(p.ages).Ascend(func(k keptScript) bool { return add(k.kind, p.presentUsage(k), k.value.Source) })
	ordered.Of(p.libraries).Ascend(func(l named[*script.Library]) bool { return add(library, 0, l.value.Source) })
	w.Flush()
	p.writeLedger(w)
}

// ReadEntry reads one entry of a programs record.
func ReadEntry(in *wire.Reader) (Kind, []byte) {
	kind, _, source := readEntry(in)
	return kind, source
}

func readEntry(in *wire.Reader) (Kind, usage, []byte) {
	head, source := in.Uint8(), in.Bytes(command.HardMaxValue)
	use := usage(head) & (added | called)
	kind := Kind(head &^ byte(use))
	if kind >= kinds || kind == library && use != 0 {
		in.Fail(image.ErrEntry)
	}
	return kind, use, source
}

// ledgerEntryOverhead is the size of an entry of a changes record, without its name and source.
const ledgerEntryOverhead = 9 + changeOverhead

// size returns the bytes of an entry in an image, as if its library were dormant.
func (e *ledgerEntry) size() int64 {
	n := ledgerEntryOverhead + len(e.name)
	if e.library != nil {
		n += len(e.library.Source)
	}
	return int64(n)
}

// Bytes returns the size of the programs and their ledger in an image.
func (p *Set) Bytes() int64 {
	if p.ledger.number == 0 {
		return total(p.bytes)
	}
	const heads = 2*record.HeadBytes + 32
	installed := p.bytes[library] - int64(programOverhead*ordered.Of(p.libraries).Len())
	return total(p.bytes) + heads + p.ledger.bytes - installed
}

// writeLedger adds the records of the ledger, unless it has never had an entry. The programs
// records have the sources, except those of dormant libraries.
func (p *Set) writeLedger(w *image.Writer) {
	l := &p.ledger
	if l.number == 0 {
		return
	}
	w.Begin(image.Ledger)
	w.Buf = binary.LittleEndian.AppendUint64(w.Buf, l.number)
	for _, date := range []int64{l.clock, l.forgotten[ofScripts], l.forgotten[ofLibraries]} {
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(date))
	}
	w.Flush()
	ordered.Of(l.history).Ascend(func(e *ledgerEntry) bool {
		dormant := ""
		if e.library != nil && p.Library(e.name) == nil {
			dormant = e.library.Source
		}
		w.Entry(image.Changes)
		w.Buf = wire.AppendBool(binary.LittleEndian.AppendUint64(w.Buf, e.number), e.learned)
		w.Buf = e.append(w.Buf, dormant)
		return w.Err() == nil
	})
	w.Flush()
}

// restoreChange reads one entry of a changes record.
func (p *Set) restoreChange(in *wire.Reader, engine *Engine) error {
	l := &p.ledger
	number, learned := in.Uint64(), in.Bool()
	e, source := readChange(in)
	e.number, e.learned = number, learned
	if last, ok := ordered.Of(l.history).Max(); number == 0 || number > l.number || ok && number <= last.number || l.find(e.kind, e.name) != nil {
		in.Fail(image.ErrOrder)
	}
	err := in.Err()
	switch {
	case err != nil:
	case e.kind == scriptLoaded:
		if k, ok := p.script(e.name); !ok || k.kind != Loaded || len(source) > 0 {
			err = image.ErrEntry
		}
	case e.kind == libraryLoaded:
		e.library = p.Library(e.name)
		if e.library == nil {
			e.library, err = engine.loadAs(e.name, source, new(script.Allowance(Heaviest)))
		} else if len(source) > 0 {
			err = image.ErrEntry
		}
	}
	if err == nil {
		l.insert(&e)
	}
	return err
}

// ReadRecord adds a record of one of the kinds Programs, Ledger and Changes to a set that nobody shares yet.
// It compiles the sources at the level of the image.
func (p *Set) ReadRecord(in *wire.Reader, kind byte, count uint32, engine *Engine, level release.Level) {
	l := &p.ledger
	if (kind == image.Changes) != (l.number != 0) {
		in.Fail(image.ErrOrder)
		return
	}
	if kind == image.Ledger {
		l.number, l.clock, l.forgotten = in.Uint64(), in.Int64(), [families]int64{in.Int64(), in.Int64()}
		if l.number == 0 || l.clock > maxStampDate || level < release.SharedPrograms {
			in.Fail(image.ErrEntry)
		}
		return
	}
	for ; count > 0 && in.Err() == nil; count-- {
		var err error
		if kind == image.Changes {
			err = p.restoreChange(in, engine)
		} else {
			err = p.restoreProgram(in, engine, level)
		}
		if err != nil {
			in.Fail(err)
		}
	}
}

// restoreProgram compiles one entry of a programs record.
func (p *Set) restoreProgram(in *wire.Reader, engine *Engine, level release.Level) error {
	kind, use, source := readEntry(in)
	if use != 0 && level < release.KeptScripts {
		in.Fail(image.ErrEntry)
	}
	if in.Err() != nil {
		return in.Err()
	}
	budget, rules := script.Allowance(maxWeight(level, kind)-p.weight[kind]), Rules(level)
	if kind == library {
		l, err := engine.At(level).Load(string(source), nil, &budget, rules)
		if err != nil {
			return err
		}
		return p.addLibrary(l, level)
	}
	s, err := script.Compile(string(source), &budget, rules)
	if err == nil {
		p.addScript(s, kind, use)
	}
	return err
}
