package compare

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
)

func TestAReleasedEntryCountsUnlessItIsTrimmed(t *testing.T) {
	withPending := func(pending ...stream.Pending) (s *Summary) {
		content := &stream.Content{Entries: []stream.Entry{{ID: stream.ID{Millis: 5}}}, Groups: []stream.GroupContent{{Pending: pending}}}
		s = new(Summary)
		s.Add(&rdb.Record{Type: rdb.RecordValue, First: true, Last: true, Value: rdb.Value{Kind: rdb.KindStream, Stream: content}}, 0)
		return s
	}
	require.Empty(t, Difference(withPending(), withPending(stream.Pending{ID: stream.ID{Millis: 4}}), 0))
	require.NotEmpty(t, Difference(withPending(), withPending(stream.Pending{ID: stream.ID{Millis: 5}}), 0))
	require.NotEmpty(t, Difference(withPending(), withPending(stream.Pending{ID: stream.ID{Millis: 4}, Consumer: []byte("c")}), 0))
}

func TestValuesOfModulesCompareByNameAndBytes(t *testing.T) {
	of := func(name, text string) (s *Summary) {
		m := &rdb.Module{Name: name, Items: []rdb.ModuleItem{{Tag: rdb.ModuleText, Text: []byte(text)}}}
		s = new(Summary)
		s.Add(&rdb.Record{First: true, Last: true, Value: rdb.Value{Kind: rdb.KindModule, Module: m}}, 0)
		return s
	}
	require.Empty(t, Difference(of("toy-tally", "a"), of("toy-tally", "a"), 0))
	require.Equal(t, "toy-tally with different content", Difference(of("toy-tally", "a"), of("toy-tally", "b"), 0))
	require.Equal(t, "toy-tally in A, toy-other in B", Difference(of("toy-tally", "a"), of("toy-other", "a"), 0))
}
