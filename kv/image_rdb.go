package kv

import (
	"io"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/rdb"
	"diskv/kv/internal/export"
	"diskv/kv/internal/replication"
)

// RDB is an image as a file in the format of Redis. It has the keys of the served shards, the
// libraries and the definitions of indexes. Expired keys that are still in memory are part of it, because the feed may name them.
type RDB struct {
	*export.File
	// Position is the end of the feed in the image, or zero if the feed is off.
	Position backlog.Position
	// AwaitsIndexes means that the feed must repeat the definitions of indexes for a replica that loads the file.
	AwaitsIndexes bool

	image *Image
}

// RDBOptions select the form and the content of an [RDB].
type RDBOptions = export.Options

// RDB returns the image as a file. It fails if the dialect cannot hold one. It may read all keys.
func (m *Image) RDB(o RDBOptions) (*RDB, error) {
	if m.failure != nil {
		return nil, m.failure
	}
	file, err := export.New(export.Content{
		View: m.view, Programs: m.programs, Indexes: m.Indexes(), Level: m.level, Now: m.logTime / nanosPerMilli, WallOffset: m.wallOffset,
	}, o)
	if err != nil {
		return nil, err
	}
	awaits := false
	if !o.ForDiskv && !o.WithoutKeys {
		awaits, err = replication.AwaitsIndexes(m.indexes.Snapshot, &m.setup.Settings, o.Absent)
	}
	if err != nil {
		return nil, err
	}
	return &RDB{Position: m.feed.End, AwaitsIndexes: awaits, image: m, File: file}, nil
}

// Dialect returns the setting rdb-dialect.
func (s *Store) Dialect() rdb.Dialect { return rdb.Dialect(s.setup.Settings.Dialect) }

// WriteTo writes the file in pieces of about 64 KiB. It must be the last reader of the image, whose
// keys it drops like [Image.Drain].
func (f *RDB) WriteTo(out io.Writer) (int64, error) {
	defer f.image.Close()
	return f.File.WriteTo(out)
}
