package inspect

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
)

func TestDatabasesInDumpsAndCommands(t *testing.T) {
	store, d := kv.New(), describer{show: -1}
	store.Begin(1, 1)
	var lines []string
	for _, line := range []string{"DISKV.SETTINGS notify-keyspace-events KA", "SCRIPT LOAD return", "MSET a 1 gone 1", "DEL gone", "DISKV.DB 3 SET b 2"} {
		p, refusal := kv.Prepare(bytes.Fields([]byte(line)))
		require.Nil(t, refusal)
		encoded := p.Command.Append(nil)
		store.Apply(nil, encoded)
		lines = append(lines, new(d.command(encoded)).line(&palette{}))
	}
	require.NoError(t, store.Image().Records(func(b []byte) error {
		return d.image(0, b, 0, func(r *Record) error {
			if r.Item != nil {
				lines = append(lines, strings.Join(r.Item.words(), " "))
			}
			return nil
		})
	}))
	require.Subset(t, lines, []string{"SET b 2 [db 3]", "a 1 type string shard 15495 since slot 1", "b 2 type string shard 3300 db 3 since slot 1"})

	var out strings.Builder
	_, err := (&Replayed{image: store.Image()}).WriteCommands(&out, Selection{})
	require.NoError(t, err)
	require.Equal(t, strings.Fields("*3 $3 SET $1 a $1 1 *2 $6 SELECT $1 3 *3 $3 SET $1 b $1 2"), strings.Fields(out.String()))
}
