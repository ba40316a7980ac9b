package config

import (
	"time"

	"diskv/paxos"
)

// A group with old data needs these until it has replayed its log, and has risen to the floor.

// EarlierMaxMemory returns the limit that counts below feature level 0.3. The default was three quarters then, and saw only
// earlierMemory. The upgrade of a group must not lower it, or a cache would evict stored keys.
func (o *Options) EarlierMaxMemory() int64 {
	if o.MaxMemoryBytes == DefaultMaxMemory() {
		return earlierMemory() / 4 * 3
	}
	return o.MaxMemoryBytes
}

// setFirstElectionTimeout raises the default election timeout of feature level 0.1 with MaxValueBytes.
// At that level a value is one entry of the log. A new leader may have to send it again, which delays its heartbeats.
func (o *Options) setFirstElectionTimeout() {
	const timeoutPerMiB = 30 * time.Millisecond
	first := time.Duration(min(o.MaxValueBytes, MaxValueLimit)>>20) * timeoutPerMiB
	if o.Replica.ElectionTimeout == 0 && first > paxos.DefaultElectionTimeout {
		o.Replica.FirstElectionTimeout = first
	}
}
