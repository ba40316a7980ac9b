package server_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/replica"
	"diskv/server"
	"diskv/snapshot"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// stopped returns a group that has written keys on every member and is stopped.
func stopped(t *testing.T, size int, changes ...func(*server.Options)) *group {
	t.Helper()
	g := startGroup(t, size, append(slices.Clone(changes), func(o *server.Options) {
		if o.Replica.SnapshotMinBytes == 0 {
			o.Replica.IdleTime = time.Hour // the keys stay in the log
		}
	})...)
	for i := range 30 {
		g.untilAnswered("OK", fmt.Sprintf("SET k%d %s", i, strings.Repeat("v", 100)))
	}
	g.AwaitEven()
	require.Eventually(t, inproc.BackOff(func() bool {
		_, err := os.Stat(filepath.Join(g.opts[0].Dir, "PEERS"))
		return size == 1 || err == nil
	}), patience, time.Millisecond)
	if least := g.opts[0].Replica.SnapshotMinBytes; 0 < least && least < 1<<20 {
		for _, n := range g.nodes {
			require.Eventually(t, inproc.BackOff(func() bool {
				s, err := n.Status()
				return err == nil && s.Snapshot.Slot > 0
			}), patience, time.Millisecond, "it has a snapshot")
		}
	}
	for i := range size {
		require.NoError(t, g.halt(i))
	}
	return g
}

// untilAnswered repeats a command at the leader until it gets the reply want. The
// command must be safe to repeat, because the leader may change on a busy machine.
func (g *group) untilAnswered(want, command string) {
	g.t.Helper()
	require.Eventually(g.t, func() bool { return g.dial(g.leader()).do(command) == want }, patience, 5*time.Millisecond, command)
}

// A member that was started with the wrong release does not treat its disk as lost.
func TestSnapshotOfAnotherReleaseIsNoDamage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := stopped(t, 3, func(o *server.Options) { o.Replica.SnapshotMinBytes = 1 << 10 })
		dir := filepath.Join(g.opts[0].Dir, "snapshot")
		info, ok, err := snapshot.Newest(vfs.OS, dir)
		require.NoError(t, err)
		require.True(t, ok)
		var records [][]byte
		rd, err := snapshot.Open(vfs.OS, info.Path)
		require.NoError(t, err)
		for {
			b, err := rd.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			require.NoError(t, err)
			records = append(records, bytes.Clone(b))
		}
		require.NoError(t, rd.Close())
		records[0][4] ^= 0x40 // changes the format version
		_, err = snapshot.Create(vfs.OS, dir, info.Header, func(add func([]byte) error) error {
			for _, r := range records {
				if err := add(r); err != nil {
					return err
				}
			}
			return nil
		})
		require.NoError(t, err)
		require.ErrorContains(t, g.tryStart(0), "the image has another format: another release wrote it; it is sound and was not changed: start ")
		aside, err := filepath.Glob(filepath.Join(g.opts[0].Dir, "quarantine", "*"))
		require.NoError(t, err)
		require.Empty(t, aside, "nothing is put aside")
	})
}

// identity changes the bytes of a node's IDENTITY and updates the checksum.
func (g *group) identity(i int, change func(b []byte)) {
	g.t.Helper()
	name := filepath.Join(g.opts[i].Dir, "IDENTITY")
	b, err := os.ReadFile(name)
	require.NoError(g.t, err)
	change(b)
	sum := len(b) - 4
	binary.LittleEndian.PutUint32(b[sum:], crc32.Checksum(b[:sum], crc32.MakeTable(crc32.Castagnoli)))
	require.NoError(g.t, os.WriteFile(name, b, 0o600))
}

// segmentFile returns the first segment of the log that holds records.
func segmentFile(t *testing.T, dir string) string {
	t.Helper()
	var found string
	require.NoError(t, filepath.WalkDir(filepath.Join(dir, "wal"), func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() || e.Name() == "MANIFEST" {
			return err
		}
		fi, err := e.Info()
		if found == "" && fi.Size() > 200 {
			found = path
		}
		return err
	}))
	require.NotEmpty(t, found)
	return found
}

