package coroutine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func faulty(yield func(int) bool) {
	yield(7)
	panic("broken")
}

func TestPanicNamesItsOrigin(t *testing.T) {
	next, _ := Pull(faulty)
	v, _ := next()
	require.Equal(t, 7, v)
	defer func() { require.Regexp(t, `(?s)^broken.*coroutine\.faulty`, recover()) }()
	next()
}
