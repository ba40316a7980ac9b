package replica

import (
	"math"
	"time"
)

// reportTime says when the newest report of some kind came from a member. The tables of reports, standings and profiles have one in each row.
type reportTime struct {
	at    time.Duration
	known bool // one has come
}

func reportedAt(now time.Duration) reportTime { return reportTime{at: now, known: true} }

// age returns the time since the arrival. It is beyond any limit if no report has come.
func (a reportTime) age(now time.Duration) time.Duration {
	if !a.known {
		return math.MaxInt64
	}
	return now - a.at
}

// fresh reports whether the member is still in the state that it has told.
func (a reportTime) fresh(now time.Duration) bool { return a.age(now) < levelFresh }

// counts reports whether the member's resources still count. They outlast a few lost reports.
func (a reportTime) counts(now time.Duration) bool { return a.age(now) <= memberReportTimeout }
