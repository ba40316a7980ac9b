package vfs

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// describe formats a state as a list of paths. Directories end in a slash. Files have their
// content, with each run of equal bytes as a letter and its length.
func (d *disk) describe(m *Mem) string {
	tree, err := ReadTree(m, "/")
	require.NoError(d.t, err)
	var out []string
	for _, path := range slices.Sorted(maps.Keys(tree)) {
		if strings.HasSuffix(path, "/") {
			out = append(out, path)
			continue
		}
		text, data := path+"=", tree[path]
		for i := 0; i < len(data); {
			n := i
			for n < len(data) && data[n] == data[i] {
				n++
			}
			letter := data[i : i+1]
			if data[i] == 0 {
				letter = "0"
			}
			if text += letter; n-i > 1 {
				text += fmt.Sprint(n - i)
			}
			i = n
		}
		out = append(out, text)
	}
	return strings.Join(out, " ")
}

// states returns the possible states after a power cut that many seeds find.
func (d *disk) states() []string {
	found := map[string]bool{}
	for _, v := range d.Variants(rand.New(rand.NewPCG(1, 2)), 200) {
		found[d.describe(d.CrashClone(v))] = true
	}
	return slices.Sorted(maps.Keys(found))
}

func letters(c string, n int) string { return strings.Repeat(c, n) }

// sequences lists sequences of operations with all possible states after a power cut.
var sequences = []struct {
	name string
	do   func(d *disk)
	want []string
}{
	{
		"nothing is durable by itself",
		func(d *disk) { d.write("f", 0, "a") },
		[]string{"", "f=", "f=0", "f=a"},
	},
	{
		"a synced file without a name",
		func(d *disk) {
			d.write("f", 0, "a")
			d.sync("f")
		},
		[]string{"", "f=a"},
	},
	{
		"a name without content",
		func(d *disk) {
			d.write("f", 0, "a")
			d.sync(".")
		},
		[]string{"f=", "f=0", "f=a"},
	},
	{
		"a file with its name",
		func(d *disk) {
			d.write("f", 0, "a")
			d.sync("f")
			d.sync(".")
		},
		[]string{"f=a"},
	},
	{
		"a directory that is synced and has no name",
		func(d *disk) {
			require.NoError(d.t, d.Mkdir("d"))
			d.write("d/f", 0, "a")
			d.sync("d/f")
			d.sync("d")
		},
		[]string{"", "d/ d/f=a"},
	},
	{
		"a directory with a name, and nothing in it for sure",
		func(d *disk) {
			require.NoError(d.t, d.Mkdir("d"))
			d.sync(".")
			d.write("d/f", 0, "a")
			d.sync("d/f")
		},
		[]string{"d/", "d/ d/f=a"},
	},
	{
		"sectors are kept one by one, and a length on the way",
		func(d *disk) {
			d.write("f", 0, letters("a", 1024))
			d.sync("f")
			d.sync(".")
			d.write("f", 0, letters("b", 1024))
		},
		[]string{"f=a1024", "f=a512b512", "f=b1024", "f=b512a512"},
	},
	{
		"an overwritten sector is old or new or newer",
		func(d *disk) {
			d.write("f", 0, letters("a", 4))
			d.sync("f")
			d.sync(".")
			d.write("f", 1, "b")
			d.write("f", 2, "c")
		},
		// Each write may survive alone, so the disk may hold only the later one.
		[]string{"f=a2ca", "f=a4", "f=aba2", "f=abca"},
	},
	{
		"an append may leave fewer bytes, or zeros",
		func(d *disk) {
			d.write("f", 0, "a")
			d.sync("f")
			d.sync(".")
			d.write("f", 1, "bb")
		},
		[]string{"f=a", "f=a0", "f=a02", "f=ab", "f=ab2"},
	},
	{
		"a preallocated file may have any length",
		func(d *disk) {
			require.NoError(d.t, d.open("f").Allocate(2))
			d.sync(".")
			d.write("f", 0, "a")
		},
		[]string{"f=", "f=0", "f=02", "f=a", "f=a0"},
	},
	{
		"a second sync does not repair a failed one",
		func(d *disk) {
			d.write("f", 0, "a")
			d.sync(".")
			require.Error(d.t, failing(OpSync).File(d.open("f"), "f").Sync())
			d.sync("f")
			require.NoError(d.t, d.Mkdir("d"))
			require.Error(d.t, failing(OpSyncDir).FS(d.Mem).SyncDir("."))
			d.sync(".")
			require.Equal(d.t, "d/ f=a", d.describe(d.Mem))
			d.DropCaches()
			require.Equal(d.t, "f=", d.describe(d.Mem))
		},
		[]string{"f="},
	},
	{
		"a hole is zeros",
		func(d *disk) {
			d.write("f", 0, "a")
			d.sync("f")
			d.sync(".")
			require.NoError(d.t, d.open("f").Truncate(3))
			d.sync("f")
		},
		[]string{"f=a02"},
	},
	{
		"truncated bytes never return",
		func(d *disk) {
			d.write("f", 0, "aa")
			d.sync("f")
			d.sync(".")
			require.NoError(d.t, d.open("f").Truncate(0))
			d.write("f", 0, "b")
		},
		// The write may survive without the truncation. The old second byte then remains.
		[]string{"f=", "f=0", "f=a2", "f=b", "f=ba"},
	},
	{
		"a rename is atomic",
		func(d *disk) {
			for name, content := range map[string]string{"new": "n", "old": "o"} {
				d.write(name, 0, content)
				d.sync(name)
			}
			d.sync(".")
			require.NoError(d.t, d.Rename("new", "old"))
		},
		[]string{"new=n old=o", "old=n"},
	},
	{
		"a rename of an unsynced file",
		func(d *disk) {
			d.write("old", 0, "o")
			d.sync("old")
			d.sync(".")
			d.write("new", 0, "n")
			require.NoError(d.t, d.Rename("new", "old"))
		},
		[]string{"new= old=o", "new=0 old=o", "new=n old=o", "old=", "old=0", "old=n", "old=o"},
	},
	{
		"a rename, and the directory is synced",
		func(d *disk) {
			d.write("new", 0, "n")
			d.sync("new")
			d.write("old", 0, "o")
			require.NoError(d.t, d.Rename("new", "old"))
			d.sync(".")
		},
		[]string{"old=n"},
	},
	{
		"removed names come back",
		func(d *disk) {
			d.write("a", 0, "a")
			d.write("b", 0, "b")
			d.sync("a")
			d.sync("b")
			d.sync(".")
			require.NoError(d.t, d.Remove("a"))
			require.NoError(d.t, d.Remove("b"))
		},
		[]string{"", "a=a", "a=a b=b", "b=b"},
	},
	{
		"a rename into another directory leaves at least one name",
		func(d *disk) {
			require.NoError(d.t, d.Mkdir("d"))
			d.write("f", 0, "a")
			d.sync("f")
			d.sync(".")
			require.NoError(d.t, d.Rename("f", "d/f"))
		},
		[]string{"d/ d/f=a", "d/ f=a"},
	},
	{
		"a rename into another directory, which is synced",
		func(d *disk) {
			require.NoError(d.t, d.Mkdir("d"))
			d.write("f", 0, "a")
			d.sync("f")
			d.sync(".")
			require.NoError(d.t, d.Rename("f", "d/f"))
			d.sync("d")
		},
		[]string{"d/ d/f=a", "d/ d/f=a f=a"},
	},
	{
		"a rename out of a directory, which is synced",
		func(d *disk) {
			require.NoError(d.t, d.Mkdir("d"))
			d.write("d/f", 0, "a")
			d.sync("d/f")
			d.sync("d")
			d.sync(".")
			require.NoError(d.t, d.Rename("d/f", "f"))
			d.sync("d")
		},
		[]string{"d/ f=a"},
	},
	{
		"a directory is moved with all that is in it",
		func(d *disk) {
			require.NoError(d.t, MkdirAll(d, "d/e"))
			d.write("d/e/f", 0, "a")
			for _, name := range []string{"d/e/f", "d/e", "d", "."} {
				d.sync(name)
			}
			require.NoError(d.t, d.Rename("d/e", "g"))
			d.sync(".")
		},
		[]string{"d/ d/e/ d/e/f=a g/ g/f=a", "d/ g/ g/f=a"},
	},
}

