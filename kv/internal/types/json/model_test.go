package json_test

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/kvtest"
	"diskv/tests/support/seed"
)

var modelSeeds = flag.Uint64("json.seeds", 3, "seeds of TestDocumentsAgreeWithAPlainTree")

// tree is the plain model of a value.
type tree struct {
	kind     byte // [ { " or 0 for an integer
	text     string
	names    []string
	children []*tree
}

func (v *tree) write(to *strings.Builder) {
	switch v.kind {
	case 0:
		to.WriteString(v.text)
	case '"':
		to.WriteString(`"` + v.text + `"`)
	default:
		to.WriteByte(v.kind)
		for i, child := range v.children {
			if i > 0 {
				to.WriteByte(',')
			}
			if v.kind == '{' {
				to.WriteString(`"` + v.names[i] + `":`)
			}
			child.write(to)
		}
		to.WriteByte(v.kind + 2)
	}
}

func (v *tree) String() string {
	var b strings.Builder
	v.write(&b)
	return b.String()
}

func (v *tree) put(name string, child *tree) {
	if i := slices.Index(v.names, name); i >= 0 {
		v.children[i] = child
	} else {
		v.names, v.children = append(v.names, name), append(v.children, child)
	}
}

func (v *tree) remove(i int) {
	if v.children = slices.Delete(v.children, i, i+1); v.kind == '{' {
		v.names = slices.Delete(v.names, i, i+1)
	}
}

func (v *tree) merge(patch *tree) {
	if v.kind != '{' || patch.kind != '{' {
		*v = *patch
		return
	}
	for i, name := range patch.names {
		if at := slices.Index(v.names, name); at >= 0 {
			v.children[at].merge(patch.children[i])
		} else {
			v.put(name, patch.children[i])
		}
	}
}

type chance struct{ *rand.Rand }

func (r chance) name() string { return "n" + strconv.Itoa(r.IntN(1<<r.IntN(10))) }

// tree draws values on both sides of the sizes at which they become blocks.
func (r chance) tree(depth int) *tree {
	v := &tree{kind: "\x00\"[{"[r.IntN(2+2*min(depth, 1))]}
	count := r.IntN(5)
	if depth > 0 && r.IntN(6) == 0 {
		count, depth = r.IntN(400), 1
	}
	switch v.kind {
	case 0:
		v.text = strconv.Itoa(r.IntN(1<<r.IntN(40)) - 9)
	case '"':
		if v.text = strings.Repeat("ab", r.IntN(8)); r.IntN(200) == 0 {
			v.text = strings.Repeat("long", r.IntN(3000))
		}
	case '[':
		for range count {
			v.children = append(v.children, r.tree(depth-1))
		}
	case '{':
		for range count {
			v.put(r.name(), r.tree(depth-1))
		}
	}
	return v
}

