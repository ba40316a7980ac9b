package mutations

// ofCaches breaks the rules of docs/dev/protocol.md, "Transactions" and "Invalidation".
var ofCaches = []mutation{
	{"a removal leaves no tombstone", "kv/internal/keyspace/tombstones.go",
		"s.Tombstones.add(of, s.Slot)", "if !MUTANT { s.Tombstones.add(of, s.Slot) }",
		"kv", "TestTransactionDependsOnWatchedKeys"},
	{"a member that is cut off leaves the caches alone", "internal/redis/tracking/outdated.go",
		"if !cutOff {", "if !cutOff || MUTANT {",
		"tests/sim", "TestSim -sim.seeds=5"},
	{"NOLOOP skips the changes of others", "internal/redis/tracking/table.go",
		"if tr != skip && !t.removed(tr) {", "if tr != skip && !t.removed(tr) && !(MUTANT && tr.noLoop) {",
		"tests/sim", "TestSim -sim.seeds=5"},
}
