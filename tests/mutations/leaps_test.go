package mutations

const clockPackage = "replica/internal/logclock"

// ofLeaps breaks the rules of docs/dev/protocol.md, "Log time".
var ofLeaps = []mutation{
	{"one clock makes log time leap", clockPackage + "/leap.go",
		"\tslices.Sort(walls)\n", "\tslices.Sort(walls)\nif MUTANT { return slices.Max(walls), true }\n",
		"replica", "TestJumpOfAMajorityIsTimeThatHasPassed"},
	{"log time leaps by a year", clockPackage + "/leap.go",
		"|| passed >= maxDown {", "|| passed >= maxDown && !MUTANT {",
		"replica", "TestJumpOfAMajorityIsTimeThatHasPassed"},
	{"a report from before a jump confirms it", clockPackage + "/leap.go",
		"c.jumpedAt = mono", "if !MUTANT { c.jumpedAt = mono }",
		"replica", "TestClocksThatAreWrongInTurnAreNoMajority"},
	{"the return to an earlier offset counts", clockPackage + "/leap.go",
		"if c.peak == (Peak{}) {", "if c.peak == (Peak{}) || MUTANT {",
		"replica", "TestOnlyTimeBeyondTheHighestDateCounts"},
	{"a snapshot forgets the highest date", "replica/history.go",
		"h.Level >= release.DateLeaps {", "h.Level >= release.DateLeaps && !MUTANT {",
		"replica", "TestOnlyTimeBeyondTheHighestDateCounts"},
	{"requests overtake a leap", "replica/replica.go",
		"return r.clock.Doubts() ||", "return r.clock.Doubts() && !MUTANT ||",
		"replica", "TestRequestsAfterASleepWaitForTheLeap"},
	{"log time leaps beyond the bound of a lease", "replica/clock.go",
		"|| r.core.Lent() {", "|| r.core.Lent() && !MUTANT {",
		"replica", "TestLeapWaitsForTheEndOfLeases"},
	{"a leap ends the sessions", "kv/session.go",
		"func (s *Store) Leap(by time.Duration) {", "func (s *Store) Leap(by time.Duration) { if MUTANT { return }",
		"kv", "TestLeapEndsKeysAndNoSession"},
}
