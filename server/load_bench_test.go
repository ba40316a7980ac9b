package server

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/replica"
)

// BenchmarkReplay measures a restart that replays its log through wal, replica and
// state machine. Each record has about 100 bytes and its own slot.
func BenchmarkReplay(b *testing.B) {
	const records = 300_000
	o := Options{
		Dir: b.TempDir(), Listen: "127.0.0.1:0", Group: 1, Logger: slog.New(slog.DiscardHandler),
		Replica: replica.Options{MaxBatchBytes: 1, MaxUnsynced: 4096, SnapshotMinBytes: 1 << 40, RequestTimeout: time.Hour},
	}
	fillLog(b, o, records)
	var spent time.Duration
	for b.Loop() {
		begun := time.Now()
		n, err := Open(o)
		require.NoError(b, err)
		spent += time.Since(begun)
		require.GreaterOrEqual(b, uint64(n.Recovered().Last), uint64(records))
		n.Close()
	}
	b.ReportMetric(records*float64(b.N)/spent.Seconds(), "records/s")
}

// fillLog runs a single node until its log holds enough slots with one command each.
func fillLog(b *testing.B, o Options, records int) {
	b.Helper()
	n, err := Open(o)
	require.NoError(b, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- Run(ctx, n) }()
	require.Eventually(b, func() bool { return n.router.View().Leading }, 5*time.Second, time.Millisecond)
	for done := 0; done < records; {
		replies := make(outcomes, min(10_000, records-done))
		for range cap(replies) {
			p, refusal := kv.Prepare([][]byte{[]byte("SET"), fmt.Appendf(nil, "key:%08d", done%100_000), make([]byte, 20)})
			require.Nil(b, refusal)
			require.True(b, n.node.Post(func(r *replica.Replica) { r.Propose(replies, p.Command.Append(nil)) }))
			done++
		}
		for range cap(replies) {
			require.Equal(b, replica.Done, <-replies)
		}
	}
	cancel()
	require.NoError(b, <-ended)
}

type outcomes chan replica.Outcome

func (o outcomes) Finish(r replica.Reply) { o <- r.Outcome }