func TestDirectoryOfAnotherMemberIsRefused(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		size   int
		change func(t *testing.T, g *group) // changes the options or the directory of member 0
		want   []string                     // parts of the error message
	}{
		{"another member's", 3, func(_ *testing.T, g *group) { g.opts[0].Dir = g.opts[1].Dir },
			[]string{"belongs to member 1, not to member 0", "give the right --dir or --index"}},
		{"another group's", 1, func(_ *testing.T, g *group) { g.opts[0].Group = 7 },
			[]string{"belongs to group 1, not to group 7", "--group"}},
		{"another size", 3, func(_ *testing.T, g *group) { g.opts[0].Peers = append(g.opts[0].Peers, "unix:/x", "unix:/y") },
			[]string{"belongs to a group of 3 members, --peers names 5"}},
		{"a group's, started without --peers", 3, func(_ *testing.T, g *group) { g.opts[0].Peers = nil },
			[]string{"belongs to a group of 3 members, and one without --peers is a single node: give the --peers that it was made with"}},
		{"a newer format", 1, func(_ *testing.T, g *group) { g.identity(0, func(b []byte) { b[8] = 4 }) },
			[]string{"IDENTITY of version 4", "it is sound and was not changed: start "}},
		{"a damaged IDENTITY", 1, func(t *testing.T, g *group) {
			t.Helper()
			name := filepath.Join(g.opts[0].Dir, "IDENTITY")
			b, err := os.ReadFile(name)
			require.NoError(t, err)
			b[40] ^= 1
			require.NoError(t, os.WriteFile(name, b, 0o600))
		}, []string{"IDENTITY is damaged: its checksum is wrong", "put the file back as it was"}},
		{"a short IDENTITY", 1, func(t *testing.T, g *group) {
			t.Helper()
			require.NoError(t, os.Truncate(filepath.Join(g.opts[0].Dir, "IDENTITY"), 30))
		}, []string{"IDENTITY is damaged: its checksum is wrong"}},
		{"IDENTITY is gone", 1, func(t *testing.T, g *group) {
			t.Helper()
			require.NoError(t, os.Remove(filepath.Join(g.opts[0].Dir, "IDENTITY")))
		}, []string{"has lost its IDENTITY: put that file back, or a backup"}},
		{"the log is gone", 1, func(t *testing.T, g *group) {
			t.Helper()
			require.NoError(t, os.RemoveAll(filepath.Join(g.opts[0].Dir, "wal")))
		}, []string{"has lost its log: put the directory ", "/wal back"}},
		{"the log is another's", 3, func(t *testing.T, g *group) {
			t.Helper()
			require.NoError(t, os.RemoveAll(filepath.Join(g.opts[0].Dir, "wal")))
			require.NoError(t, os.Rename(filepath.Join(g.opts[1].Dir, "wal"), filepath.Join(g.opts[0].Dir, "wal")))
		}, []string{"the log is another replica's"}},
		{"the log is damaged", 1, func(t *testing.T, g *group) {
			t.Helper()
			name := segmentFile(t, g.opts[0].Dir)
			b, err := os.ReadFile(name)
			require.NoError(t, err)
			b[len(b)/2] ^= 1
			require.NoError(t, os.WriteFile(name, b, 0o600))
		}, []string{"log damaged: ", "/wal/", "offset ", "nothing was changed"}},
		{"a file in the directory's place", 1, func(t *testing.T, g *group) {
			t.Helper()
			g.opts[0].Dir += "-file"
			require.NoError(t, os.WriteFile(g.opts[0].Dir, nil, 0o600))
		}, []string{"data directory ", "not a directory"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := stopped(t, tt.size)
				tt.change(t, g)
				err := g.tryStart(0)
				require.Error(t, err)
				for _, want := range tt.want {
					require.ErrorContains(t, err, want)
				}
				require.ErrorContains(t, err, g.opts[0].Dir[:len(g.opts[0].Dir)-1])
			})
		})
	}
}

func TestMissingSnapshotIsDetected(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := startGroup(t, size, func(o *server.Options) { o.Replica.SnapshotMinBytes = 1024 })
				c := g.dialLeader()
				require.Equal(t, "OK", c.do("SET k "+strings.Repeat("v", 4000)))
				n := g.nodes[0]
				// The log must end at the snapshot's slot. Without the snapshot, such a log
				// looks complete and empty.
				require.Eventually(t, inproc.BackOff(func() bool {
					s, err := n.Status()
					_, first := os.Stat(filepath.Join(g.opts[0].Dir, "wal", fmt.Sprintf("%020d", 1)))
					return err == nil && s.Snapshot.Slot > 0 && s.Snapshot.Slot == s.Last && errors.Is(first, fs.ErrNotExist)
				}), patience, time.Millisecond)
				require.NoError(t, g.halt(0))
				require.NoError(t, os.RemoveAll(filepath.Join(g.opts[0].Dir, "snapshot")))
				if size == 1 {
					err := g.tryStart(0)
					require.ErrorContains(t, err, "a snapshot is missing")
					require.ErrorContains(t, err, "restore the matching files")
					return
				}
				g.start(0)
				g.awaitRecovered(0)
				require.Contains(t, g.logs[0].String(), "a snapshot is missing")
			})
		})
	}
}

