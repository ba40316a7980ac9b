package mutations

// ofCallOffs breaks the rules of docs/dev/protocol.md, "Calling a move off".
var ofCallOffs = []mutation{
	{"the answer to a question from before a call-off restarts the stream", "shard/migrate/streams.go",
		"gone(err, s.from) && !outdated {", "gone(err, s.from) && (!outdated || MUTANT) {",
		"shard/migrate", "TestGoneCountsOnlyForThePresentCursor"},
	{"a target installs a batch that it has called off", "kv/internal/sharding/calloff.go",
		"in.cursor = position{batch: floor}.encode()", "if !MUTANT { in.cursor = position{batch: floor}.encode() }",
		"kv/internal/sharding", "TestACalledOffShardReturnsAndMovesAgain"},
	{"a move fills its target", "kv/shard_intake.go",
		"return limit - clientsShare(limit) - used", "if MUTANT { return limit - used }; return limit - clientsShare(limit) - used",
		"cmd/diskvctl", "TestADrainThatDoesNotFitLeavesItsReceiverWritable"},
	{"a move fills a low disk", "shard/migrate/streams.go",
		"return !m.disk.Low", "return !m.disk.Low || MUTANT",
		"shard/migrate", "TestALowDiskStopsABatch"},
	{"a late thaw takes a later batch", "kv/internal/sharding/calloff.go",
		"o.batch < a.Floor &&", "(o.batch < a.Floor || MUTANT) &&",
		"kv/internal/sharding", "TestACalledOffShardReturnsAndMovesAgain"},
	{"an installed shard thaws", "kv/internal/sharding/calloff.go",
		"&& a.awaits(id)", "&& (a.awaits(id) || MUTANT)",
		"kv/internal/sharding", "TestOnlyAnAwaitedShardThaws"},
	{"a sealed batch thaws", "kv/internal/sharding/calloff.go",
		"&& !o.sealed", "&& (!o.sealed || MUTANT)",
		"kv/internal/sharding", "TestASealedBatchNeverThaws"},
	{"a restarted stream forgets its floor", "kv/internal/sharding/recovery.go",
		"s.incoming[again].floor = in.floor", "if !MUTANT { s.incoming[again].floor = in.floor }",
		"kv/internal/sharding", "TestARestartedStreamKeepsItsFloor"},
}
