package route

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

func TestOnlyARecentReleaseHasAnIdentity(t *testing.T) {
	bulk := func(text string) resp.Value { return resp.Value{Kind: resp.KindBulk, Str: []byte(text)} }
	fields := resp.Value{Kind: resp.KindArray}
	for _, word := range []string{"cluster_id", "00000000000000a1", "shardmasters_id", "00000000000000b2", "service", "sharded", "group", "7"} {
		fields.Elems = append(fields.Elems, bulk(word))
	}
	supporting := func(level string) resp.Value {
		return resp.Value{Kind: resp.KindArray, Elems: slices.Concat(fields.Elems, []resp.Value{bulk("supported_level"), bulk(level)})}
	}
	id, err := readIdentity(supporting("0.7"))
	require.NoError(t, err)
	require.Equal(t, identity{"sharded", 7, 0xa1, 0xb2}, id)

	for _, old := range []resp.Value{supporting("0.6"), fields, errorValue("ERR wrong number of arguments for 'diskv.routes' command")} {
		_, err = readIdentity(old)
		require.ErrorContains(t, err, "stop all members of its group and start them with diskv")
	}

	for _, other := range []resp.Value{bulk("# Server\r\nredis_version:7.0.0\r\n"), errorValue("ERR unknown command 'DISKV.ROUTES'")} {
		_, err = readIdentity(other)
		require.Error(t, err)
		require.NotErrorIs(t, err, errOldRelease)
	}
}
