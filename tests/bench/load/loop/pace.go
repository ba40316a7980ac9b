package loop

import (
	"context"
	"math/rand/v2"
	"time"
)

// pace is the schedule of one client under [Options.Rate]. Its gaps are random, like those between independent users.
type pace struct {
	gap    float64 // mean, in ns; 0: no schedule
	due    time.Time
	chance *rand.Rand
}

func newPace(o Options, client int) *pace {
	if o.Rate == 0 {
		return &pace{}
	}
	gap := float64(time.Second) * float64(o.Clients*o.Pipeline) / float64(o.Rate)
	return &pace{gap: gap, due: time.Now(), chance: rand.New(rand.NewPCG(uint64(client), 1))}
}

// await waits until the next requests are due, and returns the start of their latency. That start is in the past if
// earlier replies have delayed the client.
func (p *pace) await(ctx context.Context) time.Time {
	if p.gap == 0 {
		return time.Now()
	}
	p.due = p.due.Add(time.Duration(p.chance.ExpFloat64() * p.gap))
	wait := time.Until(p.due)
	if wait <= 0 {
		return p.due
	}
	select {
	case <-time.After(wait):
	case <-ctx.Done():
	}
	return time.Now()
}
