package spill

import (
	"bytes"
	"iter"

	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
)

const (
	// The limits of one Adopt. The bytes concern values that return into memory.
	adoptedItems = 4096
	thawedBytes  = 4 << 20
	// maxDamaged bounds [cold.Result.Damaged].
	maxDamaged = 4096
)

// job implements [cold.Spill]. It plans its moves on a view, and carries them out file by file. If files need cleaning, that comes
// first. A second view then releases them, and has the values in memory. So the job ends with few of those, which suits a snapshot.
// Only newJob and Adopt touch the store.
type job struct {
	values *Values
	goal   goal
	terms  attempt
	effort int64 // see [Values.cleaningBytes]
	files  files // as at the last view
	out    output
	in     window

	view    iter.Seq[keyspace.Handle] // nil unless a census is next
	census  *census                   // not adopted yet
	planned bool
	cleaned bool   // a census must follow the moves
	moves   []move // that are not carried out
	moved   []moved
	written *added // the file of moved, until it is adopted
	stuck   map[uint32]bool
	result  cold.Result
}

// moved is a move whose value is at its new place.
type moved struct {
	move
	stub  keyspace.Stub
	value []byte // in place of the stub, for a thaw
}

func newJob(v *Values, g goal) *job {
	return &job{
		values: v, goal: g, terms: v.nextAttempt(v.host.Spillable()), effort: v.cleaningBytes(),
		files: v.files, view: v.host.Shards(), stuck: map[uint32]bool{},
		out: output{disk: v.config.Disk, limit: v.config.FileBytes, number: v.files.last + 1},
	}
}

// Result implements [cold.Spill].
func (j *job) Result() cold.Result { return j.result }

// Work implements [cold.Spill].
func (j *job) Work() {
	switch {
	case j.view != nil:
		j.plan()
	case len(j.moved) > 0:
	case j.goal.thaws:
		j.thaw()
	default:
		j.result.Err = j.writeFile()
		if j.result.Err != nil {
			j.moves = nil
			j.moved = nil
		}
	}
}

// plan takes a census, and chooses the next moves. It drops the view, which keeps replaced values alive.
func (j *job) plan() {
	view := j.view
	j.view = nil
	c, moves := takeCensus(view, j.goal.spills && j.result.Err == nil)
	j.census = &c
	j.moves = moves
	if j.planned || !j.goal.cleans {
		return
	}
	j.planned = true
	// Cleaning must keep up with the new values, and be worth its walks.
	effort := j.effort
	for _, m := range moves {
		effort += 2 * int64(m.item.ValueLen())
	}
	victims := c.victims(&j.files, j.goal.thaws, effort, j.terms)
	j.cleaned = len(victims) > 0
	if j.cleaned {
		j.moves = movesOutOf(view, victims)
	}
}

// next takes the next move and returns its value, which is valid until the next call. The value is nil if it cannot be read.
func (j *job) next() (move, []byte) {
	m := j.moves[0]
	j.moves[0] = move{}
	j.moves = j.moves[1:]
	if !m.item.Cold() {
		return m, j.out.encode(m.item)
	}
	if len(j.result.Damaged) == maxDamaged && j.stuck[m.ref().File] && !j.goal.thaws {
		return m, nil // a later job gets to this file, so each need not try all values of the missing ones
	}
	if value := j.in.get(j.files.table, m.ref(), j.moves); m.item.Name().Matches(value) {
		return m, value
	}
	f := j.files.table.Fetch(m.item)
	f.Run()
	if f.Err != nil {
		j.stuck[f.Ref.File] = true
		if len(j.result.Damaged) < maxDamaged {
			j.result.Damaged = append(j.result.Damaged, f)
		}
	}
	return m, f.Value
}

// writeFile carries out the moves that fill one file.
func (j *job) writeFile() (err error) {
	for len(j.moves) > 0 && !j.out.full() {
		m, value := j.next()
		if value == nil {
			continue
		}
		ref, err := j.out.append(value)
		if err != nil {
			return err
		}
		j.moved = append(j.moved, moved{move: m, stub: m.item.StubAt(ref)})
	}
	j.written, err = j.out.finish()
	return err
}

