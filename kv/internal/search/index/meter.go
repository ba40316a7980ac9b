package index

import "diskv/kv/internal/work"

// A short path can have a vast number of matches in a small document, and a schema can name one value many times. A budget does not
// bound that, because the scan, expiry and a restart cannot be refused. So the reading of a document has caps of its own, and a
// document beyond them stays out of the index. The verdict follows from the definition and the document alone. Otherwise a removal
// would look for postings that were never added.

// The caps for one document in one index. They belong to the log format.
const (
	MaxWork   = 1 << 30
	maxMemory = 256 << 20
	maxText   = 32 << 20 // bytes of texts and tags

	valueMemory    = 48
	skimmedPerWork = 32 // bytes of a text that is only compared
)

// Meter passes work and memory on to a budget, as long as they stay within caps. Until [Meter.Cap] it has none.
type Meter struct {
	Budget *work.Budget

	capped, exceeded bool
	work, held, text int  // work is the rest
	skims            bool // texts count toward the caps, but the caller pays for those that it splits
	mostValues       int
	mostHeld         int
}

// Cap allows some work from now on, and the memory and the text of one document.
func (m *Meter) Cap(work int) {
	*m = Meter{Budget: m.Budget, capped: true, work: work, mostValues: m.mostValues, mostHeld: maxMemory}
}

// Exceeded reports whether a cap has refused something.
func (m *Meter) Exceeded() bool { return m.exceeded }

// Exceed ends the reading, because the document has passed a cap of the caller.
func (m *Meter) Exceed() { m.exceeded = true }

// Left returns the work that the cap still allows.
func (m *Meter) Left() int { return m.work }

func (m *Meter) allows(fits bool) bool {
	m.exceeded = m.exceeded || m.capped && !fits
	return !m.exceeded
}

// Spend is [work.Budget.Spend] within the cap.
func (m *Meter) Spend(work int) bool {
	return m.Reserve(work) && m.Budget.Spend(work)
}

// Reserve counts work toward the cap without spending it.
func (m *Meter) Reserve(work int) bool {
	m.work -= work
	return m.allows(m.work >= 0)
}

// Hold is [work.Budget.Hold] within the cap.
func (m *Meter) Hold(bytes int) bool {
	if !m.allows(m.held+bytes <= m.mostHeld) {
		return false
	}
	m.held += bytes
	return m.Budget.Hold(bytes)
}

// Pass is [work.Budget.Pass].
func (m *Meter) Pass(work int) bool { return !m.exceeded && m.Budget.Pass(work) }

// Append appends a value if its memory is granted. A search uses one slice for all documents, so it holds only the longest.
func (m *Meter) Append(dst []Value, v Value) []Value {
	if m.capped || len(dst) >= m.mostValues {
		m.mostValues = len(dst) + 1
		if !m.Hold(valueMemory) {
			return dst
		}
	}
	return append(dst, v)
}

// split pays for a text that will be cut into words or tags.
func (m *Meter) split(text []byte) bool {
	m.text += len(text)
	if !m.allows(m.text <= maxText) || !m.Reserve(byteWork*len(text)) {
		return false
	}
	if m.skims {
		return m.Budget.Spend(len(text) / skimmedPerWork)
	}
	return m.Budget.Spend(byteWork * len(text))
}

// Release ends the caps, frees the memory that was held under them, and returns its size.
func (m *Meter) Release() (held int) {
	held = m.uncap()
	m.Budget.Free(held)
	return held
}

// uncap ends the caps, and returns the memory that was held under them.
func (m *Meter) uncap() (held int) {
	held, *m = m.held, Meter{Budget: m.Budget}
	return held
}
