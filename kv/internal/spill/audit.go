package spill

import "diskv/internal/state/cold"

// auditBytes bounds the reads of one call of an audit.
const auditBytes = 16 << 20

// Audit implements [cold.Machine].
func (v *Values) Audit() cold.Audit {
	all := map[uint32]bool{}
	for _, n := range v.files.numbers {
		all[n] = true
	}
	table, unread := v.files.table, movesOutOf(v.host.Shards(), all)
	var in window
	return func(limit int) (damaged []*cold.Fetch, done bool) {
		for read := 0; len(unread) > 0 && read < auditBytes && limit > 0; {
			m := unread[0]
			unread = unread[1:]
			read += m.item.ValueLen()
			if value := in.get(table, m.ref(), unread); m.item.Name().Matches(value) {
				continue
			}
			f := table.Fetch(m.item)
			f.Run()
			if f.Err != nil {
				damaged = append(damaged, f)
				limit -= int(f.Length) + entryBytes
			}
		}
		return damaged, len(unread) == 0
	}
}
