package rdb

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDialectOf(t *testing.T) {
	for versions, want := range map[[2]string]Dialect{
		{"6.2.6"}: Redis62, {"7.0.15"}: Redis70, {"7.2.0"}: Redis72, {"7.4.1"}: Redis74, {"8.6.1"}: Redis74, {"8.6.2"}: Redis86, {"8.8.0"}: Redis88, {"8.10.0"}: Redis88,
		{"7.2.4", "7.2.8"}: Redis72, {"7.2.4", "8.1.0"}: Valkey8, {"7.2.4", "9.0.3"}: Valkey9, {"7.2.4", "9.1.0"}: Valkey91,
	} {
		got, err := DialectOf(versions[0], versions[1])
		require.NoError(t, err)
		require.Equal(t, want, got, versions)
	}
	_, err := DialectOf("6.0.20", "")
	require.ErrorContains(t, err, "upgrade it to 6.2")
	_, err = DialectOf("", "")
	require.ErrorContains(t, err, "no version")
}

func TestWhatADialectLacks(t *testing.T) {
	require.Equal(t, []Features{ValkeyLibraries, Producers}, slices.Collect(Redis74.Lacks().Each()))
	require.Zero(t, Valkey9.Lacks()&Essential)
	for f := range Redis62.Lacks().Each() {
		require.NotEmpty(t, f.String())
	}
}
