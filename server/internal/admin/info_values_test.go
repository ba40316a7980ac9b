package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLostKeysNameEachDatabaseButTheFirst(t *testing.T) {
	require.Equal(t, `"a" "a" (in database 3) "b\n"`, quoteKeys([]string{"a", "a", "b\n"}, []int{0, 3, 0}))
}
