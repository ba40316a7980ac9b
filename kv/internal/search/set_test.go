package search_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
	"diskv/internal/sys/collector"
)

func TestWritesReuseTheLeavesOfTheIndex(t *testing.T) {
	const writes, words = 300, 60
	m := newMachine(t)
	m.expect("FT.CREATE i SCHEMA w TEXT", "OK")
	var text strings.Builder
	for i := range words {
		fmt.Fprintf(&text, "w%d ", i)
	}
	before := collector.ReadHeap().Allocated
	for i := range writes {
		m.store.Apply(nil, m.encode([][]byte{[]byte("HSET"), fmt.Append(nil, i), []byte("w"), []byte(text.String())}))
	}
	require.Less(t, int(collector.ReadHeap().Allocated-before)/writes/words, seq.LeafBytes/5, "bytes for each posting")
	m.expect("FT.SEARCH i w7 LIMIT 0 0", "[300]")
}
