package route

import (
	"context"
	"sync"
	"time"
)

const (
	// maxReport is in bytes. A shardmaster's report lists the addresses of the largest config.
	maxReport = 4 << 20
	// parallelReports bounds the requests of all callers together. The log must never lack a file.
	parallelReports = 32
	// reportTimeout limits the wait for one member.
	reportTimeout = 1500 * time.Millisecond
)

// Reports sends DISKV.REPORT to members in parallel. It calls take once for each address,
// one call at a time, and returns after the last one.
func (rt *Router) Reports(ctx context.Context, addrs []string, topic string, take func(addr string, report []byte, err error)) {
	var asking sync.WaitGroup
	var taking sync.Mutex
	for _, addr := range addrs {
		rt.reporting <- struct{}{}
		asking.Go(func() {
			defer func() { <-rt.reporting }()
			report, err := rt.report(ctx, addr, topic)
			if len(addrs) > parallelReports {
				rt.reportLinks.closeIdle(time.Now())
			}
			taking.Lock()
			defer taking.Unlock()
			take(addr, report, err)
		})
	}
	asking.Wait()
}

func (rt *Router) report(ctx context.Context, addr, topic string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	defer context.AfterFunc(rt.ctx, cancel)()
	v, err := rt.reportLinks.call(ctx, addr, [][]byte{[]byte("DISKV.REPORT"), []byte(topic)})
	if err != nil {
		return nil, err
	}
	return v.Str, v.Err()
}
