package kv_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/stream"
	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
)

// feedReader reads the feed of a store.
type feedReader struct {
	t      *testing.T
	store  *kv.Store
	cursor backlog.Cursor
}

// startFeed turns the feed on, and returns a reader at its end.
func (m *machine) startFeed() *feedReader {
	m.t.Helper()
	require.Equal(m.t, fmt.Sprintf(":%d\r\n", m.slot+1), m.do("DISKV.FEED seed"))
	return readFeed(m.t, m.store)
}

func readFeed(t *testing.T, s *kv.Store) *feedReader {
	t.Helper()
	cursor, ok := s.Feed().Seek(s.Feed().End())
	require.True(t, ok)
	return &feedReader{t, s, cursor}
}

// bytes returns the feed since the last call.
func (f *feedReader) bytes() (b []byte) {
	f.t.Helper()
	require.NotNil(f.t, f.store.Feed(), "the feed has ended")
	for end := f.store.Feed().End().Offset; f.cursor.Offset() < end; {
		b = append(b, f.cursor.Next(end)...)
	}
	return b
}

// text returns the commands since the last call, with semicolons between them.
func (f *feedReader) text() string {
	f.t.Helper()
	var lines []string
	for _, command := range commandsIn(f.t, f.bytes()) {
		lines = append(lines, string(bytes.Join(command, []byte(" "))))
	}
	return strings.Join(lines, "; ")
}

func commandsIn(t *testing.T, feed []byte) (commands [][][]byte) {
	t.Helper()
	for r := resp.NewReplyReader(bytes.NewReader(feed), resp.ReplyOptions{}); ; {
		v, err := r.ReadReply()
		if errors.Is(err, io.EOF) {
			return commands
		}
		require.NoError(t, err)
		var words [][]byte
		for _, e := range v.Elems {
			words = append(words, e.Str)
		}
		commands = append(commands, words)
	}
}

// feedReplica executes a feed like a replica of Redis. Its clock stands before all dates, so it
// expires nothing by itself.
type feedReplica struct {
	t     *testing.T
	store *kv.Store
	db    uint8
}

func newFeedReplica(t *testing.T) *feedReplica {
	t.Helper()
	return &feedReplica{t: t, store: newMachine(t).atSecondLevel().store}
}

// commonCommands are the commands of the feed. Redis 7.0 has all but the last two.
var commonCommands = strings.Fields(`APPEND BITFIELD COPY DEL EXEC FLUSHALL FLUSHDB FUNCTION HDEL HSET LINSERT LMOVE LMPOP LPOP
	LPUSH LPUSHX LREM LSET LTRIM MOVE MULTI PERSIST PEXPIREAT PFADD PING PUBLISH RENAME RENAMENX RESTORE RPOP RPOPLPUSH RPUSH
	RPUSHX SADD SELECT SET SETBIT SETRANGE SPUBLISH SREM SWAPDB UNLINK XACK XADD XCLAIM XDEL XGROUP XSETID XTRIM ZADD ZREM
	HPERSIST HPEXPIREAT`)

func (r *feedReplica) execute(feed []byte) {
	r.t.Helper()
	for _, command := range commandsIn(r.t, feed) {
		name := string(command[0])
		require.Contains(r.t, commonCommands, name, "a Redis replica may lack this command: correct the Echo that has sent it (see command.Echo)")
		r.store.SetWallOffset(0)
		switch name {
		case "MULTI", "EXEC", "PING":
			continue
		case "SELECT":
			n, _ := resp.ParseInt(command[1])
			r.db = uint8(n)
			continue
		case "XCLAIM": // it takes no date after the present one
			r.store.SetWallOffset(2 * epoch)
		}
		r.store.Begin(r.store.Slot()+1, int64(time.Second))
		reply := r.store.Apply(nil, (&kv.Command{DB: r.db, Args: command}).Append(nil))
		require.NotEqual(r.t, byte('-'), reply[0], "%.60q: %s", command, reply)
	}
	r.store.SetWallOffset(0)
	require.Zero(r.t, r.db, "each unit ends in database 0")
}

// liveData describes the keys and libraries that exist at a date in ms. It omits the dates of
// consumers, which no replica gets.
func liveData(t *testing.T, s *kv.Store, wallOffset, date int64) map[string]string {
	t.Helper()
	image := s.Image()
	data := map[string]string{"libraries": fmt.Sprint(image.Libraries())}
	var reader kv.ImageReader
	var db uint8
	require.NoError(t, image.Records(func(b []byte) error {
		record, err := reader.Read(b)
		if record.Kind == "database" {
			db = record.DB
		}
		for _, it := range record.Items {
			if expiry := it.ExpiryDate(wallOffset); expiry == 0 || expiry > date {
				if value := liveValue(&it, s.Level(), wallOffset, date); value != "[]" {
					data[fmt.Sprintf("%d %q", db, it.Key)] = fmt.Sprint(it.Type, " ", expiry, " ", value)
				}
			}
		}
		return err
	}))
	return data
}

func liveValue(it *kv.ImageItem, level release.Level, wallOffset, date int64) string {
	switch it.Type {
	case kv.TypeString:
		return "=" + string(it.Value)
	case kv.TypeStream:
		content := it.Collection.Stream()
		// No command can give a replica a released entry that is deleted, so the stream acknowledges it.
		isDead := func(p stream.Pending) bool {
			return level >= release.ReplicaDialects && p.Released() && !slices.ContainsFunc(content.Entries, func(e stream.Entry) bool { return e.ID == p.ID })
		}
		for n, g := range content.Groups {
			content.Groups[n].Pending = slices.DeleteFunc(g.Pending, isDead)
			for i := range g.Consumers {
				g.Consumers[i].Seen, g.Consumers[i].Active = 0, 0
			}
		}
		return fmt.Sprint(*content)
	}
	dates := map[string]int64{}
	for name, expiry := range it.Collection.ExpiryDates(wallOffset) {
		dates[string(name)] = expiry
	}
	var elements []string
	for words := range it.Collection.Elements() {
		if expiry := dates[string(words[0])]; expiry == 0 || expiry > date {
			elements = append(elements, fmt.Sprintf("%s@%d", bytes.Join(words, []byte("=")), expiry))
		}
	}
	if it.Type != kv.TypeList {
		slices.Sort(elements)
	}
	return fmt.Sprint(elements)
}
