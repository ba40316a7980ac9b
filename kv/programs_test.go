package kv_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/size"
)

// sharingGroup returns a group of a cluster that shares its programs, after it has executed
// some commands at feature level 0.1.
func sharingGroup(t *testing.T, id shard.GroupID, before ...string) *machine {
	t.Helper()
	m := newGroup(t, id)
	require.Equal(t, "+OK\r\n", m.take(configs(give(1, 0, shard.Count-1))[1], nil))
	for _, line := range before {
		require.NotContains(t, m.do(line), "ERR")
	}
	require.Zero(t, m.store.ProgramsVersion())
	m.store.RaiseLevel(release.Second)
	return m
}

// libraryOf returns the quoted source of a library whose function returns a number.
func libraryOf(name, function string, result int) string {
	return fmt.Sprintf(`"#!lua name=%s\nredis.register_function('%s',function() return %d end)"`, name, function, result)
}

// learn is merge, followed by a restart.
func (m *machine) learn(from *machine) (merges int) {
	m.t.Helper()
	merges = m.merge(from)
	kv.RequireInvariants(m.t, m.store)
	m.store = copyOf(m.t, m.store)
	return merges
}

// merge copies all changes of another group, and returns the number of merges.
func (m *machine) merge(from *machine) (merges int) {
	m.t.Helper()
	for c := (kv.ProgramChanges{More: true}); c.More; {
		c = from.store.ProgramsAfter(c.Last)
		command, err := m.store.MergeCommand(c.Encoded)
		require.NoError(m.t, err)
		if command != nil {
			require.Equal(m.t, "+OK\r\n", m.apply(command))
			merges++
		}
		command, _ = m.store.MergeCommand(c.Encoded)
		require.Nil(m.t, command, "nothing is missing after a merge")
	}
	return merges
}

func exchange(a, b *machine) {
	a.t.Helper()
	a.learn(b)
	b.learn(a)
}

func TestEachGroupAcceptsASpreadChangeOnce(t *testing.T) {
	one, two := sharingGroup(t, 1), sharingGroup(t, 2)
	load := "FUNCTION LOAD " + libraryOf("l", "f", 1)
	everywhere := func(line, want, again string) {
		t.Helper()
		for _, m := range []*machine{one, two} {
			m.expect(line, want)
			exchange(one, two)
		}
		one.expect(line, again)
		two.expect(line, again)
	}
	everywhere(load, "$1|l", "already exists")
	restore := fmt.Sprintf(`FUNCTION RESTORE "%s"`, hexEscaped(read(t, []byte(one.do("FUNCTION DUMP"))).Str))
	everywhere("FUNCTION DELETE l", "+OK", "Library not found")
	everywhere(restore, "+OK", "already exists")

	one.expect("FUNCTION LOAD REPLACE "+libraryOf("l", "f", 2), "$1|l")
	two.learn(one)
	two.expect(load, "already exists", "FCALL f 0", ":2")
}

func hexEscaped(b []byte) string {
	var s strings.Builder
	for _, c := range b {
		fmt.Fprintf(&s, `\x%02x`, c)
	}
	return s.String()
}

func TestAFlushRemovesOnlyEarlierPrograms(t *testing.T) {
	one, two := sharingGroup(t, 1), sharingGroup(t, 2)
	two.expect("FUNCTION LOAD "+libraryOf("a", "f", 1), "a", `SCRIPT LOAD "return 1"`, "$40", `EVAL "return 2" 0`, ":2")
	one.sleep(time.Second)
	one.expect("FUNCTION FLUSH", "OK", "SCRIPT FLUSH", "OK")
	two.sleep(2 * time.Second)
	two.expect("FUNCTION LOAD "+libraryOf("b", "g", 2), "b", `SCRIPT LOAD "return 3"`, "$40")
	exchange(one, two)
	for _, m := range []*machine{one, two} {
		m.expect("FCALL f 0", "not found", "FCALL g 0", ":2",
			"SCRIPT EXISTS "+sha("return 1")+" "+sha("return 2")+" "+sha("return 3"), ":0|:0|:1")
	}
}

