package undo

import (
	"slices"

	"diskv/cmd/internal/history"
	"diskv/internal/data/stream"
	"diskv/kv"
)

// A claim drops the pending entries that their stream no longer has, and XGROUP DELCONSUMER drops those of a consumer. A merge
// returns such an entry below the position of its group, so no consumer gets it. The plan counts it as missed.

// drop is the end of a pending entry without an acknowledgement.
type drop struct {
	moment
	id stream.ID
}

// drops has the drops of a stream, by consumer group.
type drops map[string][]drop

func isStream(v kv.Value) bool { return v.Exists() && v.Type() == kv.TypeStream }

// pendingEntry is an entry that a consumer group has delivered.
type pendingEntry struct {
	group string
	id    stream.ID
}

// pendingIn returns the pending entries that only one version of a stream has.
func pendingIn(side history.Side) map[pendingEntry]bool {
	const idWord = 3 // of: pending GROUP CONSUMER ID
	pending := map[pendingEntry]bool{}
	for words := range side.Elements {
		if string(words[0]) == "pending" {
			id, _ := stream.ParseID(words[idWord], 0)
			pending[pendingEntry{string(words[1]), id}] = true
		}
	}
	return pending
}

// observeDrops records the pending entries that a client has removed without XACK or XACKDEL. The log does not show the commands
// of a script, so its acknowledgements count as drops.
func (e *entry) observeDrops(v *visit, at moment, c *history.Change) error {
	if v.mark.Kind != "" || !isStream(c.Before) || !isStream(c.After) {
		return nil
	}
	d, err := history.Compare(*c)
	if err != nil {
		return err
	}
	gone := pendingIn(d.Before)
	if len(gone) == 0 {
		return nil
	}
	for p := range pendingIn(d.After) {
		delete(gone, p)
	}
	for _, p := range acknowledgedBy(v, e.key) {
		delete(gone, p)
	}
	for p := range gone {
		if e.drops == nil {
			e.drops = drops{}
		}
		e.drops[p.group] = append(e.drops[p.group], drop{at, p.id})
	}
	return nil
}

// acknowledgedBy returns the entries of a stream that the XACK and XACKDEL commands of a write name.
func acknowledgedBy(v *visit, key string) (named []pendingEntry) {
	const head = 3 // XACK KEY GROUP
	for _, args := range v.commands() {
		if !hasName(args, "XACK") || len(args) <= head || string(args[1]) != key {
			continue
		}
		ids := args[head:]
		if i := slices.IndexFunc(ids, func(word []byte) bool { return hasName([][]byte{word}, "IDS") }); i >= 0 {
			ids = ids[min(i+2, len(ids)):] // after IDS and their number
		}
		for _, word := range ids {
			id, _ := stream.ParseID(word, 0)
			named = append(named, pendingEntry{string(args[2]), id})
		}
	}
	return named
}

// of returns the entries that a present group has dropped, and does not have pending again.
func (ds drops) of(g *stream.GroupContent, st *standing) map[stream.ID]bool {
	ids := map[stream.ID]bool{}
	for _, d := range ds[string(g.Name)] {
		if st.holds(d.moment) {
			ids[d.id] = true
		}
	}
	for _, p := range g.Pending {
		delete(ids, p.ID)
	}
	return ids
}
