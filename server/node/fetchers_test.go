package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
)

// sleepingJob is a read that takes its time.
type sleepingJob time.Duration

func (j sleepingJob) Work() { time.Sleep(time.Duration(j)) }

func TestHungFetchesStopNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		notices := make(chan struct{}, 1)
		p := fetchers{notify: func() { notices <- struct{}{} }}
		var jobs []cold.Job
		for range maxFetchers - 1 {
			jobs = append(jobs, sleepingJob(0), sleepingJob(time.Hour))
		}
		p.add(jobs)
		for _, want := range []sleepingJob{0, sleepingJob(time.Hour)} {
			want.Work()
			synctest.Wait()
			require.Len(t, notices, 1, "one round takes them all")
			<-notices
			done := p.take()
			require.Len(t, done, maxFetchers-1)
			require.Equal(t, want, done[0])
		}
		p.close()
		require.Zero(t, p.workers)
	})
}