func TestAChangeFollowsTheKnownOnesDespiteASlowClock(t *testing.T) {
	one, two := sharingGroup(t, 1), sharingGroup(t, 2)
	two.sleep(time.Hour)
	two.expect("FUNCTION LOAD "+libraryOf("l", "f", 1), "l")
	one.learn(two)
	one.expect("FUNCTION DELETE l", "OK")
	exchange(one, two)
	two.expect("FCALL f 0", "not found")
}

func TestOfTwoLibrariesWithOneFunctionTheOlderIsDormant(t *testing.T) {
	one, two := sharingGroup(t, 1), sharingGroup(t, 2)
	one.expect("FUNCTION LOAD "+libraryOf("a", "f", 1), "a")
	two.sleep(time.Second)
	two.expect("FUNCTION LOAD "+libraryOf("b", "F", 2), "b")
	exchange(one, two)
	one.expect("FCALL f 0", ":2", "FUNCTION DELETE b", "OK", "FCALL f 0", ":1")
	two.expect("FCALL f 0", ":2", "FUNCTION DELETE a", "OK")
	exchange(one, two)
	require.Zero(t, one.store.Programs().Libraries+two.store.Programs().Libraries)
}

func TestLibrariesAboveTheCommonLimitAreDormant(t *testing.T) {
	heavy := func(name string) string {
		return fmt.Sprintf(`FUNCTION LOAD "#!lua name=%s\nlocal s=(' '):rep(1e6)..1 for i=1,13 do local _=s+0 end redis.register_function('%[1]s',function() return 1 end)"`, name)
	}
	one, two := sharingGroup(t, 1), sharingGroup(t, 2)
	one.expect(heavy("a"), "$1|a", heavy("c"), "$1|c", heavy("d"), "$1|d", heavy("e"), "$1|e", heavy("f"), "too large")
	two.expect(heavy("b"), "$1|b")
	exchange(one, two)
	one.expect("FCALL a 0", "not found", "FUNCTION DELETE b", "OK", "FCALL a 0", ":1")
}

func TestTheUpgradeLosesNoLibrary(t *testing.T) {
	one := sharingGroup(t, 1, "FUNCTION LOAD "+libraryOf("a", "a", 1), "FUNCTION LOAD "+libraryOf("both", "f", 1),
		"FUNCTION LOAD "+libraryOf("x", "clash", 1), `SCRIPT LOAD "return 1"`)
	two := sharingGroup(t, 2, "FUNCTION FLUSH", "FUNCTION LOAD "+libraryOf("b", "b", 2), "FUNCTION LOAD "+libraryOf("both", "f", 2),
		"FUNCTION LOAD "+libraryOf("y", "clash", 2))
	exchange(one, two)
	one.expect("FCALL a 0", ":1", "FCALL b 0", ":2", "FCALL f 0", ":1", "FCALL clash 0", ":1")
	two.expect("FCALL a 0", ":1", "FCALL b 0", ":2", "FCALL f 0", ":2", "FCALL clash 0", ":2", "EVALSHA "+sha("return 1")+" 0", ":1")
	one.expect("FUNCTION LOAD REPLACE "+libraryOf("both", "f", 3), "both")
	two.learn(one)
	two.expect("FCALL f 0", ":3")
}

func TestAFlushBeforeTheJoinSparesTheCluster(t *testing.T) {
	one, fresh := sharingGroup(t, 1), newGroup(t, 2)
	one.expect("FUNCTION LOAD "+libraryOf("a", "f", 1), "a")
	fresh.sleep(time.Second)
	fresh.begin()
	fresh.store.RaiseLevel(release.Second)
	fresh.expect("FUNCTION FLUSH", "OK", "FUNCTION LOAD "+libraryOf("b", "g", 2), "b")
	fresh.take(configs(give(1, 0, shard.Count-1))[1], nil)
	exchange(one, fresh)
	one.expect("FCALL f 0", ":1", "FCALL g 0", ":2")
}

