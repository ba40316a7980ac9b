package replica

// An obstacle is the reason why a query gets no reply at its turn. [Replica.checkQuery] finds those before the machine
// runs, [Replica.runQuery] those after it, and [reads.divert] takes the query to the place where it waits.
type obstacle struct {
	kind obstacleKind
	why  ReadPath // the lease does not suffice, for needsReadIndex
}

type obstacleKind uint8

const (
	noObstacle     obstacleKind = iota
	machineDropped              // the state is being replaced
	needsReadIndex              // the lease does not cover the query
	needsSlots                  // an early query reads a key that an unapplied slot may change
	needsValue                  // the query has missed a value on disk
	allowanceSpent              // the earlier replies have taken the allowance

	// A client gets its replies in order, so a query follows an earlier one of its allowance that waits.
	behindDisk
	behindTimeEntry
	behindParked
)

// queueObstacle returns the obstacle that the earlier queries of an allowance are for the next one.
func (a *Allowance) queueObstacle() obstacleKind {
	switch {
	case a.cold != nil && !a.cold.resumed:
		return behindDisk
	case a.held:
		return behindTimeEntry
	case len(a.parked) > 0:
		return behindParked
	case a.spent():
		return allowanceSpent
	}
	return noObstacle
}

// divert takes a query with an obstacle to the stage that removes it, or defers the query.
func (rs *reads) divert(q *query, o obstacle, leading bool) {
	switch a := q.allow; o.kind {
	case needsReadIndex:
		rs.ask(*q, o.why, leading)
	case needsSlots:
		rs.cold.hold(*q, q.after)
	case needsValue:
		rs.cold.hold(*q, 0)
	case allowanceSpent:
		rs.out.reply(q.token, Deferred, nil)
	case behindDisk:
		a.cold.queries = append(a.cold.queries, *q)
	case behindTimeEntry:
		rs.timeEntry.held = append(rs.timeEntry.held, *q)
	case behindParked:
		a.parked = append(a.parked, *q)
	default:
		panic("replica: no stage removes the obstacle of a query")
	}
}
