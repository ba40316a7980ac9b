package replica

// metered is a token that wants to know whether its own command was expensive. The time until a reply cannot tell,
// because all commands of a turn wait for each other, and reading a clock would cost more than most of them.
type metered interface {
	// Worked reports the work of the command or query, in about ns.
	Worked(work int64)
}

// leastMetered is the work below which no token hears of it.
const leastMetered = 10_000

// reportWork passes the work of an expensive command to its token.
func reportWork(t Token, work int64) {
	if m, ok := driverToken(t).(metered); ok {
		m.Worked(work)
	}
}
