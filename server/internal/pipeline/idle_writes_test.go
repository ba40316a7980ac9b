package pipeline

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/idlewrite"
	"diskv/kv"
)

func TestAForecastHasAPlaceForEachIdleWrite(t *testing.T) {
	for _, kind := range idleKinds {
		require.Less(t, int(kind), idlewrite.Kinds, "raise idlewrite.Kinds")
	}
}

func TestAScriptLoadHasItsOwnKind(t *testing.T) {
	p, refusal := kv.Prepare(bytes.Fields([]byte("SCRIPT LOAD return")))
	require.Nil(t, refusal)
	require.True(t, p.Spec.IsOftenIdle(p.Command.Args))
	require.Equal(t, idlewrite.ScriptLoad, idleKinds[p.Spec.Name])
}
