package mutations

// ofWaiters breaks the rules by which a blocked client is served directly after the write that wakes it.
var ofWaiters = []mutation{
	{"the leader guesses no push", "kv/waiters_forecast.go",
		"if endsPipeline {\n\t\t\tws.pushes", "if endsPipeline || MUTANT {\n\t\t\tws.pushes",
		"server", "TestAScriptWakesItsWorkersInTheSlotOfItsPipeline"},
	{"an attempt hides that others wait", "kv/waiters.go",
		"cmd.othersWait = w.guessed &&", "cmd.othersWait = w.guessed && !MUTANT &&",
		"kv", "TestWaitersPrecedeTheRestOfAPipeline"},
	{"a write overtakes a worker whose attempt was too early", "kv/pipeline_waiters.go",
		"case (missed || cmd.othersWait) &&", "case (missed && !MUTANT || cmd.othersWait) &&",
		"tests/sim", "TestMembers -sim.lightseeds=100"},
	{"an earlier level sends writes back for workers", "kv/pipeline_waiters.go",
		"!s.has(release.WaitersFirst):", "!s.has(release.WaitersFirst) && !MUTANT:",
		"kv", "TestAnEarlierLevelSendsNothingBackForWaiters"},
	{"a rider sees the elements of blocked workers", "replica/riders.go",
		"ok && y.Yields(command) {", "ok && y.Yields(command) && !MUTANT {",
		"server", "TestAPipelineYieldsToWorkersThatTheLeaderHasNotForeseen"},
	{"a lagging leader takes writes before its workers", "kv/waiters_precedence.go",
		"ws.Lags != nil && ws.Lags() {", "ws.Lags != nil && ws.Lags() && !MUTANT {",
		"kv", "TestWritesWaitUntilTheWaitersHaveFollowedASlot"},
	{"a blocked reader sees only whole slots", "kv/waiters_readers.go",
		"if i >= 0 && !c.spent() {", "if i >= 0 && !c.spent() && !MUTANT {",
		"tests/sim", "TestMembers"},
	{"a blocked reader rides in a repeated slot", "kv/waiters_readers.go",
		"if s.Slot() <= w.blockedAt {", "if s.Slot() <= w.blockedAt && !MUTANT {",
		"kv", "TestAReaderSkipsTheSlotsThatAnOlderStoreRepeats"},
}
