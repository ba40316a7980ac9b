package kv

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/request"
)

func TestLevelOfACommand(t *testing.T) {
	later := *command.New(command.Entry{Name: "later", Arity: 1, Flags: Write | Fast, Level: 7<<8 | 3})
	require.Equal(t, release.Level(7<<8|3), later.Level())
	require.True(t, later.IsWrite())
	require.Equal(t, []string{"write", "fast"}, later.Flags.Words())

	p, refusal := Prepare([][]byte{[]byte("SET"), []byte("k"), []byte("v")})
	require.Nil(t, refusal)
	require.Equal(t, release.First, p.Level)
	a := exec.Request{Spec: &Spec{}, Transaction: &request.Transaction{Commands: []request.Part{{Spec: &later}, {Spec: &Spec{}}}}}
	require.Equal(t, later.Level(), a.Level())
}