// awaitRecovered waits until a member that lost its disk votes again.
func (g *group) awaitRecovered(i int) {
	g.t.Helper()
	require.Eventually(g.t, inproc.BackOff(func() bool {
		s, err := g.nodes[i].Status()
		return err == nil && s.Ready && s.Identity.Phase == replica.PhaseMember && s.Identity.Incarnation.Epoch == 1
	}), patience, 5*time.Millisecond)
}

// A member quarantines its damaged files with a note of the reason, and recovers
// everything from the others.
func TestDamagedFilesOfAMemberAreALostDisk(t *testing.T) {
	t.Parallel()
	flip := func(t *testing.T, name string) {
		t.Helper()
		b, err := os.ReadFile(name)
		require.NoError(t, err)
		b[len(b)/2] ^= 1
		require.NoError(t, os.WriteFile(name, b, 0o600))
	}
	tests := []struct {
		name   string
		change func(t *testing.T, dir string)
		why    string
		kept   string // file in quarantine
	}{
		{"empty directory", func(t *testing.T, dir string) {
			t.Helper()
			require.NoError(t, os.RemoveAll(dir))
		}, "it gets everything back from the others", ""},
		{"no IDENTITY", func(t *testing.T, dir string) {
			t.Helper()
			require.NoError(t, os.Remove(filepath.Join(dir, "IDENTITY")))
		}, "IDENTITY is missing", "wal/MANIFEST"},
		{"damaged IDENTITY", func(t *testing.T, dir string) {
			t.Helper()
			flip(t, filepath.Join(dir, "IDENTITY"))
		}, "IDENTITY is damaged", "IDENTITY"},
		{"damaged log", func(t *testing.T, dir string) {
			t.Helper()
			flip(t, segmentFile(t, dir))
		}, "log damaged: ", "wal/MANIFEST"},
		{"lost log", func(t *testing.T, dir string) {
			t.Helper()
			require.NoError(t, os.RemoveAll(filepath.Join(dir, "wal")))
		}, "has lost its log", ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := startGroup(t, 3)
				require.Equal(t, "OK", g.dialLeader().do("SET k v"))
				g.AwaitEven()
				require.NoError(t, g.halt(0))
				tt.change(t, g.opts[0].Dir)
				g.opts[0].Bootstrap = false
				g.start(0)
				g.awaitRecovered(0)
				require.Contains(t, g.logs[0].String(), "this member has lost its disk")
				require.Contains(t, g.logs[0].String(), tt.why)
				if tt.kept == "" {
					return
				}
				kept, err := filepath.Glob(filepath.Join(g.opts[0].Dir, "quarantine", "lost-*", tt.kept))
				require.NoError(t, err)
				require.NotEmpty(t, kept)
				notes, err := filepath.Glob(filepath.Join(g.opts[0].Dir, "quarantine", "lost-*", "WHY"))
				require.NoError(t, err)
				why, err := os.ReadFile(notes[0])
				require.NoError(t, err)
				require.Contains(t, string(why), tt.why)
			})
		})
	}
}

func TestSnapshotOfAnotherClusterIsRefused(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		small := func(o *server.Options) { o.Replica.SnapshotMinBytes = 1024 }
		one, other := stopped(t, 1, small), stopped(t, 1, small)
		theirs, err := filepath.Glob(filepath.Join(other.opts[0].Dir, "snapshot", "*"))
		require.NoError(t, err)
		require.NotEmpty(t, theirs)
		mine := filepath.Join(one.opts[0].Dir, "snapshot")
		require.NoError(t, os.RemoveAll(mine))
		require.NoError(t, os.Mkdir(mine, 0o700))
		for _, f := range theirs {
			require.NoError(t, os.Rename(f, filepath.Join(mine, filepath.Base(f))))
		}
		require.ErrorContains(t, one.tryStart(0), "put back the file that belongs here")
	})
}

