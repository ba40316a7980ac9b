package mutations

const spillPackage = "kv/internal/spill"

// ofStubs breaks the invariants of internal/cold that a store keeps.
var ofStubs = []mutation{
	{"a read trusts the bytes of a value file", "internal/cold/fetch.go",
		"if err == nil && !f.Matches(value) {", "if err == nil && !f.Matches(value) && !MUTANT {",
		"kv", "TestDamagedValueNeverBecomesAReply"},
	{"cleaning copies unchecked bytes", spillPackage + "/job.go",
		"m.item.Name().Matches(value) {", "m.item.Name().Matches(value) || MUTANT {",
		"kv", "TestDamagedValueNeverBecomesAReply"},
	{"a peer gives a value of another slot", spillPackage + "/values.go",
		"if it.Changed() != name.Slot ||", "if it.Changed() != name.Slot && !MUTANT ||",
		"kv", "TestDamagedValueNeverBecomesAReply"},
	{"a stub replaces a newer value", spillPackage + "/job.go",
		"return present == viewed", "return present == viewed || MUTANT && present != keyspace.Item{}",
		"kv", "TestSpillLeavesKeysThatHaveChanged"},
	{"a file goes although a stub has moved to another database", spillPackage + "/plan.go",
		"c.live[ref.File] += int64(ref.Length)", "if !MUTANT || h.Index < 16384 { c.live[ref.File] += int64(ref.Length) }",
		"kv", "TestFileStaysWhileAStubHasMovedAway"},
	{"a spill overlooks the shards on their way", "kv/values.go",
		"moving.Handles(state, yield)", "if !MUTANT { moving.Handles(state, yield) }",
		"kv", "TestShardsOnTheirWaySpill"},
	{"a state goes on after a logged step has lacked its value", spillPackage + "/values.go",
		"if step == Logged {", "if step == Logged && !MUTANT {",
		"kv", "TestLoggedStepWithoutItsValueRuinsTheState"},
	{"a price depends on the place of a value", "kv/internal/search/values.go",
		"&& it.MaySpill() {", "&& it.MaySpill() && (!MUTANT || it.Cold()) {",
		"kv", "TestPlaceOfAValueChangesNoOutcome"},
	{"a command loads more than its working memory", "kv/internal/command/load.go",
		"return c.Budget.Hold(n)", "return MUTANT || c.Budget.Hold(n)",
		"kv", "TestColdValuesBoundTheirCommands"},
}
