package replication

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/work"
)

const pingBytes = int64(len("*1\r\n$4\r\nPING\r\n"))

// startFeed returns a feed that has sent its first PING.
func startFeed(t *testing.T) (*Feed, Facts) {
	t.Helper()
	space := keyspace.NewSpace()
	space.Budget = new(work.Budget)
	f := NewFeed(&space)
	at := Facts{Level: release.Current, Now: 5000, Settings: &command.Settings{FeedLife: 60}, Programs: program.NewSet()}
	require.Equal(t, pingBytes, renewAfter(&f, at, 0, false))
	return &f, at
}

// renewAfter renews a feed some ms later, and returns the bytes that this adds.
func renewAfter(f *Feed, at Facts, ms int64, frozen bool) int64 {
	at.Now += ms
	f.renew([]byte("seed"), frozen, at)
	return f.Commit(at.Programs, 1<<20)
}

func TestTheFeedHasOnePingInASecond(t *testing.T) {
	f, at := startFeed(t)
	require.Zero(t, renewAfter(f, at, 999, false))
	require.Equal(t, pingBytes, renewAfter(f, at, 1000, false))
}

func TestAFrozenFeedStandsStill(t *testing.T) {
	f, at := startFeed(t)
	require.Zero(t, renewAfter(f, at, 1000, true))
}

func TestAnUnusedFeedEnds(t *testing.T) {
	f, at := startFeed(t)
	at.Now += 60_000
	f.BeginSlot(at)
	require.True(t, f.On())
	at.Now++
	f.BeginSlot(at)
	require.False(t, f.On())
	require.Zero(t, f.Image())
}

func TestReplicasGetOnlyTheMessagesOfTheirDialect(t *testing.T) {
	f, at := startFeed(t)
	at.Settings.Dialect = int64(rdb.Redis62)
	f.BeginCommands(at)
	f.RecordMessage("SPUBLISH", true, []byte("c"), []byte("m"))
	require.Zero(t, f.Commit(at.Programs, 1<<20))
	f.RecordMessage("PUBLISH", false, []byte("c"), []byte("m"))
	require.Positive(t, f.Commit(at.Programs, 1<<20))
}

func TestAFollowerPassesOnNoMessagesOfItsOwn(t *testing.T) {
	f, at := startFeed(t)
	at.Settings.ReplicatePublish = 1
	var link Link
	require.True(t, f.WantsMessages(&link, at.Level, at.Settings))
	link.State.Follow("source:6379")
	require.False(t, f.WantsMessages(&link, at.Level, at.Settings))
}
