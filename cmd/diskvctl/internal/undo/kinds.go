package undo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"diskv/cmd/diskvctl/internal/undo/internal/family"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
)

// A selection can be wrong in two ways: it takes work back, or it leaves a part of the accident out. The log cannot tell which,
// but the operator can. So a plan counts each kind of write in its range, and says whether it is selected. See shapes.go.

// Choice is what a selection does with a write in its range.
type Choice string

// The choices.
const (
	Selected    Choice = "selected"
	Skipped     Choice = "skipped" // as work, or by the operator
	NotSelected Choice = "not selected"
)

// WriteKind counts the writes of one shape and one choice.
type WriteKind struct {
	Choice   Choice   `json:"choice"`
	Count    int      `json:"count"`
	Shape    string   `json:"shape,omitempty"`    // none for an undo, an expiry or an eviction
	Command  string   `json:"command,omitempty"`  // its name
	Families []string `json:"families,omitempty"` // of the first keys, quoted where necessary
	First    *Write   `json:"first,omitempty"`    // nil: it stands for all kinds that the list lacks
	Shared   bool     `json:"shared,omitempty"`   // other connections than that of First have sent some
}

const (
	// countedKinds bounds the kinds of one choice, because keys whose ids have no digit each make their own.
	countedKinds = 10_000
	// namedFamilies is the most families of keys that a kind names.
	namedFamilies = 8
	// kindsInError is the most kinds of one choice that the error for an empty selection names.
	kindsInError = 5
)

// kindName tells the kinds of one choice apart. Only writes without a shape need a command.
type kindName struct {
	shape   shapeID
	command string
}

// kindCounts counts the writes of one choice.
type kindCounts struct {
	writes int
	kinds  map[kindName]*WriteKind
}

// rangeCounts counts the writes in the range of a selection.
type rangeCounts struct {
	bounds                         history.Selection
	selected, skipped, notSelected kindCounts
}

// newRangeCounts takes the bounds of a selection. Several slots stand for the range from the first to the last.
func newRangeCounts(s *history.Selection) rangeCounts {
	bounds := history.Selection{Group: s.Group, Slots: s.Slots, First: s.First, Last: s.Last, Since: s.Since, Until: s.Until}
	if len(s.Slots) > 1 {
		bounds.Slots = nil
		bounds.First = slices.MinFunc(s.Slots, history.Position.Compare)
		bounds.Last = history.Position{Slot: s.LastSlot()}
	}
	return rangeCounts{bounds: bounds}
}

// add counts a write, once the plan has taken it or left it out. The steps of FT.DROPINDEX count as that command.
func (r *rangeCounts) add(v *visit) {
	switch {
	case v.Cause == history.IndexDrop:
	case v.taken:
		r.selected.add(v)
	case v.skipped:
		r.skipped.add(v)
	case r.bounds.HasWrite(v.Write):
		r.notSelected.add(v)
	}
}

func (c *kindCounts) add(v *visit) {
	c.writes++
	name := kindName{shape: v.shape}
	if v.shape == 0 || !v.byClient() {
		name = kindName{command: commandName(v.Write)}
	}
	kind := c.kinds[name]
	if kind == nil && len(c.kinds) == countedKinds {
		return
	}
	if kind == nil {
		kind = newWriteKind(v, name.shape)
		if c.kinds == nil {
			c.kinds = map[kindName]*WriteKind{}
		}
		c.kinds[name] = kind
	}
	kind.add(v)
}

func newWriteKind(v *visit, shape shapeID) *WriteKind {
	k := &WriteKind{First: v.described(), Command: v.described().name}
	if shape != 0 {
		k.Shape = shape.String()
	}
	return k
}

func (k *WriteKind) add(v *visit) {
	k.Count++
	k.Shared = k.Shared || v.Client.String() != k.First.Client
	if k.Count > sampledKeys {
		return
	}
	for c := range v.sample {
		name := history.Quote(family.Append(nil, c.Key, family.ByNumbers))
		if !history.IsUndoHelper(c.Key) && !slices.Contains(k.Families, name) {
			k.Families = append(k.Families, name)
		}
	}
	slices.Sort(k.Families)
	k.Families = k.Families[:min(len(k.Families), namedFamilies)]
}

// list returns at most some kinds, the most frequent first, and then one for the remaining writes.
func (c *kindCounts) list(choice Choice, most int) (list []WriteKind) {
	sorted := slices.SortedFunc(maps.Values(c.kinds), func(a, b *WriteKind) int {
		return cmp.Or(b.Count-a.Count, cmp.Compare(a.First.Group, b.First.Group), a.First.origin.Compare(b.First.origin), cmp.Compare(a.Shape, b.Shape))
	})
	rest := c.writes
	for _, k := range sorted[:min(len(sorted), most)] {
		k.Choice = choice
		list = append(list, *k)
		rest -= k.Count
	}
	if rest > 0 {
		list = append(list, WriteKind{Choice: choice, Count: rest})
	}
	return list
}

// list returns at most some kinds of each choice.
func (r *rangeCounts) list(most int) []WriteKind {
	return slices.Concat(r.selected.list(Selected, most), r.skipped.list(Skipped, most), r.notSelected.list(NotSelected, most))
}

func (k WriteKind) String() string {
	if k.First == nil {
		return fmt.Sprintf("%s: %s of other kinds", k.Choice, cli.Count(k.Count, "write"))
	}
	text := fmt.Sprintf("%s: %d %s", k.Choice, k.Count, k.Command)
	if len(k.Families) > 0 {
		text += " on " + strings.Join(k.Families, " ")
	}
	if author := k.First.Author(); author != "" {
		text += " by " + author
	}
	if k.Shared {
		text += " and other connections"
	}
	if k.Shape != "" {
		text += ", shape " + k.Shape
	}
	return text
}
