package generic_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/kvtest"
)

// scanCollection returns the names of a whole scan, and the number of its pages. It calls between after each page.
func scanCollection(m *kvtest.Machine, command string, between func()) (names []string, pages int) {
	for cursor := "0"; cursor != "0" || pages == 0; pages++ {
		reply := kvtest.Read(m.T, []byte(m.Do(fmt.Sprintf(command, cursor))))
		cursor = string(reply.Elems[0].Str)
		for _, name := range reply.Elems[1].Elems {
			names = append(names, string(name.Str))
		}
		between()
	}
	return names, pages
}

func TestScansPageWhatRedisKeepsInNoListpack(t *testing.T) {
	long := strings.Repeat("x", 65)
	const hscan, sscan, zscan = "HSCAN k %s NOVALUES", "SSCAN k %s", "ZSCAN k %s NOSCORES"
	for _, c := range []struct {
		add, prefix, scan string
		count, pages      int
	}{
		{"HSET k %s v", "f", hscan, 100, 1},
		{"HSET k %s v", long, hscan, 100, 10},
		{"HSET k %s " + long, "f", hscan, 25, 3},
		{"SADD k %s", "m", sscan, 100, 1},
		{"SADD k %s", "", sscan, 300, 1},
		{"SADD k %s", "m", sscan, 200, 20},
		{"SADD k %s", long, sscan, 25, 3},
		{"ZADD k 1 %s", "m", zscan, 100, 1},
		{"ZADD k 1 %s", long, zscan, 25, 3},
	} {
		for level, wantPages := range map[release.Level]int{release.Fourth: 1, release.PagedSmallForms: c.pages} {
			m := kvtest.New(t)
			m.Store.RaiseLevel(level)
			var want []string
			for i := range c.count {
				want = append(want, fmt.Sprint(c.prefix, i))
				m.Do(fmt.Sprintf(c.add, want[i]))
			}
			names, pages := scanCollection(m, c.scan, func() {})
			require.ElementsMatch(t, want, names, c)
			require.Equal(t, wantPages, pages, c)
		}
	}
}

func TestAScanGoesOnWhileItsCollectionGrowsAndShrinks(t *testing.T) {
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Current)
	long := strings.Repeat("x", 65)
	var stay []string
	for i := range 50 {
		stay = append(stay, fmt.Sprint("stays", i))
		m.Do(fmt.Sprintf("HSET k stays%d %s goes%d v", i, long, i))
	}
	round := 0
	names, _ := scanCollection(m, "HSCAN k %s NOVALUES MATCH stays*", func() {
		round++
		m.Do(fmt.Sprintf("HDEL k goes%d", round))
		for i := range 10 { // the hashed form begins in the fourth round
			m.Do(fmt.Sprintf("HSET k comes%d-%d v", round, i))
		}
	})
	require.ElementsMatch(t, stay, names)
}
