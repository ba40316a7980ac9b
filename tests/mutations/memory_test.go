package mutations

// ofMemory breaks the rules of docs/dev/limits.md, "Memory".
var ofMemory = []mutation{
	{"no account overdraws", "server/internal/mempool/account.go",
		"if q.overdrawn != nil {", "if q.overdrawn != nil || MUTANT {",
		"server/internal/mempool", "TestThePoolKeepsItsBoundMakesProgressAndEndsEmpty"},
	{"nobody takes over the overdraft of an account that changes its kind", "server/internal/mempool/account.go",
		"a.pool.admit(former)", "if !MUTANT { a.pool.admit(former) }",
		"server/internal/mempool", "TestThePoolKeepsItsBoundMakesProgressAndEndsEmpty"},
	{"clients wait for a stalled sender", "server/internal/conn/stalled.go",
		"if !a.setAside && ", "if !MUTANT && !a.setAside && ",
		"server/internal/conn", "TestASlowSenderGivesUpItsMemory"},
	{"a transaction without memory stays there", "server/internal/session/queue.go",
		"; added {", "; added || MUTANT {",
		"server/internal/session", "TestAQueueWithoutMemoryKeepsItsCommands"},
}