func TestAnEvictedScriptReturnsOnlyWithItsNextLoad(t *testing.T) {
	one, two := sharingGroup(t, 1), sharingGroup(t, 2)
	one.expect(`SCRIPT LOAD "return 1"`, "$40")
	two.learn(one)
	for i := 0; two.do("SCRIPT EXISTS "+sha("return 1")) == "*1\r\n:1\r\n"; i++ {
		two.expect(fmt.Sprintf(`SCRIPT LOAD "return %d --%s"`, i, strings.Repeat("x", 60_000)), "$40")
	}
	require.Zero(t, two.learn(one))
	one.sleep(time.Second)
	one.expect(`SCRIPT LOAD "return 1"`, "$40")
	learn := size.Pick((*machine).merge, (*machine).learn) // each restart compiles all scripts
	learn(two, one)
	two.expect("EVALSHA "+sha("return 1")+" 0", ":1")
	require.Greater(t, learn(one, two), 1, "large histories come in parts")
}

func TestTheLedgerRemembersALimitedNumberOfDeletions(t *testing.T) {
	one, two := sharingGroup(t, 1), sharingGroup(t, 2)
	var full int
	for i := range 1100 {
		name := fmt.Sprintf("l%04d", i)
		one.expect("FUNCTION LOAD "+libraryOf(name, "f", 1), name, "FUNCTION DELETE "+name, "OK")
		if i == 1023 {
			full = len(one.store.ProgramsAfter(0).Encoded)
			two.learn(one)
		}
	}
	require.Len(t, one.store.ProgramsAfter(0).Encoded, full)
	require.Zero(t, one.learn(two), "forgotten deletions do not circle")
}

func TestAnUndoneChangeDoesNotSpread(t *testing.T) {
	m := sharingGroup(t, 1)
	m.expect(`DISKV.EXEC "" 0 2 FUNCTION FLUSH 3 SCRIPT LOAD "" 3 EVAL "('x'):rep(1e12)" 0`, "not executed")
	require.Equal(t, kv.ProgramChanges{}, m.store.ProgramsAfter(0))
}

func TestFormatOfTheLedger(t *testing.T) {
	one, two := sharingGroup(t, 1, `SCRIPT LOAD "--"`), sharingGroup(t, 2)
	one.expect("FUNCTION FLUSH", "OK")
	date := fmt.Sprintf("%x", binary.LittleEndian.AppendUint64(nil, uint64(one.now/1e6)))
	script, flush := fmt.Sprintf("00 0100000000000000 0000000000000000 28000000 %x", sha("--")), "04"+date+"0100000000000000 00000000 00000000"
	command, err := two.store.MergeCommand(one.store.ProgramsAfter(0).Encoded)
	require.NoError(t, err)
	require.Equal(t, golden.Hex("81090000 5c000000"+script+"02000000 2d2d"+flush), command)
	described, err := kv.MigrationFormat.Describe(command)
	require.NoError(t, err)
	require.Equal(t, "programs", described.Name)
	require.Contains(t, newGroup(t, 3).apply(command), "unknown kind", "as in release 0.1")

	two.apply(command)
	all := records(t, two.store.Image())
	at := slices.IndexFunc(all, func(record []byte) bool { return record[0] == 17 })
	require.Equal(t, [][]byte{
		golden.Hex("11000000 00000000 0200000000000000" + date + "0000000000000000 0000000000000000"),
		golden.Hex("12000000 02000000 0100000000000000 01" + script + "00000000 0200000000000000 01" + flush),
	}, all[at:at+2])
	_, err = restore(slices.Delete(all, at-1, at))
	require.ErrorIs(t, err, kv.ErrRecord, "the script is missing")
}

func FuzzMergePrograms(f *testing.F) {
	source := args(f, loadLibrary)[2]
	f.Add(golden.Hex(fmt.Sprintf("02 0500000000000000 0200000000000000 01000000 6c 37000000 %x", source)))
	f.Add(golden.Hex(fmt.Sprintf("02 0500000000000000 0200000000000000 01000000 6d 37000000 %x", source)))
	f.Add(golden.Hex("01 ffffffffffffff3f 0200000000000000 00000000 00000000"))
	f.Fuzz(func(t *testing.T, changes []byte) {
		m := sharingGroup(t, 1, loadLibrary, `SCRIPT LOAD "--"`)
		before := m.store.ProgramsAfter(0)
		if command, _ := m.store.MergeCommand(changes); command != nil && m.apply(command) != "+OK\r\n" {
			require.Equal(t, before, m.store.ProgramsAfter(0))
		}
		m.expect(`SCRIPT LOAD " "`, "$40")
		kv.RequireInvariants(t, m.store)
	})
}
