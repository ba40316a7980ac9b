package kv

import (
	"cmp"
	"io"
	"strconv"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/rdb"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/replication"
	"diskv/kv/internal/types"
)

// RDB is an image as a file in the format of Redis. It has the keys of the served shards, the
// libraries and the definitions of indexes. Expired keys that are still in memory are part of it, because the feed may name them.
type RDB struct {
	// Position is the end of the feed in the image, or zero if the feed is off.
	Position backlog.Position
	// AwaitsIndexes means that the feed must repeat the definitions of indexes for a replica that loads the file.
	AwaitsIndexes bool

	image   *Image
	options RDBOptions
}

// RDBOptions select the form and the content of an [RDB].
type RDBOptions struct {
	// Dialect may be [rdb.AnyDialect] for the oldest Redis that can hold the data.
	Dialect                       rdb.Dialect
	WithoutKeys, WithoutLibraries bool
	// Oldest means that the reader is Redis 7.0 or 6.2. The file then suits both if it can.
	Oldest bool
	// Needed are the details that the file must not leave out.
	Needed rdb.Features
	// Absent are the features that the reader may lack, whatever its dialect.
	Absent rdb.Features
	// ForDiskv means that the reader takes every dialect, so the file may have another one that holds more.
	ForDiskv bool
}

// RDB returns the image as a file. It fails if the dialect cannot hold one. It may read all keys.
func (m *Image) RDB(o RDBOptions) (_ *RDB, err error) {
	o.Dialect, err = m.dialectFor(o)
	err = cmp.Or(m.Err(), err)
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
	return &RDB{Position: m.feed.End, AwaitsIndexes: awaits, image: m, options: o}, nil
}

// Dialect returns the setting rdb-dialect.
func (s *Store) Dialect() rdb.Dialect { return rdb.Dialect(s.setup.Settings.Dialect) }

// Dialect returns the dialect of the file.
func (f *RDB) Dialect() rdb.Dialect { return f.options.Dialect }

// Size returns the length of the file. It reads all keys, and often calls progress. It stops at the
// first error of that.
func (f *RDB) Size(progress func() error) (size int64, err error) {
	going := func() bool {
		if err == nil {
			err = progress()
		}
		return err == nil
	}
	size = rdb.FileSize(f.options.Dialect, func(w *rdb.FileWriter) {
		failure := f.write(w, going, false)
		err = cmp.Or(err, failure)
	})
	return size, err
}

// WriteTo writes the file in pieces of about 64 KiB. It must be the last reader of the image, whose
// keys it drops like [Image.Drain].
func (f *RDB) WriteTo(out io.Writer) (size int64, err error) {
	defer f.image.Close()
	going := func() bool { return err == nil }
	rdb.WriteFile(f.options.Dialect, func(w *rdb.FileWriter) {
		failure := f.write(w, going, true)
		err = cmp.Or(err, failure) // so the file gets no end
	}, func(piece []byte) {
		if err == nil {
			var n int
			n, err = out.Write(piece)
			size += int64(n)
		}
	})
	return size, err
}

// write encodes the content until going returns false, or a value cannot be read.
func (f *RDB) write(w *rdb.FileWriter, going func() bool, drains bool) error {
	m := f.image
	w.Aux("ctime", strconv.FormatInt(max(m.logTime/nanosPerMilli+m.wallOffset, 0)/1000, 10))
	if !f.options.WithoutLibraries {
		for _, source := range m.Libraries() {
			w.Library(source)
		}
	}
	if f.options.WithoutKeys {
		return nil
	}
	for _, d := range m.Indexes() {
		w.Aux(indexdef.AuxField, string(d.Encode()))
	}
	offline := command.Offline(m.wallOffset, func(int) bool { return going() })
	key := func(it keyspace.Item) bool {
		var date int64
		if it.Expiry() != 0 {
			date = max(command.AddSaturated(it.Expiry(), m.wallOffset), 1)
		}
		kind, value := types.Of(it.Kind()).Dump(offline, it, f.options.Dialect)
		w.Key(it.Key(), date, kind, value)
		return true
	}
	for _, db := range m.view.Used() {
		if db.Keys == 0 {
			continue
		}
		w.Database(int(db.Number), db.Keys, db.Expires)
		for id, d := range &db.Shards {
			if d == nil {
				continue
			}
			if !going() {
				return nil
			}
			if _, err := m.view.Files.Read(d, key); err != nil {
				return err
			}
			if drains {
				db.Shards[id] = nil
			}
		}
	}
	return nil
}
