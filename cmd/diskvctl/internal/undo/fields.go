package undo

import (
	"maps"
	"slices"
	"strings"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/redis/resp"
	"diskv/kv"
)

// A bad deploy overwrites one field of many hashes, and the application goes on with the other fields. A restore would lose
// those later writes, and a merge only adds. So with Fields, a conflict covers only the fields that a client has written since.
// The others get their former values. The scores of a sorted set count as fields.
//
// Invariants:
//  1. A field gets its value from before the last selected writes of its name, and only if no other write of that name follows.
//  2. A field that the selected writes have added stays.
//  3. The fields of a key return in one transaction, which watches the key. In the log, that is a merge.
//     If the key never rests, a script compares the fields instead, and the log shows afterwards whether a client has written one.
//  4. Without Partial, no write is taken back on only some of its fields.

// fieldWrite is the change of one field.
type fieldWrite struct {
	moment
	name          string
	former        element // only of a selected write; nil: it was absent
	before, after uint64  // see valueOf; 0: absent
	selected      bool
	byUndo        bool
}

// fieldLog follows the fields of one key. The groups may come in any order.
type fieldLog struct {
	kind    kv.Type
	writes  []fieldWrite
	redated []moment           // the selected writes that have changed the deadline of the key
	present map[string]element // the changed fields at the last ruling, by name
}

func hasFields(v kv.Value) bool {
	return v.Exists() && (v.Type() == kv.TypeHash || v.Type() == kv.TypeZSet)
}

// observe records a change of the key.
func (l *fieldLog) observe(v *visit, at moment, c *history.Change, selected bool) error {
	d, err := history.Compare(*c)
	if err != nil {
		return err
	}
	changed := map[string]fieldWrite{}
	if c.Before.Exists() && c.Before.Type() == l.kind {
		for words := range d.Before.Elements {
			w := fieldWrite{before: valueOf(l.kind, words)}
			if selected {
				w.former = words
			}
			changed[nameOf(l.kind, words)] = w
		}
	}
	if c.After.Exists() && c.After.Type() == l.kind {
		for words := range d.After.Elements {
			w := changed[nameOf(l.kind, words)]
			w.after = valueOf(l.kind, words)
			changed[nameOf(l.kind, words)] = w
		}
	}
	if !selected && v.mark.Kind == "" {
		for _, name := range namesSet(v, c.Key) {
			w := changed[name]
			changed[name] = w
		}
	}
	for name, w := range changed {
		w.moment = at
		w.name = name
		w.selected = selected
		w.byUndo = v.isUndo()
		l.writes = append(l.writes, w)
	}
	if selected && c.After.Exists() && deadlineOf(c.Before) != deadlineOf(c.After) {
		l.redated = append(l.redated, at)
	}
	return nil
}

// namesSet returns the names that HSET or ZADD has set in a key. A client also relies on a value that a field had already.
func namesSet(v *visit, key []byte) (names []string) {
	for _, args := range v.commands() {
		if len(args) < 4 || string(args[1]) != string(key) {
			continue
		}
		switch strings.ToUpper(string(args[0])) {
		case "HSET", "HMSET":
			for i := 2; i < len(args); i += 2 {
				names = append(names, "="+string(args[i]))
			}
		case "ZADD":
			for i := 3; i < len(args) && isScore(args[2]); i += 2 { // an option makes it conditional
				names = append(names, "="+string(args[i]))
			}
		}
	}
	return names
}

func isScore(word []byte) bool { return strings.ContainsAny(string(word), "0123456789") }

// fieldPlan is what Fields does with a key.
type fieldPlan struct {
	replaced, removed []element          // the former fields that return
	present           map[string]element // what they replace, by name
	leftOut           int                // fields that a client has written since
	keeps             bool               // an added field or a new deadline stays
	wasUndone         bool               // an undo has returned a replaced field

	returning, staying map[moment]bool // the selected writes with a change of either kind
}

// planFields applies the invariants to the fields of a key.
func (e *entry) planFields() (*fieldPlan, error) {
	l := e.fields
	p := &fieldPlan{returning: map[moment]bool{}, staying: map[moment]bool{}}
	if l == nil || !e.now.Exists() || e.now.Type() != l.kind || e.now.ExpiredAt(e.decidedAt) {
		return p, nil
	}
	st, err := e.standing()
	if err != nil {
		return nil, err
	}
	stacks := map[string][]fieldWrite{}
	slices.SortStableFunc(l.writes, func(a, b fieldWrite) int { return a.compare(b.moment) })
	for _, w := range l.writes {
		if st.holds(w.moment) {
			stacks[w.name] = p.push(stacks[w.name], w)
		}
	}
	d, err := history.Compare(history.Change{Before: e.now})
	if err != nil {
		return nil, err
	}
	p.present = map[string]element{}
	for words := range d.Before.Elements {
		if name := nameOf(l.kind, words); stacks[name] != nil {
			p.present[name] = words
		}
	}
	for _, name := range slices.Sorted(maps.Keys(stacks)) {
		p.addField(e, stacks[name], p.present[name])
	}
	for _, at := range l.redated {
		if st.holds(at) {
			p.keeps = true
			p.staying[at] = true
		}
	}
	return p, nil
}

