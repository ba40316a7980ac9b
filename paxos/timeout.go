package paxos

import "time"

// SetElectionTimeout replaces Config.ElectionTimeout. A timer that is running keeps its end.
func (c *Core) SetElectionTimeout(d time.Duration) { c.cfg.ElectionTimeout = d }
