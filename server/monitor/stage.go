package monitor

import (
	"slices"
	"time"

	"diskv/server/node"
)

// Stage is a part of the way from a command to its reply.
type Stage uint8

// The stages. docs/monitoring.md names their usual causes.
const (
	StageQueue   Stage = iota // the wait for the event loop
	StageDisk                 // the wait for syncs of this member's log
	StageQuorum               // the further wait for a majority
	StageExecute              // work on this command and on others meanwhile
	StageReply                // the wait of the reply for its connection
	StageForward              // the wait for the member that executes the command
	numStages
)

func (s Stage) String() string {
	return [numStages]string{"queue", "disk", "quorum", "execute", "reply", "forward"}[s]
}

// Stages holds the time of a command in each stage.
type Stages [numStages]time.Duration

// StagesOf divides the time of a command that passed the event loop. Both times are uptimes.
func StagesOf(arrived time.Duration, t node.Timing, answered time.Duration) Stages {
	if t.Begun < arrived { // the time of a blocked command begins after its wait
		return Stages{StageReply: answered - arrived}
	}
	return Stages{
		StageQueue: t.Begun - arrived, StageDisk: t.Disk, StageQuorum: t.Quorum,
		StageExecute: t.Ended - t.Begun - t.Disk - t.Quorum, StageReply: answered - t.Ended,
	}
}

// Slowest returns the stage with the most time.
func (s Stages) Slowest() Stage { return Stage(slices.Index(s[:], slices.Max(s[:]))) }

// Total returns the time of all stages.
func (s Stages) Total() (sum time.Duration) {
	for _, d := range s {
		sum += d
	}
	return sum
}
