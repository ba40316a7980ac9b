package search

import (
	"slices"

	"diskv/internal/redis/indexdef"
)

// Change is a change of an index's definition. nil stands for an absent index.
type Change struct{ Before, After *indexdef.Definition }

// ChangesTo returns the indexes that a later snapshot lacks, has in addition, or defines in another way.
func (l Snapshot) ChangesTo(next Snapshot) (changes []Change) {
	for _, old := range l {
		at, found := next.search(old.db, old.name)
		if !found {
			changes = append(changes, Change{Before: new(old.definition())})
		} else if !old.definedLike(next[at]) {
			changes = append(changes, Change{new(old.definition()), new(next[at].definition())})
		}
	}
	for _, e := range next {
		if _, found := l.search(e.db, e.name); !found {
			changes = append(changes, Change{After: new(e.definition())})
		}
	}
	return changes
}

func (e *entry) definedLike(other *entry) bool {
	sameWords := e.index.Def == other.index.Def || slices.Equal(e.definition().Words, other.definition().Words)
	return sameWords && slices.Equal(e.aliases, other.aliases)
}

// NextDrop returns the slot of the command whose keys [Set.StepDrop] deletes next. Some drop must be unfinished.
func (s *Set) NextDrop() uint64 { return s.drops[0].index.Born }
