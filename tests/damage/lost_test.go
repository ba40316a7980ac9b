package damage

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
)

// An index or the log needs a document that no member has. Each one has further damage, which the others can repair.
func TestALostValueCostsOnlyItsKey(t *testing.T) {
	for _, indexed := range variants(t, false, true) {
		t.Run(fmt.Sprint("indexed=", indexed), func(t *testing.T) {
			t.Parallel()
			play(t, func(t *testing.T) {
				const lost = 7
				g := startGroup(t, indexed)
				if !indexed {
					g.edit(lost)
				}
				g.write("SET", "last", "its record has the commit index of the edit")
				g.AwaitEven()
				g.stopAll()
				for i := range members {
					for _, n := range []int{lost, 40 + i, 80 + i, 120 + i} {
						path, offset := valueFile.locate(t, g.Options[i].Dir, markOf(n))
						flip(t, nil, path, offset)
					}
				}
				g.runAll()
				time.Sleep(time.Minute)
				for i := range members {
					require.ErrorContains(t, g.Halt(i), "the log needs a lost value")
					s, err := datadir.OpenSalvage(g.Options[i].Dir, "")
					require.NoError(t, err)
					s.Close()
					require.Len(t, s.Lost, 1)
					require.Equal(t, keyOf(lost), s.Lost[0].Key)
				}
			})
		})
	}
}
