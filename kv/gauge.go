package kv

import (
	"bytes"

	"diskv/kv/internal/inspect"
)

// gaugeBytes is the memory at which a [Gauge] replaces its sandbox.
const gaugeBytes = 4 << 20

// Gauge measures the data of another server as a group would count it. The length of the commands would miss deadlines and
// the layout of collections. So it executes them in a sandbox, which it replaces before that grows large.
type Gauge struct {
	// Memory is the used_memory that the data would add to a group.
	Memory int64
	// Sparable is the part of it that would not count toward the data limit with values-on-disk.
	Sparable int64
	// Guessed is the part of it that is not exact, because a whole collection has another layout than its pieces.
	Guessed int64

	sandbox     *Sandbox
	key         []byte // of the last command
	keySparable int64  // its part of Sparable
	split       bool   // it began in an earlier sandbox, so it is larger than it looks
}

// NewGauge returns an empty gauge at a time in Unix ms.
func NewGauge(now int64) *Gauge { return &Gauge{sandbox: NewSandbox(now)} }

// Add executes a command in a database. If it needs no earlier one, the gauge may forget those first.
func (g *Gauge) Add(db int, args [][]byte, independent bool) error {
	key := args[min(1, len(args)-1)]
	continues := bytes.Equal(key, g.key)
	if !continues {
		g.key = append(g.key[:0], key...)
		g.keySparable = 0
		g.split = false
	}
	if independent && g.sandbox.Memory() > gaugeBytes && g.keySparable == 0 {
		if continues {
			g.Guessed += g.sandbox.Memory()
		}
		g.split = continues
		g.sandbox = g.sandbox.Emptied()
	}
	sums := &g.sandbox.store.space.Spillable
	memory, sparable := g.sandbox.Memory(), sums.Spared()
	err := g.sandbox.Do(db, args)
	g.Memory += g.sandbox.Memory() - memory
	if !g.split {
		g.keySparable += sums.Spared() - sparable
		g.Sparable += sums.Spared() - sparable
	}
	return err
}

// SparedOfList estimates the part of a growing list that a value of list-spill-bytes keeps from counting toward the data limit.
func SparedOfList(bytes, listSpillBytes int64) int64 {
	return inspect.SparedOfList(bytes, listSpillBytes)
}
