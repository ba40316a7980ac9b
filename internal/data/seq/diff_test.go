package seq

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDiffFindsEachEditAndSkipsTheRest(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	key := func(n int) []byte { return fmt.Appendf(nil, "%06d", n) }
	for _, size := range []int{0, 5, 300, 40_000} {
		var old Seq
		for i := range size {
			old = old.Splice(i, i, Entry{key(2 * i), []byte("old")})
		}
		for range 50 {
			next, want := old, map[string]string{}
			for range random.IntN(4) {
				k := key(random.IntN(2*size + 3))
				i, _, found := next.Search(k)
				switch {
				case want[string(k)] != "":
				case !found:
					next, want[string(k)] = next.Splice(i, i, Entry{k, []byte("new")}), "false  true new"
				case random.IntN(2) == 0:
					next, want[string(k)] = next.Splice(i, i+1), "true old false "
				default:
					next, want[string(k)] = next.Splice(i, i+1, Entry{k, []byte("new")}), "true old true new"
				}
			}
			got, read := map[string]string{}, 0
			Diff(&old, &next, func(bytes int) bool { read += bytes; return true }, func(d Difference) {
				got[string(d.Key)] = fmt.Sprintf("%v %s %v %s", d.InOld, d.Old, d.InNext, d.New)
			})
			require.Equal(t, want, got)
			require.LessOrEqual(t, read, (1+6*len(want))*2*LeafBytes)
		}
	}
}
