package damage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
	"diskv/server"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

const (
	members   = 3
	documents = 150
	textBytes = 32 << 10
	maxMemory = 1 << 20
	leastFree = 256 << 10
	// writePause scales the throughput down to the size of the disks, which the members measure once a second.
	writePause = 20 * time.Millisecond
	// patience is the time in which the group must get over each step.
	patience = 3 * time.Minute
)

// documentedDisk is the formula of docs/sizing.md, with --min-free-bytes, which the disks there dwarf.
func documentedDisk() int64 {
	return documents*textBytes*3/2 + 3*sizing.Room(maxMemory, release.Current) + leastFree
}

// group has hashes with a text, a vector and a version.
type group struct {
	*inproc.Group
	t        *testing.T
	sized    []*inproc.Disk
	disks    []*sectors // on top of these
	indexed  bool
	versions [documents]int // acknowledged
}

func keyOf(n int) string { return fmt.Sprint("doc:", n) }

// markOf is the beginning of a document's text.
func markOf(n int) string { return fmt.Sprintf("<text of %d>", n) }

func textOf(n int) string { return markOf(n) + strings.Repeat(".", textBytes-len(markOf(n))) }

func vectorOf(n int) string {
	return string(binary.LittleEndian.AppendUint32(make([]byte, 4), math.Float32bits(float32(n))))
}

// startGroup returns a group whose documents are in value files, and in no cache.
func startGroup(t *testing.T, indexed bool) *group {
	t.Helper()
	g := &group{t: t, indexed: indexed}
	sized, onSizedDisk := inproc.Disks(members)
	g.sized = sized
	g.Group = inproc.Start(t, members, inproc.Spilling, onSizedDisk, func(o *server.Options) {
		sized[o.Index].Size.Store(documentedDisk())
		g.disks = append(g.disks, &sectors{FS: o.FS})
		o.FS = g.disks[o.Index]
		o.MaxMemoryBytes = maxMemory
		o.MinFreeBytes = leastFree
		o.SegmentBytes = 64 << 10
		o.Replica.SnapshotMinBytes = 128 << 10
	})
	g.write("CONFIG", "SET", "values-on-disk", "yes")
	if indexed {
		g.write(strings.Fields("FT.CREATE docs PREFIX 1 doc: SCHEMA version NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")...)
	}
	for n := range documents {
		g.write("HSET", keyOf(n), "text", textOf(n), "v", vectorOf(n), "version", "0")
	}
	for i := range members {
		g.Save(i)
	}
	g.stopAll()
	g.runAll()
	g.AwaitReady()
	free, err := sized[0].FreeBytes("")
	require.NoError(t, err)
	require.Less(t, free, int64(documents*textBytes), "a second copy does not fit")
	return g
}

func (g *group) stopAll() {
	for i := range members {
		g.Stop(i)
	}
}

func (g *group) runAll() {
	for i := range members {
		g.Run(i)
	}
}

// try uses only the address of a member, because that may have opened its directory again.
func (g *group) try(member int, use func(c *process.Conn) error) error {
	c, err := process.Dial(g.Addrs[member])
	if err != nil {
		return err
	}
	defer c.Close()
	return use(c)
}

// eventually repeats an attempt until it succeeds.
func (g *group) eventually(what string, attempt func(number int) error) {
	g.t.Helper()
	end := time.Now().Add(patience)
	for number := 0; ; number++ {
		err := attempt(number)
		if err == nil {
			return
		}
		require.True(g.t, time.Now().Before(end), "%s: %v", what, err)
		time.Sleep(500 * time.Millisecond)
	}
}

// write repeats a command at one member after the other, until it is acknowledged.
func (g *group) write(args ...string) {
	g.t.Helper()
	g.eventually(fmt.Sprintf("%.20q", args), func(number int) error {
		return g.try(number%members, func(c *process.Conn) error {
			_, err := c.Do(args...)
			return err
		})
	})
	time.Sleep(writePause)
}