// push adds a write to those that hold on its field. An undo ends the ones since the field last had its result.
func (p *fieldPlan) push(stack []fieldWrite, w fieldWrite) []fieldWrite {
	for i := len(stack) - 1; i >= 0 && w.byUndo; i-- {
		if stack[i].before == w.after {
			p.wasUndone = p.wasUndone || stack[i].selected && stack[i].after != 0
			return stack[:i]
		}
	}
	return append(stack, w)
}

// addField adds a field with the writes that hold on it. present is nil if it is absent.
func (p *fieldPlan) addField(e *entry, stack []fieldWrite, present element) {
	var value uint64
	if present != nil {
		value = valueOf(e.fields.kind, present)
	}
	first := len(stack)
	for first > 0 && stack[first-1].selected && stack[len(stack)-1].after == value {
		first--
	}
	if first < len(stack) && e.fields.kind == kv.TypeHash && hasLapsed(stack[first].former, e.decidedAt) {
		first = len(stack)
	}
	covered := false
	for _, w := range stack[:first] {
		if w.selected && w.former != nil {
			covered = true
			p.staying[w.moment] = true
		}
	}
	if covered {
		p.leftOut++
	}
	if first == len(stack) {
		return
	}
	former, writes := stack[first].former, p.returning
	switch {
	case contentOf(former) == contentOf(present):
		return
	case former == nil:
		p.keeps = true
		writes = p.staying
	case present == nil:
		p.removed = append(p.removed, former)
	default:
		p.replaced = append(p.replaced, former)
	}
	for _, w := range stack[first:] {
		writes[w.moment] = true
	}
}

// hasLapsed reports whether the deadline of a field has passed at a time in Unix ms.
func hasLapsed(field element, now int64) bool {
	return fieldDate(field) != 0 && fieldDate(field) <= now
}

// isWhole reports whether nothing of the selected writes stays in the key.
func (p *fieldPlan) isWhole() bool { return p.leftOut == 0 && !p.keeps }

// halvesWrite reports whether a write would be taken back in part, within the key or among the keys of its unit.
func (p *fieldPlan) halvesWrite(e *entry) bool {
	for at := range p.staying {
		if p.returning[at] {
			return true
		}
	}
	return e.unit != nil && !p.isWhole()
}

// bytes returns the size of the returning fields in commands.
func (p *fieldPlan) bytes() (n int) {
	for _, words := range slices.Concat(p.replaced, p.removed) {
		n += costOf(words)
	}
	return n
}

// adviceForFields returns what Fields would do for a conflict, or nothing. plain means that it needs no further flag.
func (u *Undo) adviceForFields(e *entry, p *fieldPlan) (advice remark, plain bool) {
	switch {
	case len(p.replaced) == 0:
		return remark{}, false
	case p.bytes() > min(sharedBytes+u.limits.MaxValue, unitBytes):
		return say("its replaced fields exceed one transaction: undo shorter ranges with --since and --until, the newest first"), false
	case p.halvesWrite(e) && !u.Partial:
		return say("a write is undone whole or not at all, and some of its changes would stay: --fields --partial returns only the other replaced fields"), false
	}
	return say("--fields returns its replaced fields, and keeps the later writes"), true
}

