package mutations

// ofRestores breaks the rules of docs/dev/protocol.md, "Restoring".
var ofRestores = []mutation{
	{"a restored member votes at once", "replica/restored.go",
		"founders := paxos.FirstMembers(d.self.Size)", "if MUTANT { return true }; founders := paxos.FirstMembers(d.self.Size)",
		"replica", "TestRepeatedRestoreLosesNoWrite"},
	{"a restored majority begins", "replica/restored.go",
		"if d.hellos[id].echo != want {", "if d.hellos[id].echo != want && !(MUTANT && d.hellos[id].nonce == 0) {",
		"replica", "TestRestoredGroupWaitsForAllMembers"},
	{"an old hello counts for a new disk", "replica/restored.go",
		"want = d.echo()", "want = d.echo(); if MUTANT { want = d.hellos[id].echo }",
		"replica", "TestOldHellosReviveNoRestoredVoter"},
	{"a restored member joins a group that has begun without it", "replica/forming.go",
		"case m.Vector[f.self.Index] == f.self.Incarnation:", "case m.Vector[f.self.Index] == f.self.Incarnation || MUTANT:",
		"tests/sim", "TestGroupsMeetRareEvents"},
}

// ofPipelines breaks the rules of docs/dev/protocol.md, "Origins" and "Forwarding".
var ofPipelines = []mutation{
	{"a wait joins a timeout whose barrier has begun", "server/internal/pipeline/timeouts.go",
		"if ts.pending[t.at] == t {", "if ts.pending[t.at] == t && (t.waits == 0 || !MUTANT) {",
		"server/internal/pipeline", "TestWaitsShareABarrierThatBeginsAfterTheirTime"},
	{"the commands of a frame have the same number", "internal/state/origin/replay.go",
		"h.Number++", "if !MUTANT { h.Number++ }",
		"internal/state/origin", "TestPipelineMeansItsCommandsWithConsecutiveNumbers"},
	{"the rest of a run overtakes a blocked client", "replica/intake.go",
		"d.Waiting(); some {", "d.Waiting(); some && !MUTANT {",
		"replica", "TestDispatcherActsBetweenTheStepsOfARun"},
	{"a write overtakes one that has missed its shard", "kv/pipeline.go",
		"case cmd.Follows:", "case cmd.Follows && !MUTANT:",
		"tests/sim", "TestGroupsMeetRareEvents"},
}
