package work

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExpectedWorkIsFreeUnlessItCannotFit(t *testing.T) {
	b := Of(100)
	b.Expect(100)
	require.Zero(t, b.Used())
	b.Expect(101)
	require.True(t, b.Overdrawn())
}
