package compare

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/rdb"
)

func TestDocumentsCompareByTheirValues(t *testing.T) {
	of := func(text string) uint64 {
		m := &rdb.Module{Name: "ReJSON-RL", Version: 3, Items: []rdb.ModuleItem{{Tag: rdb.ModuleText, Text: []byte(text)}}}
		return hashOfModule(&rdb.Value{Kind: rdb.KindModule, Module: m})
	}
	require.Equal(t, of(`{"a":[1,1.50],"b":"é"}`), of(`{"b": "\u00e9", "a": [1, 15e-1]}`))
	seen := map[uint64]string{}
	for _, text := range []string{"1", "1.0", `"1"`, "[1]", "[1,2]", "[2,1]", "[]", "{}", "[[]]", `{"a":1,"b":2}`, `{"a":2,"b":1}`, "null", "false", "0.0"} {
		require.Empty(t, seen[of(text)], text)
		seen[of(text)] = text
	}
}
