package seq

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSieveMissesNoRepeatedName(t *testing.T) {
	var s Sieve
	for _, name := range strings.Fields("field0 field1 field2 field3") {
		require.False(t, s.Add([]byte(name)), name)
	}
	for _, name := range []string{"", "a", "name", "field0"} {
		s.Add([]byte(name))
		require.True(t, s.Add([]byte(name)), name)
	}
}
