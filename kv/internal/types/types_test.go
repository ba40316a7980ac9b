package types_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/datadir/inspect"
	"diskv/internal/data/datatype"
	"diskv/internal/redis/acl"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/types"
	"diskv/shard"
	"diskv/snapshot"
	"diskv/tests/support/kvtest"
)

func TestEachRowHasItsTypeAndNoOtherNumberHasOne(t *testing.T) {
	for n, row := range &datatype.Rows {
		number := keyspace.Type(n)
		if row == (datatype.Row{}) {
			require.Panics(t, func() { types.Of(number) }, n)
			continue
		}
		require.EqualValues(t, n, datatype.Named(row.Name, row.Level))
		require.NotZero(t, command.EventsOf(number), row.Name)
		require.Equal(t, number, keyspace.NewItem(number, nil, nil, 0).Kind())
	}
}

// The compiler accepts each of these slips in the entry of a command.
func TestCommandsAgreeWithTheRowOfTheirType(t *testing.T) {
	for n, row := range &datatype.Rows {
		if row.Name == "" {
			continue
		}
		for _, s := range types.Of(keyspace.Type(n)).Commands() {
			require.GreaterOrEqual(t, s.Level(), row.Level, "%s is older than its type", s.Name)
			served, _ := kv.Lookup([]byte(s.Name))
			require.NotNil(t, served, "%s must be in lower case", s.Name)
			require.Equal(t, s.Summary, served.Summary, "another command has the name %s", s.Name)
			if !slices.Contains([]string{"bitmap", "hyperloglog", "geo"}, s.Group) {
				require.Equal(t, row.Group, s.Group, "a rule on %s would miss %s", row.Category, s.Name)
			}
			if s.Flags&(command.Blocking|command.Feeds) != 0 {
				require.EqualValues(t, n, command.ElementType(s), s.Name)
				require.Contains(t, []int{datatype.List, datatype.ZSet, datatype.Stream}, n, "kv/blocking.go cannot serve %s", s.Name)
			}
		}
	}
}

// examples has a command for each type that creates the key k.
var examples = map[string]string{
	"string": "SET k v", "hash": "HSET k f v", "list": "RPUSH k e", "set": "SADD k m", "zset": "ZADD k 1 m",
	"stream": "XADD k 1 f v", "toy-tally": "TOY.ADD k a", "ReJSON-RL": "JSON.SET k $ [1]", "MBbloom--": "BF.ADD k a",
}

// A payload finds its type by name. If Dump and the row differ in that, no export of the type can be read again.
func TestEachTypeRestoresWhatItDumps(t *testing.T) {
	for _, row := range &datatype.Rows {
		if row.Name == "" {
			continue
		}
		require.Contains(t, examples, row.Name)
		from, to := current(kvtest.New(t)), current(kvtest.New(t))
		from.Do(examples[row.Name])
		require.Equal(t, "+OK\r\n", to.RestoreKey("k", from.Dump("k")), row.Name)
		to.Expect("TYPE k", "+"+row.Name)
		require.NoError(t, to.Store.CheckCollections())
		require.Equal(t, from.Store.Image().DataDigest(), to.Store.Image().DataDigest(), row.Name)
	}
}

func current(m *kvtest.Machine) *kvtest.Machine {
	m.Store.RaiseLevel(release.Current)
	return m
}

// largeToy is a number of long names that fill several leaves of a tree, and several parts of an image.
const largeToy = 200

// addToys adds a small toy that expires, and a large one.
func addToys(m *kvtest.Machine) *kvtest.Machine {
	m.Expect("TOY.ADD small b", ":1", "TOY.ADD small a BY -7", ":-7", "TOY.ADD small b", ":2", "EXPIRE small 100", ":1")
	for i := range largeToy {
		m.Do(fmt.Sprintf("TOY.ADD large %0500d", i))
	}
	return m
}