func TestStatesThatACutMayLeave(t *testing.T) {
	for _, s := range sequences {
		t.Run(s.name, func(t *testing.T) {
			for seed := range uint64(16) {
				d := newDisk(t)
				s.do(d)
				if seed == 0 {
					assert.Equal(t, s.want, d.states())
				}
				d.PowerCut(seed)
				_, err := d.Stat(".")
				require.ErrorIs(t, err, syscall.EIO)
				d.PowerOn()
				left := d.describe(d.Mem)
				assert.Contains(t, s.want, left)
				assert.Equal(t, []string{left}, d.states(), "a second cut loses nothing")
			}
		})
	}
}

func TestVariantsSelectOperations(t *testing.T) {
	d := newDisk(t)
	for _, name := range []string{"a", "b", "c"} {
		d.write(name, 0, "x")
	}
	for name, want := range map[string]string{
		"dropped": "", "kept": "a=x b=x c=x", "names": "a=0 b=0 c=0", "first-3": "a=x b=", "except-0": "b=x c=x", "only-2": "b=",
	} {
		v, err := ParseVariant(name)
		require.NoError(t, err)
		assert.Equal(t, want, d.describe(d.CrashClone(v)), name)
	}
	for _, s := range []string{"", "half", "first", "dropped-1", "torn-", "torn--1", "first-1x"} {
		_, err := ParseVariant(s)
		require.Error(t, err, "%q", s)
	}
}

func TestReplayRepeatsEveryState(t *testing.T) {
	d := newDisk(t)
	want := map[int]string{}
	for seed := range 40 {
		dir := fmt.Sprint("dir", seed%3)
		_ = d.Mkdir(dir) // it may have survived
		for i := range 5 {
			name := fmt.Sprint(dir, "/", i)
			d.write(name, int64(seed%7)*300, letters(string(rune('A'+seed)), 1000))
			switch (seed + i) % 4 {
			case 0:
				d.sync(name)
			case 1:
				d.sync(dir)
				d.sync(".")
			case 2:
				require.NoError(t, d.Rename(name, fmt.Sprint("moved", seed%2)))
			}
		}
		d.PowerCut(uint64(seed))
		d.PowerOn()
		want[d.Position()] = d.describe(d.Mem)
	}
	for at, m := range Replay(d.Recording()) {
		if state, ok := want[at]; ok {
			require.Equal(t, state, d.describe(m))
			delete(want, at)
		}
	}
	require.Empty(t, want)
}
