package route

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/paxos"
)

func FuzzReadVerdict(f *testing.F) {
	f.Add([]byte("*3\r\n:1\r\n$6\r\nonline\r\n$4\r\nfail\r\n"))
	f.Add([]byte("*4\r\n:1\r\n$4\r\nfail\r\n$7\r\ndrained\r\n*2\r\n$0\r\n\r\n$3\r\na:1\r\n"))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		reply, _ := resp.NewReplyReader(bytes.NewReader(encoded), resp.ReplyOptions{}).ReadReply()
		if e := readVerdict(reply, 1); e.health != nil {
			require.LessOrEqual(t, max(len(e.health), len(e.roster)), paxos.MaxReplicas)
			require.Subset(t, GroupHealth{Online, Loading, Failed, Drained}, e.health)
		}
	})
}

func TestVerdictOutlastsALateAnswer(t *testing.T) {
	verdict, begun := GroupHealth{Online, Online, Failed}, time.Unix(1, 0)
	afterSilence := func(leader paxos.ReplicaID, d time.Duration, connected bool) GroupHealth {
		var h healthRecords
		h.note(verdict, 1, begun, true)
		h.note(nil, leader, begun.Add(d), connected)
		return h.own
	}
	require.Equal(t, verdict, afterSilence(1, minFailAfter, true))
	require.Nil(t, afterSilence(1, minFailAfter+1, true))
	require.Nil(t, afterSilence(0, ownHealthTimeout, true), "another leader")
	require.Nil(t, afterSilence(1, ownHealthTimeout, false))
}
