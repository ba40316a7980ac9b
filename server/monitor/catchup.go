package monitor

import (
	"fmt"
	"sync"
	"time"

	"diskv/paxos"
)

// catchUp decides whether a member has caught up with its group since its start. Until then,
// the stop of another member may pause all writes.
//
// A follower of a busy group always lags, so the commit index of the previous check is enough.
// The decision is final: load must not take members out of service.
type catchUp struct {
	mu       sync.Mutex
	previous *paxos.Slot // the leader's commit index at the previous check, if any
	done     bool
	needed   bool // see settle
}

// check compares the applied slot with the leader's commit index.
func (c *catchUp) check(applied, commit paxos.Slot) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.done = c.done || applied >= commit || c.previous != nil && applied >= *c.previous
	c.previous = &commit
	if !c.done {
		return fmt.Errorf("this member is catching up, at slot %d", applied)
	}
	return nil
}

// settle keeps a member unready for a period after its start, which paces a rolling upgrade while
// caches still have its old address. A member that is the first leader it has seen does not wait: its
// group had none, and clients need it at once. That exception is final.
func (c *catchUp) settle(uptime, period time.Duration, firstLeader bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.needed = c.needed || firstLeader
	if uptime < period && !c.needed {
		return fmt.Errorf("this member started less than %v ago", period)
	}
	return nil
}