// edit changes the model somewhere, and returns the command that does the same.
func (r chance) edit(root *tree) string {
	v, path, operand := root, "$", r.tree(2)
	for len(v.children) > 0 && r.IntN(3) > 0 {
		parent, i := v, r.IntN(len(v.children))
		if v = v.children[i]; parent.kind == '{' {
			path += "." + parent.names[i]
		} else {
			path += fmt.Sprintf("[%d]", i-r.IntN(2)*len(parent.children))
		}
		switch r.IntN(16) {
		case 0:
			parent.remove(i)
			return "JSON.DEL k " + path
		case 1:
			*v = *operand
			return fmt.Sprint("JSON.SET k ", path, " ", operand)
		}
	}
	n, choice := len(v.children), r.IntN(8)
	at := r.IntN(n + 1)
	switch {
	case v.kind == 0:
		old, _ := strconv.Atoi(v.text)
		v.text = strconv.Itoa(old + 70)
		return "JSON.NUMINCRBY k " + path + " 70"
	case v.kind == '"':
		more := strings.Repeat("z", r.IntN(1<<r.IntN(15)))
		v.text += more
		return fmt.Sprintf(`JSON.STRAPPEND k %s "%s"`, path, more)
	case v.kind == '{' && choice < 2 && operand.kind == '{':
		line := fmt.Sprint("JSON.MERGE k ", path, " ", operand)
		v.merge(operand)
		return line
	case v.kind == '{':
		name := r.name()
		v.put(name, operand)
		return fmt.Sprint("JSON.SET k ", path, ".", name, " ", operand)
	case choice == 0 && at < n:
		v.remove(at)
		return fmt.Sprint("JSON.ARRPOP k ", path, " ", at)
	case choice == 1 && at < n:
		v.children = v.children[at/4 : at+1]
		return fmt.Sprint("JSON.ARRTRIM k ", path, " ", at/4, " ", at)
	case choice == 2:
		v.children = slices.DeleteFunc(v.children, func(e *tree) bool { return e.kind == 0 && e.text[0] == '-' })
		return "JSON.DEL k " + path + "[?(@<0)]"
	}
	second := r.tree(0)
	v.children = slices.Insert(v.children, at, operand, second)
	return fmt.Sprint("JSON.ARRINSERT k ", path, " ", at, " ", operand, " ", second)
}

// A twin that is often restored from an image has other trees, and must pay the same prices. Some edits are
// undone first. A replica follows the feed.
func TestDocumentsAgreeWithAPlainTree(t *testing.T) {
	for seed := range seed.Range(t, *modelSeeds) {
		r, model := chance{rand.New(rand.NewPCG(seed, 7))}, &tree{kind: '{'}
		m, twin, replica := machine(t), machine(t), machine(t)
		both := func(args [][]byte) string {
			lead := m.Store.Work() - twin.Store.Work()
			reply := m.DoArgs(args)
			require.Equal(t, reply, twin.DoArgs(args))
			require.Equal(t, lead, m.Store.Work()-twin.Store.Work(), "%.60q", args)
			return reply
		}
		both(words("DISKV.FEED seed"))
		cursor, _ := m.Store.Feed().Seek(m.Store.Feed().End())
		both(words("JSON.SET k $ {}"))
		for step := range 500 {
			line := r.edit(model)
			if step%7 == 0 {
				for _, each := range []*kvtest.Machine{m, twin} {
					each.Store.LimitWorkingMemory(8 << 20)
				}
				undone := append([][]byte{[]byte("EVAL"), []byte("redis.call(unpack(ARGV)) return ('x'):rep(2^24)"), []byte("0")}, words(line)...)
				require.Regexp(t, "^-OOM", both(undone))
			}
			require.NotEqual(t, byte('-'), both(words(line))[0], "%.200s", line)
			if step%20 != 19 {
				continue
			}
			require.True(t, model.String() == shown(m.Do("JSON.GET k")), "seed %d, step %d", seed, step) //nolint:testifylint // the texts are too long to show
			require.NoError(t, m.Store.CheckCollections())
			twin.Store, twin.Slot = kvtest.CopyOf(t, m.Store), m.Slot
		}
		both(words("COPY k copy"))
		var feed []byte
		for end := m.Store.Feed().End().Offset; cursor.Offset() < end; {
			feed = append(feed, cursor.Next(end)...)
		}
		require.NotContains(t, string(feed), "RESTORE")
		for commands := resp.NewCommandReader(bytes.NewReader(feed), resp.Options{}); ; {
			args, err := commands.ReadCommand()
			if err != nil {
				break
			}
			replica.DoArgs(args)
		}
		require.Equal(t, m.Store.Image().DataDigest(), replica.Store.Image().DataDigest())
		require.Equal(t, "+OK\r\n", replica.RestoreKey("copy", m.Dump("k")))
		require.Equal(t, m.Store.Image().DataDigest(), replica.Store.Image().DataDigest())
	}
}
