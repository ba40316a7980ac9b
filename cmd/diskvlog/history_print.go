package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/datadir/inspect"
	"diskv/internal/state/undomark"
	"diskv/kv"
)

// changeLimits shorten the text of a change. A negative number means no limit.
type changeLimits struct{ bytes, elements int }

// changePrinter prints the selected changes.
type changePrinter struct {
	selection  *history.Selection
	limits     changeLimits
	last       int                  // the most writes to print; 0: all
	begin      func(*history.Group) // precedes the replay of each group
	json       bool
	labels     map[*history.Group]string
	hidesMoves bool // with the giver and the taker in view, a shard move changes nothing
	writes     int  // printed so far
}

// emitter takes some output, with the time of its write.
type emitter func(at time.Time, text []byte) error

// printGroups replays one group after the other, so that only one state is in memory. It orders their writes by time.
func (p *changePrinter) printGroups(ctx context.Context, out io.Writer, groups []*history.Group, scratch string) error {
	out = cli.TextOnly(out)
	if p.last > 0 {
		return p.printLast(ctx, out, groups)
	}
	if len(groups) == 1 {
		return p.printGroup(ctx, groups[0], func(_ time.Time, text []byte) error {
			_, err := out.Write(text)
			return err
		})
	}
	var spools []*spool
	for _, g := range groups {
		s, err := newSpool(scratch)
		if err != nil {
			return err
		}
		defer s.close()
		if err := p.printGroup(ctx, g, s.add); err != nil {
			return err
		}
		spools = append(spools, s)
	}
	return mergeSpools(out, spools)
}

func (p *changePrinter) printGroup(ctx context.Context, g *history.Group, emit emitter) error {
	p.begin(g)
	return g.Replay(ctx, p.selection, func(w *history.Write) error { return p.printWrite(w, emit) })
}

func (p *changePrinter) printWrite(w *history.Write, emit emitter) error {
	switch {
	case p.selection.EndsBefore(w):
		return history.Stop
	case !p.selection.HasWrite(w), p.hidesMoves && w.Cause == history.ShardMove:
		return nil
	case p.json:
		return p.printJSON(w, emit)
	}
	return p.printText(w, emit)
}

// printedWrite is the output for one write.
type printedWrite struct {
	at   time.Time
	text []byte
}

// printLast prints the newest writes of all groups, in their order.
func (p *changePrinter) printLast(ctx context.Context, out io.Writer, groups []*history.Group) error {
	newest := func(writes []printedWrite) []printedWrite { return writes[max(len(writes)-p.last, 0):] }
	var all []printedWrite
	for _, g := range groups {
		var part, later []printedWrite
		visit := func(w *history.Write) error {
			var text []byte
			err := p.printWrite(w, func(_ time.Time, more []byte) error {
				text = append(text, more...)
				return nil
			})
			if text != nil {
				part = newest(append(part, printedWrite{w.Time, text}))
			}
			return err
		}
		enough := func() bool {
			later = newest(append(part, later...))
			part = nil
			return len(later) == p.last
		}
		p.begin(g)
		if err := g.ReplayBackward(ctx, p.selection, visit, enough); err != nil {
			return err
		}
		all = append(all, later...)
	}
	if len(groups) > 1 {
		slices.SortStableFunc(all, func(a, b printedWrite) int { return a.at.Compare(b.at) })
	}
	for _, w := range newest(all) {
		if _, err := out.Write(w.text); err != nil {
			return err
		}
	}
	return nil
}

func (p *changePrinter) printText(w *history.Write, emit emitter) error {
	headed := false
	show := func(lines string) error {
		if !headed {
			headed = true
			p.writes++
			lines = p.heading(w) + lines
		}
		return emit(w.Time, []byte(lines))
	}
	for c := range w.Selected(p.selection) {
		d, err := history.Compare(c)
		if err != nil {
			return err
		}
		lines := p.describe(c, &d)
		if err := d.Err(); err != nil {
			return err
		}
		if err := show(lines); err != nil {
			return err
		}
	}
	if rest := p.describeRest(w); rest != "" {
		return show(rest)
	}
	return nil
}