// Save is that of the group, with the patience of write: these disks can be low for a moment.
func (g *group) Save(member int) {
	g.t.Helper()
	for _, command := range [][]string{{"INCR", "saves"}, {"SAVE"}} {
		g.eventually(command[0], func(int) error {
			return g.try(member, func(c *process.Conn) error {
				_, err := c.Do(command...)
				return err
			})
		})
		time.Sleep(100 * time.Millisecond)
	}
}

// edit changes documents in a way that needs their old values.
func (g *group) edit(numbers ...int) {
	g.t.Helper()
	for _, n := range numbers {
		g.versions[n]++
		g.write("HSET", keyOf(n), "version", strconv.Itoa(g.versions[n]))
	}
}

// requireRecovery waits until each member votes, has sound files, and serves all acknowledged writes.
func (g *group) requireRecovery() {
	g.t.Helper()
	for _, check := range []func(*process.Conn) error{scrub, checkVoter, g.checkDocuments, g.checkIndex} {
		for i := range members {
			g.eventually(fmt.Sprint("member ", i), func(int) error { return g.try(i, check) })
		}
	}
}

// scrub waits for a scrub, which includes the repair of its findings.
func scrub(c *process.Conn) error {
	number, err := c.Do("DISKV.SCRUB")
	if err != nil {
		return err
	}
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		info, err := infoOf(c)
		if err != nil {
			return err
		}
		if scrubs, _ := strconv.ParseInt(info["scrubs"], 10, 64); scrubs >= number.Int {
			return expect(info, "scrub_error:", "files_damaged:0")
		}
	}
	return errors.New("the scrub does not end")
}

// expect compares some fields of INFO. A field without a value must be absent.
func expect(info map[string]string, fields ...string) error {
	for _, field := range fields {
		if name, want, _ := strings.Cut(field, ":"); info[name] != want {
			return fmt.Errorf("INFO has %s:%s", name, info[name])
		}
	}
	return nil
}

func infoOf(c *process.Conn) (map[string]string, error) {
	v, err := c.Do("INFO", "everything")
	fields := map[string]string{}
	for line := range strings.Lines(string(v.Str)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	return fields, err
}

func checkVoter(c *process.Conn) error {
	info, err := infoOf(c)
	if err != nil {
		return err
	}
	return expect(info, "phase:member", "ready:1", "values_damaged_files:0", "values_lost_keys:", "values_damage:")
}

func (g *group) checkDocuments(c *process.Conn) error {
	for n, version := range g.versions {
		v, err := c.Do("HMGET", keyOf(n), "text", "version")
		if err != nil {
			return err
		}
		require.Equal(g.t, textOf(n), string(v.Elems[0].Str), keyOf(n))
		require.Equal(g.t, strconv.Itoa(version), string(v.Elems[1].Str), keyOf(n))
	}
	return nil
}

func (g *group) checkIndex(c *process.Conn) error {
	if !g.indexed {
		return nil
	}
	for n, version := range g.versions {
		query := fmt.Sprintf("@version:[%d %[1]d]=>[KNN 1 @v $v]", version)
		v, err := c.Do("FT.SEARCH", "docs", query, "NOCONTENT", "PARAMS", "2", "v", vectorOf(n), "DIALECT", "2")
		if err != nil {
			return err
		}
		require.Equal(g.t, []string{keyOf(n)}, texts(v.Elems[1:]))
	}
	return nil
}

func texts(values []resp.Value) (all []string) {
	for _, v := range values {
		all = append(all, string(v.Str))
	}
	return all
}

func (g *group) epoch(member int) (epoch string) {
	g.t.Helper()
	require.NoError(g.t, g.try(member, func(c *process.Conn) error {
		info, err := infoOf(c)
		epoch = info["epoch"]
		return err
	}))
	return epoch
}
