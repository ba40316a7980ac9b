package undo

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"diskv/shard"
)

// An operator accepts the cost that a plan shows, and runs its command later. That run makes a new plan, in which Overwrite
// and Force could cost more. So the command carries what the first plan has seen.

// Preview is what an earlier plan has seen. Its text is a list such as 12, or 1:12,2:40,config:3,evict. The zero value limits nothing.
type Preview struct {
	slots  map[shard.GroupID]uint64 // the last one that it has read of each group
	config uint64                   // the newest one of a sharded cluster
	evicts bool                     // it needed Force to evict other keys
}

// IsSet reports whether the preview limits an undo.
func (p *Preview) IsSet() bool { return p.slots != nil }

// Type names the value in the help of its flag.
func (*Preview) Type() string { return "state" }

// Set reads the text of a preview.
func (p *Preview) Set(text string) error {
	*p = Preview{slots: map[shard.GroupID]uint64{}}
	for word := range strings.SplitSeq(text, ",") {
		if word == "evict" {
			p.evicts = true
			continue
		}
		name, number, found := strings.Cut(word, ":")
		if !found {
			name, number = "0", word
		}
		n, err := strconv.ParseUint(number, 10, 64)
		group, groupErr := strconv.ParseUint(name, 10, 64)
		switch {
		case err == nil && name == "config":
			p.config = n
		case err == nil && groupErr == nil:
			p.slots[shard.GroupID(group)] = n
		default:
			return fmt.Errorf("%q is no slot: copy the value from the command that a plan has printed", word)
		}
	}
	return nil
}

func (p *Preview) String() string {
	var words []string
	for _, id := range slices.Sorted(maps.Keys(p.slots)) {
		words = append(words, strings.TrimPrefix(fmt.Sprintf("%d:%d", id, p.slots[id]), "0:"))
	}
	if p.config != 0 {
		words = append(words, fmt.Sprint("config:", p.config))
	}
	if p.evicts {
		words = append(words, "evict")
	}
	return strings.Join(words, ",")
}

// missesSlot reports whether a slot of a group came after the preview.
func (p *Preview) missesSlot(group shard.GroupID, slot uint64) bool {
	return p.IsSet() && slot > p.slots[group]
}

// missesConfig reports whether a config came after the preview.
func (p *Preview) missesConfig(num uint64) bool { return p.IsSet() && num > p.config }

// Seen returns what the plan has seen. Call it between Plan and Apply.
func (u *Undo) Seen() *Preview {
	p := &Preview{slots: maps.Clone(u.plan.ends), config: u.logs.owners.newest()}
	for id, r := range u.logs.readers {
		p.slots[id] = r.Last().Slot
	}
	if u.writer.force {
		u.writer.force = false
		p.evicts = u.checkMemory(u.view.survey) != nil
		u.writer.force = true
	}
	return p
}