func (p *changePrinter) heading(w *history.Write) string {
	words := []string{p.labels[w.Group] + w.String(), w.Time.Format(history.TimeLayout)}
	if w.User != "" {
		words = append(words, history.Quote([]byte(w.User)))
	}
	words = append(words, w.Client.String(), w.Command())
	if label := undoLabel(w); label != "" {
		words = append(words, "("+label+")")
	}
	if w.Cause == history.Upstream {
		words = append(words, "(from the source)")
	}
	if w.Cause == history.IndexDrop {
		words = append(words, fmt.Sprintf("(begun in slot %d)", w.Origin.Slot))
	}
	if w.Unconfirmed {
		words = append(words, "(not yet recorded as committed)")
	}
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), "  ") + "\n"
}

// undoLabel describes a write of an undo, and is empty for other writes.
func undoLabel(w *history.Write) string {
	const shown = 3
	mark := w.Mark()
	if mark.Kind == "" {
		return ""
	}
	label := "undo of " + history.Quote([]byte(strings.Join(mark.Writes[:min(len(mark.Writes), shown)], ",")))
	if len(mark.Writes) > shown {
		label += fmt.Sprintf(" and %d more", len(mark.Writes)-shown)
	}
	if mark.Kind != undomark.Restore {
		label += " with --" + string(mark.Kind)
	}
	return label
}

// changedPart returns two versions of a long text from shortly before their first difference on, if the limit would hide that.
func (p *changePrinter) changedPart(before, after []byte) (_, _ []byte) {
	same := 0
	for same < min(len(before), len(after)) && before[same] == after[same] {
		same++
	}
	limit := p.limits.bytes
	if limit < 0 || max(len(before), len(after)) <= limit || same <= limit/2 || bytes.Equal(before, after) {
		return before, after
	}
	from := same - limit/3
	for from > 0 && !utf8.RuneStart(before[from-1]) {
		from--
	}
	from = max(from-1, 0)
	return append([]byte("..."), before[from:]...), append([]byte("..."), after[from:]...)
}

// focus moves the changed parts of a string, and of the first elements that were replaced, within the limit of bytes.
func (p *changePrinter) focus(d *history.Difference) {
	d.Before.String, d.After.String = p.changedPart(d.Before.String, d.After.String)
	if !d.Edited || d.Sealed {
		return
	}
	removed, added := slices.Collect(d.Before.Elements), slices.Collect(d.After.Elements)
	for i := range min(len(removed), len(added)) {
		for j := range min(len(removed[i]), len(added[i])) {
			removed[i][j], added[i][j] = p.changedPart(removed[i][j], added[i][j])
		}
	}
	d.Before.Elements, d.After.Elements = slices.Values(removed), slices.Values(added)
}

// describe returns the lines of a key.
func (p *changePrinter) describe(c history.Change, d *history.Difference) string {
	p.focus(d)
	var b strings.Builder
	b.WriteString("    " + history.Quote(c.Key))
	if c.DB != 0 {
		fmt.Fprintf(&b, " [db %d]", c.DB)
	}
	fmt.Fprintf(&b, ": %s -> %s\n", p.value(c.Before, &d.Before), p.value(c.After, &d.After))
	p.listElements(&b, "-", &d.Before, d.Sealed)
	p.listElements(&b, "+", &d.After, d.Sealed)
	return b.String()
}

func (p *changePrinter) value(v kv.Value, side *history.Side) string {
	if !v.Exists() {
		return "(absent)"
	}
	text := "(" + v.Type().String() + ")"
	if v.Type() == kv.TypeString {
		text = inspect.TextOf(side.String, p.limits.bytes).Quoted() // without quotes it could pass for a type
	}
	if at := v.Deadline(); at != 0 {
		text += " until " + time.UnixMilli(at).UTC().Format(history.TimeLayout)
	}
	return text
}

// shownOfSealed is the most elements that the output has of a sealed list, which may be larger than the memory.
const shownOfSealed = 1000

// firstElements returns up to limit elements of a side, and the number of the others. A negative limit means none.
func firstElements(side *history.Side, sealed bool, limit int) (first [][][]byte, more int) {
	sealed = sealed && side.Length > 0 // the other side may have another type
	if sealed && (limit < 0 || limit > shownOfSealed) {
		limit = shownOfSealed
	}
	for element := range side.Elements {
		switch {
		case len(first) != limit:
			first = append(first, element)
		case sealed:
			return first, side.Length - limit
		default:
			more++
		}
	}
	return first, more
}

