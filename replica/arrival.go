package replica

import (
	"math"
	"time"
)

// arrival says when the newest report of some kind came from a member. The tables of reports, standings and profiles have one in each row.
type arrival struct {
	at    time.Duration
	known bool // one has come
}

func arrivedAt(now time.Duration) arrival { return arrival{at: now, known: true} }

// age returns the time since the arrival. It is beyond any limit if no report has come.
func (a arrival) age(now time.Duration) time.Duration {
	if !a.known {
		return math.MaxInt64
	}
	return now - a.at
}

// fresh reports whether the member is still in the state that it has told.
func (a arrival) fresh(now time.Duration) bool { return a.age(now) < levelFresh }

// counts reports whether the member's resources still count. They outlast a few lost reports.
func (a arrival) counts(now time.Duration) bool { return a.age(now) <= memberReportTimeout }