func TestDirectoryInUseIsRefused(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		o := g.opts[0]
		o.Listen += "-other"
		_, err := server.Open(o)
		require.ErrorContains(t, err, "data directory "+o.Dir+" is in use by another process")
		require.Equal(t, "PONG", g.dial(0).do("PING"))
	})
}

func TestSecondProcessWithAnIndexEnds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		require.Eventually(t, func() bool { // a process that any member has admitted keeps running
			s, err := g.nodes[1].Status()
			return err == nil && s.Peers[0].Connected && s.Peers[1].Connected
		}, patience, time.Millisecond)
		o := g.opts[1]
		o.Dir, o.Listen = t.TempDir(), "127.0.0.1:0"
		second, err := server.Open(o)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		err = server.Run(ctx, second)
		require.ErrorContains(t, err, "another process with index 1 is connected")
		require.ErrorContains(t, err, "stop the other one, or correct --index")
		g.awaitReady()
	})
}

// The flag may stay in a unit file while all disks are mounted too late.
func TestBootstrapDoesNotFormAGroupWhileDisksAreMissing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3)
		g.untilAnswered("OK", "SET k v")
		for i := range 3 {
			require.NoError(t, g.halt(i))
			require.NoError(t, os.Rename(g.opts[i].Dir, g.opts[i].Dir+".disk"))
			require.NoError(t, os.Mkdir(g.opts[i].Dir, 0o700))
		}
		for range 2 { // the second start finds the files of the first one
			for i := range 3 {
				g.start(i)
				require.Contains(t, g.logs[i].String(), "--bootstrap is ignored")
			}
			require.Eventually(t, inproc.BackOff(func() bool {
				_, why := g.get(0, "/readyz")
				return strings.Contains(why, "all its members are empty")
			}), patience, 5*time.Millisecond)
			for i := range 3 {
				require.Contains(t, g.dial(i).do("SET k w"), "-CLUSTERDOWN")
				require.NoError(t, g.halt(i))
			}
		}
		for i := range 3 {
			require.NoError(t, os.RemoveAll(g.opts[i].Dir))
			require.NoError(t, os.Rename(g.opts[i].Dir+".disk", g.opts[i].Dir))
			g.start(i)
		}
		g.awaitReady()
		g.untilAnswered(`"v"`, "GET k")
	})
}

// Members in directories that diskvd created form a group when one of them restarts
// with --bootstrap.
func TestBootstrapMayComeLater(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := newGroup(t, 3, func(o *server.Options) { o.Bootstrap = false })
		for i := range 3 {
			g.start(i)
		}
		require.NoError(t, g.halt(1))
		g.opts[1].Bootstrap = true
		g.start(1)
		g.awaitReady()
	})
}

func TestEmptyMembersDoNotFormAGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := newGroup(t, 3, func(o *server.Options) { o.Bootstrap = false })
		for i := range 3 {
			g.start(i)
		}
		require.Eventually(t, inproc.BackOff(func() bool {
			_, why := g.get(0, "/readyz")
			return strings.Contains(why, "diskvctl init ADDRESS")
		}), patience, 5*time.Millisecond)
		for i := range 3 {
			require.Contains(t, g.dial(i).do("GET k"), "-CLUSTERDOWN")
		}
	})
}

func TestForeignDirectoryIsLeftAlone(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := newGroup(t, 1)
		dir := g.opts[0].Dir
		require.NoError(t, os.MkdirAll(dir, 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "thesis.txt"), nil, 0o600))
		require.ErrorContains(t, g.tryStart(0), "has no IDENTITY but holds thesis.txt: it is not diskv's")
		entries, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Len(t, entries, 1, "nothing was written into it")
	})
}

func TestBootstrapIsHarmlessAfterwards(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := stopped(t, 3) // all its members always start with --bootstrap
		for i := range 3 {
			g.start(i)
		}
		g.awaitReady()
		require.Equal(t, "30", g.dialLeader().do("DBSIZE"))
	})
}

