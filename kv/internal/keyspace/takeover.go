package keyspace

// TakeOver replaces all keys by those of another space, which is useless afterwards. The time does
// not depend on the number of keys. For the journal and for WATCH, each database loses its keys as in a
// flush, and gets the new ones as in a swap.
func (s *Space) TakeOver(from *Space) {
	s.Generation = max(s.Generation, from.Generation) + 1 // views of either space may share any shard
	s.Due = min(s.Due, from.Due)
	for i := range s.DBs {
		db, next := &s.DBs[i], from.DBs[i].content
		if db.Keys == 0 && next.Keys == 0 {
			continue
		}
		old, bytes := s.Vacate(db)
		s.LastChange().Loss = Loss{Keys: int64(old.Keys), Bytes: bytes}
		db.content, db.Swapped = next, s.Slot
		s.Keys += next.Keys - old.Keys
		s.Expires += next.Expires - old.Expires
		s.Dated += next.Dated - old.Dated
		s.Bytes -= bytes
		for _, d := range &next.Shards {
			if d != nil {
				s.Bytes += d.Bytes
			}
		}
	}
}
