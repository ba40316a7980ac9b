package zset

import (
	"bytes"
	"math"

	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// moveKeys differs from [command.MoveKeys], because a move may replace a score.
var moveKeys = command.Keys{First: 1, Last: 2, Step: 1, Use: "RW access delete, RW update"}

// move takes members with their scores from one sorted set to another.
type move struct{ from, to draft.SortedSet }

// openMove opens the first two arguments. If nothing can move, it replies and returns false.
func openMove(c *command.Call) (m move, ok bool) {
	m.from.Collection, ok = value.FirstFilled(c, c.Args[1:2], keyspace.TypeZSet)
	if !ok {
		return m, false
	}
	if bytes.Equal(c.Args[1], c.Args[2]) {
		c.Null()
		return m, false
	}
	m.to = draft.OpenSortedSet(c, c.Args[2])
	return m, c.Going()
}

// deliver adds members that have left the source to the destination, and replies with them.
func (m *move) deliver(members []draft.Scored) {
	c := m.to.C
	if len(members) == 0 {
		c.Null()
		return
	}
	c.Array(len(members))
	for i := 0; i < len(members) && c.Going(); i++ {
		scored(c, members[i], true)
	}
	addAll(&m.to, addOptions{}, members)
	c.NoteAdded(m.to.Key)
}

// ranks moves up to count members of a range, beginning with its first or its last one.
func (m *move) ranks(from, to int, last bool, count int64, event string) {
	from, to = value.Window{Count: count}.Narrow(from, to, last)
	var members []draft.Scored
	for member := range m.from.Ranks(from, to, last) { // they stay valid, because the source is not edited in place
		members = draft.Append(m.from.C, members, member, scoredBytes)
	}
	m.from.RemoveRanks(from, to)
	m.from.Save(event)
	m.deliver(members)
}

// moveEnd executes a move of the first or the last members.
func moveEnd(c *command.Call, last bool, count int64) {
	if m, ok := openMove(c); ok {
		m.ranks(0, m.from.Len(), last, count, popEvent(last))
	}
}

// moveCount parses [COUNT n], which must be all arguments from i on.
func moveCount(c *command.Call, i int, otherwise int64) (count int64, ok bool) {
	switch {
	case len(c.Args) == i:
		return otherwise, true
	case len(c.Args) == i+2 && command.Is(c.Args[i], "COUNT"):
		return c.AtLeast(i+1, 1, value.ErrCount)
	}
	c.Fail(command.ErrSyntax)
	return 0, false
}

// zmove implements ZMOVE source destination MIN|MAX|BYSCORE min max [COUNT n].
func zmove(c *command.Call) {
	if command.Is(c.Args[3], "BYSCORE") {
		zmoveByScore(c)
		return
	}
	last, ok := value.ParseSide(c, 3, "MIN", "MAX")
	if !ok {
		return
	}
	if count, ok := moveCount(c, 4, 1); ok && !c.Checking() {
		moveEnd(c, last, count)
	}
}

func zmoveByScore(c *command.Call) {
	if len(c.Args) < 6 {
		c.Fail(command.WrongArguments(c.Spec.Name))
		return
	}
	r, ok := parseMemberRange(c, byScore, 4, 5)
	if !ok {
		return
	}
	count, ok := moveCount(c, 6, math.MaxInt64)
	if !ok || c.Checking() {
		return
	}
	if m, ok := openMove(c); ok {
		from, to := locate(&m.from, r)
		m.ranks(from, to, false, count, "zrem")
	}
}

// bzmove implements BZMOVE source destination MIN|MAX timeout [COUNT n].
func bzmove(c *command.Call) {
	last, ok := value.ParseSide(c, 3, "MIN", "MAX")
	if !ok || !value.ParseTimeout(c, 4) {
		return
	}
	count, ok := moveCount(c, 5, 1)
	if c.Wait != nil {
		c.Wait.Keys, c.Wait.Target = c.Args[1:2], c.Args[2:3]
		c.Wait.Count = count
	}
	if ok && !c.Checking() {
		moveEnd(c, last, count)
	}
}

// parseMembers parses the options of ZMOVEMEMBER, in any order. After a fault it returns no names.
func parseMembers(c *command.Call) (o addOptions, names [][]byte) {
	p := value.OptionsFrom(c, 3)
	for p.More() {
		switch {
		case !o.nx && p.Flag("NX"):
			o.nx = true
		case !o.xx && p.Flag("XX"):
			o.xx = true
		case names == nil && p.Takes("MEMBERS", 1):
			n := p.AtLeast(1, "ERR Number of members must be a positive integer")
			p.Require(n <= int64(p.Left()), "ERR The `num-members` parameter must match the number of arguments")
			if p.OK() {
				names = c.Args[p.Skip(int(n)):][:n]
			}
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	p.Require(names != nil, "ERR Mandatory argument MEMBERS is missing")
	p.Require(!o.nx || !o.xx, errNXAndXX)
	if !p.OK() {
		return o, nil
	}
	return o, names
}

// zmoveMember implements ZMOVEMEMBER source destination [NX|XX] MEMBERS n member ... A member stays in the source if
// the destination fails its condition.
func zmoveMember(c *command.Call) {
	o, names := parseMembers(c)
	if names == nil || c.Checking() {
		return
	}
	m, ok := openMove(c)
	if !ok {
		return
	}
	var members []draft.Scored
	var moved [][]byte
	seen := map[string]bool{}
	for i := 0; i < len(names) && c.Spend(2*work.Entry+len(names[i])); i++ {
		name := names[i]
		score, found := m.from.Get(name)
		if !found || seen[string(name)] || !c.Budget.Hold(3*scoredBytes+len(name)) {
			continue
		}
		seen[string(name)] = true
		if old, exists := m.to.Get(name); o.allow(exists, old, score) {
			members = append(members, draft.Scored{Member: name, Score: score})
			moved = append(moved, name)
		}
	}
	removeAll(&m.from, moved)
	m.deliver(members)
}
