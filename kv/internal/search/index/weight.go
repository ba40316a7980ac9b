package index

import (
	"slices"

	"github.com/zeebo/xxh3"

	"diskv/internal/data/vector"
	"diskv/kv/internal/search/schema"
)

// Ten megabytes of short tags take hundreds while they enter or leave an index. So a writer weighs each document before it changes
// anything, and leaves out one that exceeds [Index.DocumentMemory]. Like the caps of the [Meter], the verdict follows from the
// index and the document alone.

// The memory of a document at the peak of its change, in bytes. The numbers belong to the log format.
const (
	growthCopies = 2 // of each value, while its slice grows
	numberPeak   = 96
	termPeak     = 256 // for each different term of a field, besides the copies of its text
	termCopies   = 2
)

// Accepts reports whether the index would take a document.
func (w *Writer) Accepts(d Document) bool {
	return w.budget.Spend(docWork) && w.x.skim(d, w.budget) && w.withinCap()
}

// read makes d the present document. It returns false if d stays out of the index, or if the budget is overdrawn.
func (w *Writer) read(d Document) bool { return w.x.read(d, w.budget) && w.withinCap() }

func (w *Writer) withinCap() bool {
	return w.x.memoryCap == 0 || w.fits() && !w.budget.Overdrawn()
}

// fits weighs the present document. Only a long text needs a count of its terms.
func (w *Writer) fits() bool {
	x, def := &w.x, w.x.def
	free := x.memoryCap - growthCopies*x.held - numberPeak*len(x.numbers) - x.vectorBytes(def)
	text := x.textBytes(def)
	mostTerms := text + len(x.values) + len(def.Fields)
	if termPeak*mostTerms <= free {
		return true
	}
	return w.budget.Spend(2*byteWork*text) && w.termsFit(free)
}

// termsFit counts the different terms of each field by their hashes, which take a tenth of the memory of a batch.
// If they fit, it makes room for them in the batch.
func (w *Writer) termsFit(free int) bool {
	terms := 0
	var seen map[uint64]struct{}
	count := func(term []byte) {
		if free < 0 {
			return
		}
		before := len(seen)
		seen[xxh3.Hash(term)] = struct{}{}
		if len(seen) > before {
			terms++
			free -= termPeak + termCopies*len(term)
			w.budget.Spend(nextWork)
		}
	}
	for field := range w.x.def.Fields {
		seen = map[uint64]struct{}{}
		w.fieldTerms(field, count)
	}
	if w.x.foreign != "" {
		w.foreignTerms(count)
	}
	if free < 0 {
		return false
	}
	w.runs = slices.Grow(w.runs, terms) // the steps of append would allocate five times as much
	return true
}

// textBytes returns the size of the values that are split into terms.
func (x *extract) textBytes(def *schema.Definition) (n int) {
	for i := range def.Fields {
		n += x.fieldText(i)
	}
	return n
}

func (x *extract) fieldText(field int) (n int) {
	if f := &x.def.Fields[field]; f.NoIndex || f.Type != schema.Text && f.Type != schema.Tag {
		return 0
	}
	for _, v := range x.of(field) {
		n += len(v.Bytes)
	}
	return n
}

// vectorBytes returns the share of the vectors in the memory account.
func (x *extract) vectorBytes(def *schema.Definition) int {
	n := vectorMemory*len(x.spans) + len(x.vectors)
	for _, s := range x.spans {
		f := &def.Fields[s.field]
		n += (s.to - s.from) / (vector.ElementBytes * f.Dimensions) * graphMemory(f)
	}
	return n
}
