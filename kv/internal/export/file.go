// Package export writes a view of the keys as an RDB file, the format of Redis, for a replica or a tool.
package export

import (
	"cmp"
	"io"
	"strconv"

	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/blocks"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/types"
)

// Content is the part of a state that a file can hold.
type Content struct {
	View       *keyspace.View
	Programs   *program.Set
	Indexes    []indexdef.Definition
	Level      release.Level
	Now        int64 // log time, in ms
	WallOffset int64 // wall time minus log time, in ms
}

// Options select the form and the content of a [File].
type Options struct {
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

// File is some content in a dialect that can hold it.
type File struct {
	content Content
	options Options
}

// New returns the file of some content. It fails if the dialect cannot hold that. It may read all keys.
func New(c Content, o Options) (*File, error) {
	s := survey{Content: &c}
	dialect, err := s.dialectFor(o)
	err = cmp.Or(s.failure, err)
	if err != nil {
		return nil, err
	}
	o.Dialect = dialect
	return &File{content: c, options: o}, nil
}

// Dialect returns the dialect of the file.
func (f *File) Dialect() rdb.Dialect { return f.options.Dialect }

// Size returns the length of the file. It reads all keys, and often calls progress. It stops at the
// first error of that.
func (f *File) Size(progress func() error) (size int64, err error) {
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

// WriteTo writes the file in pieces of about 64 KiB. It must be the last reader of the view, whose
// keys it drops as it goes.
func (f *File) WriteTo(out io.Writer) (size int64, err error) {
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
func (f *File) write(w *rdb.FileWriter, going func() bool, drains bool) error {
	c := &f.content
	w.Aux("ctime", strconv.FormatInt(max(c.Now+c.WallOffset, 0)/1000, 10))
	if !f.options.WithoutLibraries {
		for l := range c.Programs.Libraries {
			w.Library(l.Source)
		}
	}
	if f.options.WithoutKeys {
		return nil
	}
	for _, d := range c.Indexes {
		w.Aux(indexdef.AuxField, string(d.Encode()))
	}
	offline := command.Offline(c.WallOffset, func(int) bool { return going() })
	reader := keyspace.BlockReader{Files: c.View.Files}
	key := func(it keyspace.Item) bool {
		var date int64
		if it.Expiry() != 0 {
			date = max(command.AddSaturated(it.Expiry(), c.WallOffset), 1)
		}
		if it.IsSealed() {
			w.Key(it.Key(), date, rdb.KindList, dumpSealed(it, &reader, going))
			return reader.Err == nil
		}
		kind, value := types.Of(it.Kind()).Dump(offline, it, f.options.Dialect)
		w.Key(it.Key(), date, kind, value)
		return true
	}
	for _, db := range c.View.Used() {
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
			if _, err := c.View.Files.Read(d, key); err != nil || reader.Err != nil {
				return cmp.Or(err, reader.Err)
			}
			if drains {
				db.Shards[id] = nil
			}
		}
	}
	return nil
}

// dumpSealed returns the function that encodes a sealed list. It reads one block at a time, until going returns false.
func dumpSealed(it keyspace.Item, reader *keyspace.BlockReader, going func() bool) func(*rdb.Writer) {
	list := it.Sealed()
	reader.Key = it.Key()
	load := func(b blocks.Block) []byte {
		if !going() {
			return nil
		}
		return reader.Load(b)
	}
	return func(w *rdb.Writer) { w.List(list.Len(), list.Forward(0, list.Len(), load)) }
}
