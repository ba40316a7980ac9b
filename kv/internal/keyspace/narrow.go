package keyspace

import "diskv/shard"

// NarrowView is a [View] of some shards of one database. It takes a few bytes until it is opened, so a
// pipeline can have one for each of its reads.
type NarrowView struct {
	number uint8
	files  Files
	ids    []shard.ID
	data   []*ShardData
}

// NarrowView returns the present keys of some shards. It keeps ids.
func (s *Space) NarrowView(db *Database, ids []shard.ID) *NarrowView {
	s.Generation++
	v := &NarrowView{number: db.Number, files: s.Files(), ids: ids, data: make([]*ShardData, len(ids))}
	for i, id := range ids {
		v.data[i] = db.Shards[id]
	}
	return v
}

// Memory returns about the most bytes that the view can keep in memory.
func (v *NarrowView) Memory() (bytes int64) {
	for _, d := range v.data {
		if d != nil {
			bytes += d.Bytes + ItemMemory*int64(d.Items.Len())
		}
	}
	return bytes
}

// Open returns databases in which all other shards are empty. They serve only to look up keys.
func (v *NarrowView) Open() *[MaxDatabases]Database {
	dbs := new([MaxDatabases]Database)
	for i := range dbs {
		dbs[i] = Database{content: NoContent, Loader: v.files, Removed: NoRemovals, Number: uint8(i)}
	}
	db := dbs[v.number].Allocate()
	for i, id := range v.ids {
		db.Shards[id] = v.data[i]
	}
	return dbs
}
