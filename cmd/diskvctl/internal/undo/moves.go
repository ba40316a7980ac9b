package undo

import (
	"slices"

	"diskv/cmd/diskvctl/internal/undo/internal/needs"
	"diskv/cmd/internal/history"
	"diskv/kv"
)

// With Partial, Overwrite may discard a later write on only some of its keys. If that write is RENAME a b, the restore of b
// would delete the only copy of the value of a. So b stays a conflict, unless the undo discards the write on a too.

// move has what a later write has taken from one key, and put into a key of the plan.
type move struct {
	from    keyName
	to      *entry
	content stranded
}

// noteMoves records the values and elements that the write has moved into the keys of the plan.
func (w *jointWrite) noteMoves(v *visit) error {
	origins, err := originsOfLosses(v)
	if err != nil || len(origins) == 0 {
		return err
	}
	receivers := map[keyName]*entry{}
	for _, part := range w.parts {
		receivers[part.name()] = part.entry
	}
	for c := range v.Changes() {
		to := receivers[keyName{c.DB, string(c.Key)}]
		if to == nil {
			continue
		}
		arrived, err := contentOnlyIn(c.After, c.Before, c.DB, c.Key)
		if err != nil {
			return err
		}
		contents := map[keyName]stranded{}
		for _, hash := range arrived {
			from, moved := origins[hash]
			if !moved {
				continue
			}
			if contents[from] == nil {
				contents[from] = stranded{}
				w.moves = append(w.moves, move{from: from, to: to, content: contents[from]})
			}
			contents[from][hash] = true
		}
	}
	return nil
}

func (e *entry) name() keyName { return keyName{int(e.db), e.key} }

// originsOfLosses returns the former key for the hash of each value and element that a write has removed.
func originsOfLosses(v *visit) (map[uint64]keyName, error) {
	origins := map[uint64]keyName{}
	for c := range v.Changes() {
		if history.IsUndoHelper(c.Key) {
			continue
		}
		edit, err := editOf(&c)
		if err != nil {
			return nil, err
		}
		if c.After.Exists() && !edit.vanished && !edit.shrank() {
			continue
		}
		lost, err := contentOnlyIn(c.Before, c.After, c.DB, c.Key)
		if err != nil {
			return nil, err
		}
		name := keyName{c.DB, string(c.Key)}
		for _, hash := range lost {
			origins[hash] = name
		}
	}
	return origins, nil
}

// isAtRisk reports whether the restore of the receiver may remove the moved content. A string may have it in a changed form, as after APPEND.
func (m move) isAtRisk() (bool, error) {
	if m.to.now.Exists() && m.to.now.Type() == kv.TypeString {
		return true, nil
	}
	return m.content.heldBy(m.to)
}

// requireMoves lets a key lose what a later write has moved there only if the former key loses that write too.
func (g *graph) requireMoves(w *jointWrite) error {
	if len(w.moves) == 0 || !slices.ContainsFunc(w.parts, jointPart.isDiscarded) {
		return nil
	}
	overwritten := map[keyName]*entry{}
	for _, part := range w.parts {
		if part.overwrites {
			overwritten[part.name()] = part.entry
		}
	}
	for _, m := range w.moves {
		atRisk, err := m.isAtRisk()
		if err != nil {
			return err
		}
		if !atRisk || overwritten[m.to.name()] == nil {
			continue
		}
		back := g.condition(needs.Move, 0, because(say("it may have the only copy of a value that %v has moved from %s: select that write too, with both keys; "+adviceInto,
			w.Write, describeKey(m.from.db, m.from.name))))
		if from := overwritten[m.from]; from != nil {
			back.needsKey(from)
		} else {
			back.fail()
		}
		back.guard(m.to)
	}
	return nil
}
