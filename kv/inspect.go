package kv

import (
	"diskv/internal/quoted"
	"diskv/internal/state/census"
	"diskv/kv/internal/inspect"
	"diskv/kv/internal/keyspace"
)

// The types with which tools and operators look at keys.
type (
	// Collection is a whole value of any type but string.
	Collection = inspect.Collection
	// ImageReader decodes the records of an [Image] in their order. The zero value is ready.
	ImageReader = inspect.ImageReader
	// ImageItem is a key with its value.
	ImageItem = inspect.Item
	// ImageSession is the remembered state of a session.
	ImageSession = inspect.ImageSession
	// KeySearch finds the largest keys in steps, between which the store may change.
	KeySearch = inspect.KeySearch
	// KeySize describes a key that a search has found.
	KeySize = inspect.KeySize
)

// SearchKeys continues a search for so many keys and shards, and reports whether it has ended. No command may be running.
func (s *Store) SearchKeys(k *KeySearch, effort int) (ended bool) {
	return inspect.SearchKeys(&s.space, k, effort)
}

// DescribeKey describes a key for an operator, under the given name. It reads no value from the disk, and is no access to the key.
// No command may be running. It is not meant for embedding.
func (s *Store) DescribeKey(db int, name []byte) census.Key {
	return inspect.DescribeKey(&s.space, db, name)
}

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
			err = inspect.CollectionOf(it, s.space.Files()).Check()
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