func (p *changePrinter) listElements(b *strings.Builder, sign string, side *history.Side, sealed bool) {
	shown, more := firstElements(side, sealed, p.limits.elements)
	for _, element := range shown {
		b.WriteString("      " + sign)
		for _, word := range element {
			b.WriteString(" " + inspect.TextOf(word, p.limits.bytes).String())
		}
		b.WriteByte('\n')
	}
	if more > 0 {
		fmt.Fprintf(b, "      %s ...(%d more)\n", sign, more)
	}
}

// describeRest returns the lines of the changes that concern no key, unless the selection names keys or kinds.
func (p *changePrinter) describeRest(w *history.Write) string {
	if len(p.selection.Keys)+len(p.selection.Prefixes)+len(p.selection.Kinds) > 0 {
		return ""
	}
	var b strings.Builder
	for _, c := range w.Indexes {
		if d := cmp.Or(c.Before, c.After); p.selection.HasKey(d.DB, nil) {
			fmt.Fprintf(&b, "    %v: %s\n", d, outcome(c.Before != nil, c.After != nil))
		}
	}
	if len(p.selection.DBs) > 0 {
		return b.String()
	}
	for _, c := range w.Libraries {
		fmt.Fprintf(&b, "    function library %q: %s\n", c.Name, outcome(c.Before != "", c.After != ""))
	}
	for _, part := range w.Others {
		fmt.Fprintf(&b, "    the %s: changed\n", part)
	}
	return b.String()
}

func outcome(existed, exists bool) string {
	switch {
	case !existed:
		return "created"
	case !exists:
		return "dropped"
	}
	return "changed"
}

// changeJSON is the JSON output of history. A string is its text or its base64, and an absent key is null.
type changeJSON struct {
	Slot         uint64 `json:"slot"`
	Write        string `json:"write"` // SLOT.N
	Time         string `json:"time"`
	Group        uint64 `json:"group"`
	Cluster      string `json:"cluster"`
	DB           int    `json:"db"`
	Key          any    `json:"key"`
	User         string `json:"user"`
	Client       string `json:"client"`
	Command      string `json:"command"`
	Cause        string `json:"cause"`
	Undo         string `json:"undo,omitempty"`
	Before       any    `json:"before"`
	After        any    `json:"after"`
	BeforeExpiry int64  `json:"before_expires_ms,omitempty"`
	AfterExpiry  int64  `json:"after_expires_ms,omitempty"`
	Unconfirmed  bool   `json:"unconfirmed,omitempty"`
}

// collectionJSON has the elements that only one version of a collection has.
type collectionJSON struct {
	Type     string  `json:"type"`
	Elements [][]any `json:"elements"`
	More     int     `json:"more,omitempty"` // the further elements of a sealed list
}

func (p *changePrinter) printJSON(w *history.Write, emit emitter) error {
	var out *changeJSON
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	for c := range w.Selected(p.selection) {
		d, err := history.Compare(c)
		if err != nil {
			return err
		}
		if out == nil {
			out = &changeJSON{
				Slot: w.Slot, Write: w.String(), Time: w.Time.Format(history.TimeLayout), Group: w.Group.ID, Cluster: w.Group.Cluster.String(),
				User: w.User, Client: w.Client.String(), Command: w.Command(), Cause: w.CauseName(), Undo: undoLabel(w), Unconfirmed: w.Unconfirmed,
			}
		}
		out.DB, out.Key = c.DB, bytesJSON(c.Key)
		out.Before, out.BeforeExpiry = valueJSON(c.Before, &d.Before, d.Sealed), c.Before.Deadline()
		out.After, out.AfterExpiry = valueJSON(c.After, &d.After, d.Sealed), c.After.Deadline()
		if err := d.Err(); err != nil {
			return err
		}
		line.Reset()
		if err := encoder.Encode(out); err != nil {
			return err
		}
		if err := emit(w.Time, line.Bytes()); err != nil {
			return err
		}
	}
	return nil
}

func valueJSON(v kv.Value, side *history.Side, sealed bool) any {
	if !v.Exists() {
		return nil
	}
	if v.Type() == kv.TypeString {
		return bytesJSON(side.String)
	}
	shown, more := firstElements(side, sealed, -1)
	c := collectionJSON{Type: v.Type().String(), Elements: [][]any{}, More: more}
	for _, element := range shown {
		words := make([]any, len(element))
		for i, word := range element {
			words[i] = bytesJSON(word)
		}
		c.Elements = append(c.Elements, words)
	}
	return c
}

func bytesJSON(b []byte) any {
	if utf8.Valid(b) {
		return string(b)
	}
	return map[string][]byte{"base64": b}
}
