package origin

import (
	"iter"

	"diskv/internal/state/clienttag"
)

// A run is the writes that one connection has sent together. With a head and a number for each of them, every member would check,
// queue and confirm each one alone. So only the first step of a run has a head, and all steps share its number and its [Terms].
//
// Each step is still one entry of its batch. So it has its own position in the log, and a leader can put the attempts of blocked
// clients between two steps. The encodings, all numbers little-endian:
//
//	first step  head of kind 13 | flags u8: 1 = ordered, 2 = counted | if counted: bound u32 | client tag, if any | step
//	step        0xB0, plus 1 for the last one, plus 2 for a refusal | command, or the leader's error reply
//
// Invariants:
//  1. All steps of a run are in one slot, in order, with no step of another run between them.
//  2. A run executes a prefix. The first step behind it has the reply [SentBack], and the later ones have none.
//  3. The table keeps these replies under the run's number. So they tell an origin how long the prefix was.

// SentBack is the reply to a command that was not executed, and never will be. The same holds for the later commands of its run.
// Its member submits them again. No script can return a reply of this type.
const SentBack = "!9\r\nSENT BACK\r\n"

// Terms are what the steps of a run have in common.
type Terms struct {
	// Client has sent each step that names no client itself. It may be empty.
	Client clienttag.Tag
	// Ordered gives all later steps the error of one that has missed its shard.
	Ordered bool
	// Counted makes the state count the replies and the work. The run then ends when its replies exceed Bound bytes.
	Counted bool
	Bound   uint32
}

// Step is the place of an entry in its run. It is 0 for an entry outside runs.
type Step uint8

const (
	lastStep Step = 1 << iota
	refusedStep
	firstStep // has no bit in the encoding
	laterStep // the same
)

// IsFirst reports whether the step begins a run.
func (s Step) IsFirst() bool { return s&firstStep != 0 }

// IsLater reports whether the step continues a run.
func (s Step) IsLater() bool { return s&laterStep != 0 }

// IsLast reports whether the step ends a run.
func (s Step) IsLast() bool { return s&lastStep != 0 }

// Constants of the encoding. The two kinds are no [Kind], because no [Head] has them.
const (
	kindRun    = 13
	kindBundle = 14

	stepTag   = 0xB0
	stepFlags = byte(lastStep | refusedStep)

	orderedFlag = 1
	countedFlag = 2
	boundBytes  = 4
)

// cutStep is [Cut] for the byte of a step. h has the other fields.
func cutStep(h Head, step []byte) (_ Head, body []byte) {
	h.Kind = Command
	h.Step |= Step(step[0] & stepFlags)
	if h.Step&refusedStep != 0 {
		h.Kind = Refusal
	}
	return h, step[1:]
}

func isStep(b []byte) bool { return len(b) > 0 && b[0]&^stepFlags == stepTag }

// cutFirstStep is [Cut] for an entry with a head of kind 13.
func cutFirstStep(entry []byte) (h Head, body []byte, ok bool) {
	_, step := cutTerms(entry[HeadBytes:])
	if !isStep(step) {
		return Head{}, entry, false
	}
	h = readHead(Command, entry)
	h.Step = firstStep
	h, body = cutStep(h, step)
	return h, body, true
}

// TermsOf returns the terms in a first step, which they alias.
func TermsOf(first []byte) Terms {
	t, _ := cutTerms(first[HeadBytes:])
	return t
}

// cutTerms splits off the terms. After a fault, rest is empty.
func cutTerms(b []byte) (t Terms, rest []byte) {
	if len(b) == 0 || b[0] > orderedFlag|countedFlag {
		return Terms{}, nil
	}
	t.Ordered = b[0]&orderedFlag != 0
	t.Counted = b[0]&countedFlag != 0
	rest = b[1:]
	if t.Counted {
		if len(rest) < boundBytes {
			return Terms{}, nil
		}
		t.Bound, rest = le.Uint32(rest), rest[boundBytes:]
	}
	t.Client, rest = clienttag.Cut(rest)
	return t, rest
}

func (t *Terms) append(dst []byte) []byte {
	var flags byte
	if t.Ordered {
		flags |= orderedFlag
	}
	if t.Counted {
		dst = le.AppendUint32(append(dst, flags|countedFlag), t.Bound)
	} else {
		dst = append(dst, flags)
	}
	return append(dst, t.Client...)
}

// Replace returns a copy of an entry of kind [Command] with another command.
func Replace(entry, command []byte) []byte {
	_, body, _ := Cut(entry)
	heads := len(entry) - len(body)
	return append(entry[:heads:heads], command...)
}

