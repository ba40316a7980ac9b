package monitor

import (
	"fmt"
	"sync/atomic"
	"time"
)

// overrunMemory is the time for which the status page shows a command that was refused for its size.
const overrunMemory = 10 * time.Minute

// overruns counts the commands that were refused for their time or their working memory.
type overruns struct {
	total atomic.Uint64
	last  atomic.Pointer[time.Time]
}

// CountOverrun counts such a command.
func (m *Metrics) CountOverrun() {
	m.overruns.total.Add(1)
	m.overruns.last.Store(new(time.Now()))
}

func (o *overruns) recent() bool {
	last := o.last.Load()
	return last != nil && time.Since(*last) < overrunMemory
}

// overrunProblem completes a sentence about a member.
var overrunProblem = fmt.Sprintf("has refused a command for its time or memory within the last %v minutes", overrunMemory.Minutes())

const overrunRemedy = "Its log names the command and the script. Raise command-time-limit or --max-memory, or split the work."
