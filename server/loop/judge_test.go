package loop

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/diskspace"
	"diskv/kv"
)

func TestOneVerdictDecidesOnAWriteOfALowDisk(t *testing.T) {
	g := newRig(t, setup{})
	m := g.leader()
	m.do("RPUSH", "jobs", "a")
	m.facts.LowDiskError = "MISCONF the disk is low"
	m.Measured(1<<29, 1<<30)
	g.run(time.Second)
	judge := func(line string, w diskspace.Write) diskspace.Verdict {
		p, _ := kv.Prepare(bytesOf(strings.Fields(line)...))
		w.Command = p.Command.Append(nil)
		w.IsPlain = true
		verdict, refusal := m.Dispatcher().Judge(w)
		require.Equal(t, verdict == diskspace.Refuse, strings.HasPrefix(refusal, "MISCONF "), line)
		return verdict
	}
	idle := "LREM jobs 0 " + strings.Repeat("x", 1<<20)
	require.Equal(t, diskspace.Refuse, judge("RPUSH jobs b", diskspace.Write{}))
	for range 4 {
		require.Equal(t, diskspace.Try, judge(idle, diskspace.Write{MayTry: true}))
		require.Equal(t, diskspace.Wait, judge(idle, diskspace.Write{IsBehind: true}))
		require.Equal(t, diskspace.Log, judge(idle, diskspace.Write{}), "only this verdict counts")
	}
	require.Equal(t, diskspace.Refuse, judge(idle, diskspace.Write{}))
	require.Equal(t, diskspace.Try, judge(idle, diskspace.Write{MayTry: true}))
	require.Equal(t, diskspace.Log, judge("LREM jobs 0 a", diskspace.Write{}), "it drains the queue")

	m.Measured(1<<29, 1<<30) // the writes above have reached the disk
	m.Measured(1<<20, 1<<25)
	require.Equal(t, diskspace.Wait, judge("LPOP jobs", diskspace.Write{IsPatient: true}), "a snapshot may free the log")
	require.Equal(t, diskspace.Refuse, judge("LPOP jobs", diskspace.Write{}))
	require.Equal(t, diskspace.Log, judge("DEL jobs", diskspace.Write{}))
}
