package export

import (
	"fmt"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/replication"
)

// A replica drops its data and its dump.rdb before it reads the first byte of a full copy. So the choice of a
// dialect comes first: it refuses a file that the reader could not load, and gives a reader of unknown age the
// oldest format that holds the content.

// survey searches some content for the features of the format that it needs.
type survey struct {
	*Content
	failure error // of a value that it could not read
}

// dialectFor returns the dialect of a file, or the first thing that its reader cannot hold.
func (s *survey) dialectFor(o Options) (rdb.Dialect, error) {
	uses := func(f rdb.Features) bool { return s.firstUse(f, o) != "" }
	if o.Absent != 0 && !o.WithoutKeys && s.Level >= release.Documents {
		if by, feature := s.firstOfModules(o.Absent); by != "" {
			return 0, rdb.ModuleError{By: by, Feature: feature}
		}
	}
	if o.ForDiskv && uses(rdb.Producers) {
		return rdb.Redis86, nil
	}
	for f := range (o.Dialect.Lacks() & (rdb.Essential | o.Needed)).Each() {
		if by := s.firstUse(f, o); by != "" {
			return 0, fmt.Errorf("%s cannot go to the dialect %v, which lacks %v", by, o.Dialect, f)
		}
	}
	unknownForm := o.Dialect == rdb.AnyDialect || o.Absent&rdb.LongBackSizes != 0 && !o.Dialect.HasShortBackSizes()
	switch {
	case unknownForm && !o.ForDiskv && uses(rdb.LongBackSizes):
		return rdb.Redis88, nil // any other server refuses this file, and does not abort later
	case o.Dialect != rdb.AnyDialect && !o.Oldest:
		return o.Dialect, nil
	case uses(rdb.FieldDates):
		return rdb.Redis74, nil
	case uses(rdb.Libraries), uses(rdb.StreamCounters):
		return rdb.Redis70, nil
	}
	return rdb.Redis62, nil
}

// firstUse names a key or a library of the file that has a feature. It is empty if there is none.
func (s *survey) firstUse(f rdb.Features, o Options) (by string) {
	if !o.WithoutLibraries {
		for l := range s.Programs.Libraries {
			if replication.LibraryFeatures(l)&f != 0 {
				by = replication.DescribeLibrary(l)
				break
			}
		}
	}
	switch {
	case o.WithoutKeys:
	case f == rdb.FieldDates:
		return s.firstDatedHash()
	case f == rdb.StreamCounters:
		return s.firstStream(stream.HasOwnCounters)
	case f == rdb.LongBackSizes:
		return s.firstStream(func(rows *seq.Seq) bool { return rdb.HasDisputedSize(rows, func(int) bool { return true }) })
	case f == rdb.Producers:
		return s.firstStream(stream.HasProducers)
	}
	return by
}

func (s *survey) firstDatedHash() string {
	for _, d := range s.View.Used() {
		for id := 0; d.Dated > 0 && id < len(d.Shards); id++ {
			if data := d.Shards[id]; data != nil && data.Deadlines.Dated() > 0 {
				first, _ := data.Deadlines.Fields.Min()
				return first.Item.Describe(d.Number)
			}
		}
	}
	return ""
}

func (s *survey) firstStream(wanted func(*seq.Seq) bool) string {
	return s.firstItem(func(it keyspace.Item) bool {
		if it.Kind() != keyspace.TypeStream {
			return false
		}
		it, err := s.View.Files.Whole(it)
		if err != nil {
			s.failure = err
			return false
		}
		return wanted(new(it.Entries()))
	})
}

func (s *survey) firstItem(wanted func(keyspace.Item) bool) (by string) {
	for _, d := range s.View.Used() {
		visit := func(it keyspace.Item) bool {
			if wanted(it) {
				by = it.Describe(d.Number)
			}
			return by == ""
		}
		for _, data := range &d.Shards {
			if data != nil && !data.Read(visit) {
				return by
			}
		}
	}
	return ""
}

// firstOfModules returns the first key whose type has one of some features.
func (s *survey) firstOfModules(features rdb.Features) (by string, feature rdb.Features) {
	if features&(rdb.Documents|rdb.Filters) == 0 {
		return "", 0
	}
	by = s.firstItem(func(it keyspace.Item) bool {
		feature = rdb.FeatureOfType(uint8(it.Kind())) & features
		return feature != 0
	})
	return by, feature
}