// requireToys checks the keys of addToys, and that commands go on with them.
func requireToys(m *kvtest.Machine) {
	m.T.Helper()
	require.NoError(m.T, m.Store.CheckCollections())
	m.Expect("DBSIZE", ":2", "TYPE small", "+toy-tally", "TTL small", ":100", "TTL large", ":-1",
		"TOY.ADD small a", ":-6", "TOY.ADD small b", ":3", fmt.Sprintf("TOY.ADD large %0500d", largeToy-1), ":2")
	require.Greater(m.T, len(m.Dump("large")), 500*largeToy)
}

// run executes encoded commands as a replica does, which need not know transactions.
func run(m *kvtest.Machine, commands []byte) *kvtest.Machine {
	m.T.Helper()
	for r := resp.NewCommandReader(bytes.NewReader(commands), resp.Options{}); ; {
		args, err := r.ReadCommand()
		if errors.Is(err, io.EOF) {
			return m
		}
		require.NoError(m.T, err)
		if name := string(args[0]); name != "MULTI" && name != "EXEC" {
			require.NotRegexp(m.T, "^-", m.DoArgs(args), name)
		}
	}
}

func TestToyIsAValueLikeAnyOther(t *testing.T) {
	m := addToys(current(kvtest.New(t)))
	m.Expect("SET s v", "+OK", "TOY.ADD s a", "-WRONGTYPE", "GET small", "-WRONGTYPE", "SORT small", "-WRONGTYPE", "TOY.ADD small a BY", "-ERR syntax",
		"SCAN 0 TYPE toy-tally MATCH s*", "*1|$5|small", "OBJECT ENCODING small", "raw", "COPY large s REPLACE", ":1", "RENAME s large", "+OK")
	requireToys(m)
	s, _ := kv.Lookup([]byte("TOY.ADD"))
	require.Contains(t, s.Categories(), "@toy")
	require.Contains(t, acl.Categories(), "toy")
	require.Contains(t, string(s.AppendDocs(nil)), "BY")
}

func TestToySurvivesDumpAndRestore(t *testing.T) {
	from, to := addToys(current(kvtest.New(t))), current(kvtest.New(t))
	for _, key := range []string{"small", "large"} {
		require.Equal(t, "+OK\r\n", to.RestoreKey(key, from.Dump(key)))
	}
	to.Do("EXPIRE small 100")
	require.Equal(t, from.Store.Image().DataDigest(), to.Store.Image().DataDigest())
	requireToys(to)

	require.Equal(t, "-ERR Bad data format: diskv has no module type toy-tally\r\n", kvtest.New(t).Raised().RestoreKey("k", from.Dump("small")))
	name, count := rdb.ModuleItem{Tag: rdb.ModuleText, Text: []byte("a")}, rdb.ModuleItem{Tag: rdb.ModuleSigned}
	for _, items := range [][]rdb.ModuleItem{nil, {name}, {name, count, name, count}} {
		impossible := rdb.Value{Kind: rdb.KindModule, Module: &rdb.Module{Name: "toy-tally", Items: items}}
		require.Equal(t, "-ERR Bad data format\r\n", to.RestoreKey("k", impossible.Encode()))
	}
}

func TestToyReachesAReplicaThroughTheFeed(t *testing.T) {
	m := current(kvtest.New(t))
	m.Do("DISKV.FEED seed")
	cursor, _ := m.Store.Feed().Seek(m.Store.Feed().End())
	m.Expect("SADD k other", ":1", "TOY.ADD toy a", ":1", "EXPIRE toy 100", ":1", "TOY.ADD toy a", ":2", "COPY toy k REPLACE", ":1", "TOY.ADD k b", ":1")
	var feed []byte
	for end := m.Store.Feed().End().Offset; cursor.Offset() < end; {
		feed = append(feed, cursor.Next(end)...)
	}
	replica := run(current(kvtest.New(t)), feed)
	require.Equal(t, m.Store.Image().DataDigest(), replica.Store.Image().DataDigest())
	replica.Expect("TTL toy", ":100", "TOY.ADD k a", ":3")
}

func TestToyPublishesEventsOfItsClass(t *testing.T) {
	m := current(kvtest.New(t))
	do := m.Listen()
	m.Do("DISKV.SETTINGS notify-keyspace-events Eg$lshzt")
	require.Empty(t, do("TOY.ADD k a"))
	m.Do("DISKV.SETTINGS notify-keyspace-events Ed")
	require.Equal(t, "toy.add k", do("TOY.ADD k a"))
}