func TestMemberVotesAfterReadmission(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := stopped(t, 3)
		require.NoError(t, os.RemoveAll(g.opts[0].Dir))
		g.start(0)
		g.start(1)
		// One member with its disk and one without are no majority.
		require.Eventually(t, inproc.BackOff(func() bool {
			status, why := g.get(0, "/readyz")
			return status == 503 && strings.Contains(why, "this member lost its disk")
		}), patience, 5*time.Millisecond)
		require.Equal(t, 1, strings.Count(g.dial(0).do("GET k"), "-CLUSTERDOWN"))
		begun := time.Now()
		require.Never(t, func() bool {
			_, why := g.get(1, "/readyz")
			return !strings.Contains(why, "no leader")
		}, time.Second, 20*time.Millisecond)
		require.GreaterOrEqual(t, time.Since(begun), time.Second)

		g.start(2)
		require.Eventually(t, inproc.BackOff(func() bool { return strings.HasPrefix(g.dial(2).do("CLUSTER SLOTS"), "[[0 ") }), patience, 5*time.Millisecond)
		c := g.dialLeader()
		require.Equal(t, "30", c.do("DBSIZE"), "the other two go on without it")
		g.awaitRecovered(0)
	})
}

func TestDirectoriesOfTwoClustersSwapped(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		one, other := stopped(t, 3), stopped(t, 3)
		one.opts[0].Dir = other.opts[0].Dir // directory of the same member in another cluster
		for i := range 3 {
			one.start(i)
		}
		require.Eventually(t, inproc.BackOff(func() bool {
			_, why := one.get(0, "/readyz")
			return strings.Contains(why, "this is a member of cluster") && strings.Contains(why, "another group's data directory")
		}), patience, 5*time.Millisecond, "the one that is alone is told why")
		one.awaitLog(1, "another group's data directory")
		leader := one.leader()
		require.NotZero(t, leader, "the two others are a majority")
		require.Equal(t, "30", one.dialLeader().do("DBSIZE"))
	})
}

func TestTornEndOfTheLogIsCutAndReported(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := stopped(t, 1)
		name := segmentFile(t, g.opts[0].Dir)
		f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND, 0)
		require.NoError(t, err)
		_, err = f.Write(append(bytes.Repeat([]byte{0}, 1100), 1)) // a write with a missing sector
		require.NoError(t, err)
		require.NoError(t, f.Close())
		g.start(0)
		g.awaitReady()
		require.Equal(t, "30", g.dial(0).do("DBSIZE"))
		require.Contains(t, g.logs[0].String(), "torn end of the log cut, as after a power cut; nothing acknowledged is lost")
	})
}

// damageOldSegment writes keys until the log in dir has several segments, and changes a bit of the first.
func damageOldSegment(t *testing.T, c *conn, dir string) (keys int) {
	t.Helper()
	keys, first := fillSegments(t, c, dir)
	require.NoError(t, rotFile(first))
	return keys
}

// fillSegments writes keys until the log in dir has several segments, and returns the file of the first.
func fillSegments(t *testing.T, c *conn, dir string) (keys int, first string) {
	t.Helper()
	var segments []string
	for ; len(segments) < 4; keys++ { // the last segments may still change
		require.Equal(t, "OK", c.do(fmt.Sprintf("SET k%d %s", keys, strings.Repeat("v", 1<<20))))
		var err error
		segments, err = filepath.Glob(filepath.Join(dir, "wal", "0*", "0*"))
		require.NoError(t, err)
	}
	return keys, segments[0]
}

// A leader may find damage in its log when it reads entries for a lagging member. It
// then serves nothing from that log, and replaces it.
func TestDamageFoundWhileServing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, func(o *server.Options) {
			o.Replica.WindowBytes, o.Replica.IdleTime, o.Replica.SnapshotMinBytes = 1, time.Hour, 1<<40 // the leader reads from the log
			o.Replica.ElectionTimeout = 3 * time.Second                                                 // the leader stays until it finds the damage
		})
		lead := g.leader()
		behind := (lead + 1) % 3
		require.NoError(t, g.halt(behind))
		c := g.dial(lead)
		keys := damageOldSegment(t, c, g.opts[lead].Dir)
		require.Eventually(t, func() bool { return g.nodes[lead].Queued() == 0 }, patience, time.Millisecond, "the entries are only in the log")

		g.start(behind)
		g.awaitRepair(lead)
		g.AwaitEven()
		require.NotContains(t, g.logs[lead].String(), "lost its disk")
		require.Eventually(t, func() bool {
			return slices.ContainsFunc([]int{0, 1, 2}, func(i int) bool { return g.dial(i).do("DBSIZE") == strconv.Itoa(keys) })
		}, patience, 5*time.Millisecond)
	})
}
