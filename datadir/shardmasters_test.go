package datadir

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const shardmastersFile = "given a:1,b:1\ncluster 9f2c41d07be3a815\nnumber 4\naddresses b:1,unix:/d\ne0ab8d8e\n"

func TestShardmastersFormat(t *testing.T) {
	want := &Shardmasters{Given: []string{"a:1", "b:1"}, Cluster: 0x9f2c41d07be3a815, Number: 4, Addresses: []string{"b:1", "unix:/d"}}
	require.Equal(t, shardmastersFile, string(want.encode()))
	got, err := decodeShardmasters([]byte(shardmastersFile))
	require.NoError(t, err)
	require.Equal(t, want, got)
	_, err = decodeShardmasters([]byte(shardmastersFile[:40]))
	require.Error(t, err)
}

func FuzzDecodeShardmasters(f *testing.F) {
	f.Add([]byte(shardmastersFile[:len(shardmastersFile)-sealBytes]))
	f.Fuzz(func(t *testing.T, content []byte) {
		if s, err := decodeShardmasters(seal(content)); err == nil {
			again, err := decodeShardmasters(s.encode())
			require.NoError(t, err)
			require.Equal(t, s, again)
		}
	})
}
