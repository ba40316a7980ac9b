package mutations

// ofClusterClients breaks the rules that keep replies right across members and groups, outside the log.
var ofClusterClients = []mutation{
	{"a scan passes over a frozen shard", "server/internal/pipeline/checks.go",
		"passed < movingShards && e.mayMissShards(req):", "passed < movingShards && !MUTANT && e.mayMissShards(req):",
		"server", "TestTheKeysOfAGroupLackNoFrozenShard"},
	{"a group that has missed a flush supplies a script", "server/internal/pipeline/script_sources.go",
		"case reply.Elems[1].Int < flushed,", "case reply.Elems[1].Int < flushed && !MUTANT,",
		"server", "TestAGroupThatHasLeftBringsNoFlushedScriptBack"},
	{"a script is stored before a missed flush", "server/internal/pipeline/programs.go",
		"uses = uses || mayStoreScript(req)", "uses = uses || mayStoreScript(req) && !MUTANT",
		"server", "TestAGroupThatHasLeftSharesAScriptAgainAfterAFlush"},
	{"a member trusts its shared scripts after a missed flush", "server/internal/pipeline/script_sources.go",
		"Sharded() && !r.Paused() {", "Sharded() && !r.Paused() && !MUTANT {",
		"server", "TestAMemberThatHasMissedAFlushSharesItsScriptsAgain"},
	{"a silent member of another group has no subscribers", "server/internal/pipeline/audience_groups.go",
		"if !complete {", "if !complete && !MUTANT {",
		"server", "TestAScriptCountsTheSubscribersOfASilentMemberOfAnotherGroup"},
	{"a group returns on an outdated standing", "shard/migrate/configs.go",
		"if is && !was && (", "if is && !was && !MUTANT && (",
		"server", "TestADrainedGroupLeavesItsNumberToNewMachines"},
	{"a subscription does not wait for the calls of other groups", "server/internal/handlers/subscribe.go",
		"&& m.Subscribers.ToldLately() {", "&& m.Subscribers.ToldLately() && !MUTANT {",
		"server", "TestASubscriptionWaitsForTheScriptsThatLackIt"},
}