// replaceFields gives a key the ruling that its fields return.
func (u *Undo) replaceFields(e *entry, p *fieldPlan) {
	if e.lost == nil {
		e.lost = new(lost)
	}
	l := e.lost
	l.elements = slices.Concat(p.replaced, p.removed)
	l.bytes = int64(p.bytes())
	l.leftOut = p.leftOut
	l.deadline = u.view.localTime(e.deadline)
	l.writes = []string{e.first.Slot}
	for _, at := range slices.SortedFunc(maps.Keys(p.returning), moment.compare)[:min(len(p.returning), mostWrites-1)] {
		l.writes = append(l.writes, at.String())
	}
	e.fields.present = p.present
	e.lostType = e.fields.kind
	e.merges = true
	e.replaces = len(p.replaced)
	e.keepsGains = p.keeps
	e.promised = false
	if e.listed {
		return
	}
	if p.keeps {
		keeps := say("--fields only returns its former fields, and leaves what the selected writes have added; " + adviceInto)
		e.notes = append(e.notes, keeps.and(e.deadlineAdvice()).on(e, Conflict))
	}
	if !e.mayCompare() {
		e.note(Note, "its fields return only while no client writes it, so pause its writers if it is busy")
	}
	if p.leftOut > 0 {
		e.noteRisk(Omitted, p.leftOut, "--fields leaves out %s that a client has written since; "+adviceInto, cli.Count(p.leftOut, "field"))
	}
}

// replaceCommands returns the commands that give fields their former values, whatever they have now.
func replaceCommands(e *entry, elements []element) (commands [][][]byte) {
	if e.compares {
		return [][][]byte{compareCommand(e, elements)}
	}
	name := "ZADD"
	if e.lostType == kv.TypeHash {
		name = "HSET"
	}
	var plain []element
	for _, field := range elements {
		if date := fieldDate(field); date != 0 {
			commands = append(commands, resp.Words("HSETEX ? PXAT ? FIELDS 1 ? ?", e.key, date, field[0], field[1]))
		} else {
			plain = append(plain, field[:2])
		}
	}
	for some := range slices.Chunk(plain, mergedElements) {
		commands = append(commands, append(resp.Words("? ?", name, e.key), slices.Concat(some...)...))
	}
	return commands
}

// watchedFieldRounds is the number of rounds in which clients may fail the guard, before compareAndSet takes its place. Each may wait seconds for an archive.
const watchedFieldRounds = 3

// compareAndSet takes the type, and for each field its name, its expected value after "=" or nothing, and its former value.
const compareAndSet = `local hash = ARGV[1] == 'hash'
if redis.call('TYPE', KEYS[1]).ok ~= ARGV[1] then return 0 end
for i = 2, #ARGV, 3 do
  local now = redis.call(hash and 'HGET' or 'ZSCORE', KEYS[1], ARGV[i])
  local score = not hash and now and tonumber(now)
  local same = (now and '=' .. now or '') == ARGV[i + 1] or score and score == tonumber(string.sub(ARGV[i + 1], 2))
  if not same then return 0 end
end
for i = 2, #ARGV, 3 do
  if hash then redis.call('HSET', KEYS[1], ARGV[i], ARGV[i + 2]) else redis.call('ZADD', KEYS[1], ARGV[i + 2], ARGV[i]) end
end
return 1`

// mayCompare reports whether compareAndSet can write the fields of a key.
func (e *entry) mayCompare() bool {
	if e.replaces == 0 || e.unit != nil || e.regainsDeadline() || len(e.lost.elements) > mergedElements {
		return false
	}
	return !slices.ContainsFunc(e.lost.elements, func(field element) bool { return fieldDate(field) != 0 })
}

// compareCommand returns the command that writes some fields only if they all have the values that the plan has seen.
func compareCommand(e *entry, elements []element) [][]byte {
	name, value := 0, 1
	if e.lostType == kv.TypeZSet {
		name, value = 1, 0
	}
	args := resp.Words("EVAL ? 1 ? ?", compareAndSet, e.key, e.lostType.String())
	for _, field := range elements {
		expected := []byte{}
		if present := e.fields.present[nameOf(e.lostType, field)]; present != nil {
			expected = append([]byte("="), present[value]...)
		}
		args = append(args, field[name], expected, field[value])
	}
	return args
}

// reviewFields reports the returned fields that a client has written between the last reading of the log and their return.
// Such a write has left the value as it was, so neither a guard nor a comparison has noticed it.
func (u *Undo) reviewFields(e *entry) {
	if e.lost == nil || e.fields == nil { // the log was read anew
		return
	}
	missed := map[string]bool{}
	for _, field := range e.lost.elements {
		missed[nameOf(e.lostType, field)] = false
	}
	n := 0
	for _, w := range e.fields.writes {
		written, open := missed[w.name]
		switch {
		case !open || !e.readUpTo.before(w.moment):
		case !w.byUndo:
			missed[w.name] = true
		case written:
			n++
			delete(missed, w.name)
		default:
			delete(missed, w.name)
		}
	}
	if n > 0 {
		u.tally.find(e.finding(Unplanned, "a client has written %s with the same value during the undo, which has replaced that: "+
			"diskvlog history shows that write, so that you can repeat it", cli.Count(n, "field")))
	}
}