// thaw reads the values for one Adopt.
func (j *job) thaw() {
	for bytes := 0; len(j.moves) > 0 && bytes < thawedBytes; {
		m, value := j.next()
		bytes += m.item.ValueLen()
		if value != nil {
			j.moved = append(j.moved, moved{move: m, value: append([]byte(nil), value...)})
		}
	}
}

// Adopt implements [cold.Spill].
func (j *job) Adopt() (done bool) {
	v := j.values
	if v.job != j || v.reader.failure != nil { // the keys are dropped or useless
		if j.written != nil {
			j.written.file.Release()
		}
		return true
	}
	if j.census != nil {
		j.adoptCensus()
	}
	if j.written != nil {
		v.files.add(*j.written)
		j.written = nil
	}
	n := min(len(j.moved), adoptedItems)
	for i := range n {
		j.adopt(&j.moved[i])
	}
	clear(j.moved[:n])
	j.moved = j.moved[n:]
	v.trim()
	if j.goal.thaws != v.thaws() {
		j.moves = nil
	}
	switch {
	case len(j.moved) > 0 || len(j.moves) > 0:
	case j.cleaned:
		j.cleaned = false
		j.goal.spills = !j.goal.thaws && v.worthAFile()
		j.view = v.host.Shards()
		j.files = v.files
	default:
		j.end()
	}
	return v.job == nil
}

func (j *job) end() {
	v := j.values
	v.job = nil
	if j.result.Released > 0 || j.result.Err != nil {
		v.cleaning.vain = attempt{}
	} else if j.goal.cleans {
		v.cleaning.vain = j.terms
	}
}

// adoptCensus releases the files without a stub. None can appear later: each stub stems from an earlier one, or from a file
// that a job adds after its census.
func (j *job) adoptCensus() {
	v, c := j.values, j.census
	j.census = nil
	bytes, damaged := v.files.release(c.unused(&j.files))
	j.result.Released += bytes
	j.result.ReleasedDamaged = j.result.ReleasedDamaged || damaged
	v.unspillable = c.unspillable
	v.files.stuck = map[uint32]bool{}
	v.files.stuckGarbage = 0
	for n := range j.stuck {
		if c.live[n] > 0 {
			v.files.stuck[n] = true
			v.files.stuckGarbage += v.files.payload[n] - c.live[n]
		}
	}
}

// adopt gives a key the new place of its value, unless the value has changed. Under load every shard has changed, so each
// item is compared alone.
func (j *job) adopt(m *moved) {
	v := j.values
	space, d := m.shard.Home.Mutable(m.shard.Index)
	if d == nil {
		return
	}
	owner, _ := d.Lookup(m.item.Key())
	present := m.valueIn(owner)
	if !m.isStill(present) {
		return
	}
	if m.value != nil {
		space.Exchange(d, m.replacedIn(owner, present.WithValue(m.value)))
		v.cache.forget(m.ref())
		return
	}
	space.Exchange(d, m.replacedIn(owner, present.WithStub(&m.stub)))
	ref := m.stub.Ref()
	if present.Cold() {
		v.cache.move(m.ref(), ref)
		v.totals.Cleaned += int64(ref.Length)
		return
	}
	if !m.isBlock { // nobody reads the middle of a queue soon
		v.cache.keep(ref, present)
	}
	v.totals.Spilled += int64(ref.Length)
}

// isStill reports whether an item surely has the value that the move has seen in its view.
func (m *move) isStill(present keyspace.Item) bool {
	switch {
	case present.Cold() && m.item.Cold():
		return *present.Stub() == *m.item.Stub()
	case m.isBlock && !present.Cold() && !m.item.Cold(): // each look at a list makes new items for its blocks
		return bytes.Equal(present.Flat(), m.item.Flat())
	}
	return present == m.item
}
