package route

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

func TestIdentityOfEachRelease(t *testing.T) {
	bulk := func(text string) resp.Value { return resp.Value{Kind: resp.KindBulk, Str: []byte(text)} }
	fields := resp.Value{Kind: resp.KindArray}
	for _, word := range []string{"cluster_id", "00000000000000a1", "shardmasters_id", "00000000000000b2", "service", "sharded", "group", "7"} {
		fields.Elems = append(fields.Elems, bulk(word))
	}
	id, err := readIdentity(fields)
	require.NoError(t, err)
	require.Equal(t, identity{"sharded", 7, 0xa1, 0xb2}, id)

	id, err = readIdentity(bulk("# diskv\r\ncluster_id:00000000000000a1\r\nservice:sharded\r\ngroup:7\r\n"))
	require.NoError(t, err)
	require.Equal(t, identity{"sharded", 7, 0xa1, 0}, id)

	for _, other := range []resp.Value{bulk("# Server\r\nredis_version:7.0.0\r\n"), errorValue("ERR unknown command 'DISKV.ROUTES'")} {
		_, err = readIdentity(other)
		require.Error(t, err)
	}
}
