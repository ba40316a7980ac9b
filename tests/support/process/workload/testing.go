package workload

import (
	"context"
	"fmt"
	"testing"
	"time"

	"diskv/client"
	"diskv/tests/support/process"
	"diskv/tests/support/seed"
)

// TestLoad is the load of a test. Every operation must succeed, despite all faults.
type TestLoad struct {
	*Load
	tb testing.TB
}

// StartTest starts goroutines that share a Go client. A violation fails the test.
func StartTest(tb testing.TB, c *client.Client, clients int) *TestLoad {
	tb.Helper()
	ctx, abort := context.WithCancel(tb.Context())
	violate := func(v *Violation) {
		if ctx.Err() == nil {
			tb.Error(v.Details())
		}
		abort()
	}
	l := Start(ctx, Options{
		Client: c, Clients: clients, Pause: 10 * time.Millisecond, Timeout: process.Patience, Seed: seed.Of(tb),
		Violate: violate,
		Record: func(o Op) {
			if o.Outcome != OK {
				violate(&Violation{Kind: "service", Text: fmt.Sprintf("key %s: %v", o.Key, &o)})
			}
		},
	})
	tb.Cleanup(l.Stop)
	return &TestLoad{l, tb}
}

// AwaitWrites waits for n more acknowledged writes.
func (l *TestLoad) AwaitWrites(n int64) {
	l.tb.Helper()
	ctx, cancel := context.WithTimeout(l.ctx, process.Patience)
	defer cancel()
	for want := l.Writes() + n; l.Writes() < want; {
		if !process.Sleep(ctx, 5*time.Millisecond) {
			l.tb.Fatalf("%d of %d writes were not acknowledged", want-l.Writes(), n)
		}
	}
}
