package server_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/process"
)

func TestLoneMemberOfAClusterAcceptsInit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		t.Chdir(t.TempDir()) // socket paths have a low length limit
		n, err := server.Open(server.Options{
			Dir: "data", Listen: "unix:g.sock", Service: paxos.ServiceSharded, Group: 1, Shardmasters: []string{"unix:m.sock"},
			ClusterSecret: "sesame-of-the-members", Password: "sesame", MinFreeBytes: 1, Replica: replica.Options{RequestTimeout: time.Hour},
		})
		require.NoError(t, err)
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		ended := make(chan error)
		go func() { ended <- n.Run(ctx) }()
		defer func() {
			stop()
			require.NoError(t, <-ended)
		}()
		c, err := process.Dial("unix:g.sock")
		require.NoError(t, err)
		defer c.Close()
		for _, command := range [][]string{{"AUTH", "sesame"}, {"DISKV.INIT"}} {
			v, err := c.Do(command...)
			require.NoError(t, err)
			require.NoError(t, v.Err())
		}
	})
}