// Refuse returns a copy of an entry of kind [Command] that has an error reply in place of its command. With ends, no
// later step of its run is executed.
func Refuse(entry, reply []byte, ends bool) []byte {
	h, body, _ := Cut(entry)
	refusal := Replace(entry, reply)
	if h.Step == 0 {
		refusal[1] = byte(Refusal)
		return refusal
	}
	step := &refusal[len(entry)-len(body)-1]
	*step |= byte(refusedStep)
	if ends {
		*step |= byte(lastStep)
	}
	return refusal
}

// Bundle holds the entries of a run on their way to the leader, so that they pass each queue as one piece. It is never in the log:
//
//	0x4F | 14 | one or more times: length u32, not 0 | entry
type Bundle []byte

const (
	bundleHeadBytes  = 2
	entryLengthBytes = 4
)

// NewBundle returns the entries of a run of one or more commands. Its head names no origin, which suits a group without origins.
func NewBundle(t *Terms, commands [][]byte) Bundle {
	size := bundleHeadBytes + HeadBytes + 1 + boundBytes + len(t.Client)
	for _, c := range commands {
		size += entryLengthBytes + 1 + len(c)
	}
	b := append(make([]byte, 0, size), tag, kindBundle)
	for i, c := range commands {
		start := len(b) + entryLengthBytes
		b = b[:start]
		if i == 0 {
			b = t.append(Head{Kind: kindRun}.Append(b, nil))
		}
		step := byte(stepTag)
		if i == len(commands)-1 {
			step |= byte(lastStep)
		}
		b = append(append(b, step), c...)
		le.PutUint32(b[start-entryLengthBytes:], uint32(len(b)-start))
	}
	return b
}

// SetHead gives the run an origin, a number, and the slot that its origin has seen.
func (b Bundle) SetHead(h Head) {
	h.Kind = kindRun
	h.Append(b[:bundleHeadBytes+entryLengthBytes], nil)
}

// ReadBundle checks a bundle, which the result aliases. entries is 0 for any other bytes.
func ReadBundle(request []byte) (b Bundle, entries int) {
	if len(request) <= bundleHeadBytes || request[0] != tag || request[1] != kindBundle {
		return nil, 0
	}
	for rest := request[bundleHeadBytes:]; len(rest) > 0; entries++ {
		entry, after := cutEntry(rest)
		if len(entry) == 0 {
			return nil, 0
		}
		rest = after
	}
	return request, entries
}

// cutEntry splits off the first entry of a list. Both results are empty if it is incomplete.
func cutEntry(list []byte) (entry, rest []byte) {
	if len(list) < entryLengthBytes || uint64(le.Uint32(list)) > uint64(len(list)-entryLengthBytes) {
		return nil, nil
	}
	end := entryLengthBytes + int(le.Uint32(list))
	return list[entryLengthBytes:end:end], list[end:]
}

// Entries yields the entries, which alias the bundle.
func (b Bundle) Entries() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for entry, rest := cutEntry(b[bundleHeadBytes:]); len(entry) > 0 && yield(entry); {
			entry, rest = cutEntry(rest)
		}
	}
}

// Run is the run whose steps a state machine is applying. It is no part of the state, because it ends with its slot.
type Run struct {
	Terms  Terms
	Origin ID // 0: none

	entry  *Entry // that keeps the replies; nil: none
	number uint64
	open   bool // further steps follow
	ended  bool // they are not executed
}

// IsOpen reports whether further steps of the run follow.
func (r *Run) IsOpen() bool { return r.open }

// Begin precedes [Run.Apply] for a first step. A run that is not the next one of its origin gets no replies.
func (r *Run) Begin(t *Table, h Head, terms Terms) {
	e := t.find(h.Origin)
	*r = Run{Terms: terms, Origin: h.Origin, entry: e, number: h.Number, open: true}
	switch {
	case h.Origin == 0:
	case e == nil || h.Number != e.Last+1:
		r.ended = true
	default:
		e.Last = h.Number
		e.confirm(h.Seen)
	}
}

// Apply is [Table.Apply] for a step.
func (r *Run) Apply(dst []byte, slot uint64, h Head, body []byte, execute func(dst, command []byte) []byte) []byte {
	runs := r.open && !r.ended
	r.open = r.open && !h.Step.IsLast()
	if !runs {
		return dst
	}
	var out []byte
	if h.Kind == Refusal {
		out = append(dst, body...)
	} else {
		out = execute(dst, body)
	}
	reply := out[len(dst):]
	r.ended = string(reply) == SentBack
	if r.entry != nil {
		r.entry.keep(slot, r.number, false, reply)
	}
	return out
}
