package request_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/command"
)

func TestATableFindsANameInAnyCase(t *testing.T) {
	for name, known := range map[string]bool{"get": true, "GET": true, "gEt": true, "ge": false, "": false, strings.Repeat("x", 1000): false} {
		_, found := table.Lookup([]byte(name))
		require.Equal(t, known, found, name)
	}
}

func TestALaterSpecReplacesAnEarlierOneOnlyInTheNewTable(t *testing.T) {
	before, _ := table.Lookup([]byte("get"))
	own := &command.Spec{Name: "get", Arity: 3}
	extended := table.With(own, &command.Spec{Name: "ping", Arity: -1})
	found, _ := extended.Lookup([]byte("GET"))
	require.Same(t, own, found)
	found, _ = table.Lookup([]byte("GET"))
	require.Same(t, before, found)
	_, known := table.Lookup([]byte("ping"))
	require.False(t, known)
}
