package inspect

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
)

func TestScriptsOfASnapshotAreShown(t *testing.T) {
	s := kv.New()
	s.Apply(nil, (&kv.Command{Args: [][]byte{[]byte("SCRIPT"), []byte("LOAD"), []byte("return 1")}}).Append(nil))
	d := describer{show: -1}
	var sources []string
	require.NoError(t, s.Image().Records(func(b []byte) error {
		return d.image(1, b, 0, func(r *Record) error {
			if r.Kind == KindScript {
				sources = append(sources, r.Source.String())
			}
			return nil
		})
	}))
	require.Equal(t, []string{`"return 1"`}, sources)
}