func TestToySurvivesASnapshot(t *testing.T) {
	m := addToys(current(kvtest.New(t)))
	restored := kvtest.CopyOf(t, m.Store)
	require.Equal(t, m.Store.Digest(), restored.Digest())
	m.Store = restored
	requireToys(m)
}

func TestToyMigratesToAGroupWithItsLevel(t *testing.T) {
	c := kvtest.Configs(kvtest.Give(1, 0, shard.Count-1), kvtest.Give(2, 0, shard.Count-1))
	from, to := current(kvtest.NewGroup(t, 1)), kvtest.NewGroup(t, 2).Raised()
	from.Take(c[1], c[0])
	addToys(from).Take(c[2], nil)
	to.Take(c[2], c[1])
	from.Freeze(2, 2, 0)
	outgoing, _ := from.Store.Shards().Outgoing(2, 2, 0)
	chunk, err := outgoing.Chunk(nil, 1<<20)
	require.NoError(t, err)
	require.Contains(t, to.Apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)), "the type needs feature level")

	current(to).Pull(from, 4000)
	requireToys(to)
}

// importer is an [ingest.Receiver].
type importer struct {
	commands []byte
	notes    []string
}

func (i *importer) Command(_ int, args [][]byte) error {
	i.commands = resp.AppendCommand(i.commands, args...)
	return nil
}

func (*importer) Aux(_, _ []byte) error { return nil }

func (i *importer) Note(n ingest.Note) error {
	i.notes = append(i.notes, n.Text)
	return nil
}

func TestToyIsImportedFromAFileOfRedis(t *testing.T) {
	file, err := addToys(current(kvtest.New(t))).Store.Image().RDB(kv.RDBOptions{})
	require.NoError(t, err)
	var saved bytes.Buffer
	_, err = file.WriteTo(&saved)
	require.NoError(t, err)
	read := func(o ingest.Options) (i importer) {
		require.NoError(t, ingest.Read(bufio.NewReader(bytes.NewReader(saved.Bytes())), o, &i))
		return i
	}
	requireToys(run(current(kvtest.New(t)), read(ingest.Options{}).commands))

	refused := read(ingest.Options{Lacks: func(l release.Level) bool { return l == release.Current }})
	require.Empty(t, refused.commands)
	require.Contains(t, refused.notes, "the target has no module type toy-tally until diskvctl upgrade finish")
}

func TestDiskvlogShowsAndRebuildsToys(t *testing.T) {
	m, dir := addToys(current(kvtest.New(t))), t.TempDir()
	cluster, state := datadir.NewGenesis(1, 1000)
	header := snapshot.Header{Cluster: cluster, Group: 1, Slot: 1000, LogTime: m.Store.LogTime(), State: state}
	m.Store.Begin(1000, m.Now)
	info, err := snapshot.Create(vfs.OS, dir, header, m.Store.Image().Records)
	require.NoError(t, err)

	var shown []string
	require.NoError(t, inspect.Dump(info.Path, inspect.Filter{Key: []byte("small"), ValueBytes: -1}, nil, func(r *inspect.Record) error {
		if r.Item != nil {
			shown = append(shown, fmt.Sprintf("%s %s", r.Item.Type, r.Item.Element))
		}
		return nil
	}))
	require.Equal(t, []string{"toy-tally [a -7]", "toy-tally [b 2]"}, shown)

	require.NoError(t, datadir.InstallGenesis(info.Path, filepath.Join(dir, "data"), 0))
	d, err := inspect.Open(filepath.Join(dir, "data"))
	require.NoError(t, err)
	replayed, err := d.Replay(inspect.Target{}, nil)
	require.NoError(t, err)
	var commands bytes.Buffer
	_, err = replayed.WriteCommands(&commands, inspect.Selection{})
	require.NoError(t, err)
	requireToys(run(current(kvtest.New(t)), commands.Bytes()))
}
