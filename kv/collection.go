package kv

import (
	"diskv/internal/quoted"
	"diskv/kv/internal/inspect"
	"diskv/kv/internal/keyspace"
)

// Collection is a whole value of any type but string, for tools.
type Collection = inspect.Collection

// ImageItem is a key with its value.
type ImageItem = inspect.Item

// CheckCollections applies [Collection.Check] to all keys, including those that the group
// keeps for their next owner. It omits a shard whose arrival is not complete.
func (s *Store) CheckCollections() (err error) {
	check := func(db uint8, d *keyspace.ShardData) {
		if d == nil || err != nil {
			return
		}
		d.Items.Ascend(func(it keyspace.Item) bool {
			if it.Kind() == TypeString {
				return true
			}
			it, err = s.space.Files().Whole(it)
			if err != nil {
				return false
			}
			err = (&Collection{Kind: it.Kind(), Entries: it.Entries()}).Check()
			if err != nil {
				err = quoted.Errorf("%v %.200q in database %d is inconsistent: %w", it.Kind(), it.Key(), db, err)
			}
			return err == nil
		})
	}
	for i := range s.space.DBs {
		if db := &s.space.DBs[i]; db.Keys > 0 {
			for _, d := range &db.Shards {
				check(db.Number, d)
			}
		}
	}
	for d := range s.shards.KeptData {
		check(0, d)
	}
	return err
}
