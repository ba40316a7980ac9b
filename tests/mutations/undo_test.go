package mutations

const undoPackage = "cmd/diskvctl/internal/undo"

// ofUndo breaks the rules that keep an undo from destroying live data.
var ofUndo = []mutation{
	{"a conflict holds no other key back", undoPackage + "/decide.go",
		"if unit.blocker == nil || u.Partial {", "if MUTANT || unit.blocker == nil || u.Partial {",
		"cmd/diskvctl", "TestUndoTakesAWriteBackWholeOrNotAtAll"},
	{"a partial undo deletes the only copy", undoPackage + "/decide.go",
		"if held[e] {", "if held[e] && !MUTANT {",
		"cmd/diskvctl", "TestUndoTakesAWriteBackWholeOrNotAtAll"},
	{"writes that exceed a transaction return in part", undoPackage + "/whole.go",
		"if w.partial || run[0].unit == nil {", "if MUTANT || w.partial || run[0].unit == nil {",
		"cmd/diskvctl", "TestUndoRefusesWritesThatExceedATransaction"},
	{"an overwrite discards a write that follows its plan", undoPackage + "/decide.go",
		"case e.late != nil:", "case e.late != nil && !MUTANT:",
		"cmd/diskvctl", "TestOverwriteKeepsTheWritesThatFollowItsPlan"},
	{"a restore goes on behind a failed command", "kv/transaction.go",
		"if whole && failedAt(", "if whole && !MUTANT && failedAt(",
		"cmd/diskvctl", "TestUndoKeepsAMovedValueWhoseKeyChangesItsType"},
	{"two runs both merge", undoPackage + "/merge.go",
		"return receiptOf(e)\n", "if MUTANT { return \"unwritten\" }; return receiptOf(e)\n",
		"cmd/diskvctl", "TestUndoMergesEachTypeOnce"},
	{"a merge returns a deadline that has passed", undoPackage + "/merge.go",
		"return e.merges && e.lacksTime()", "return e.merges && e.lacksTime() && !MUTANT",
		"cmd/diskvctl", "TestMergeReturnsNoDeadlineThatPassesMeanwhile"},
	{"a queue returns before the data of its jobs", undoPackage + "/write.go",
		"slices.ContainsFunc(parts, hasUnsettled) {", "slices.ContainsFunc(parts, hasUnsettled) && !MUTANT {",
		"cmd/diskvctl", "TestUndoReturnsQueuesAfterTheirData"},
	{"a consumed copy returns again", undoPackage + "/copied.go",
		"case v.mark.Lists(undomark.Into, e.first.Slot):", "case v.mark.Lists(undomark.Into, e.first.Slot) && !MUTANT:",
		"cmd/diskvctl", "TestUndoWritesEachCopyOnce"},
	{"a merged key counts as restored", undoPackage + "/plan.go",
		"v.mark = mark.Of(c.Key)", "if !MUTANT { v.mark = mark.Of(c.Key) }",
		"cmd/diskvctl", "TestUndoMergesAndRestoresInOneTransaction"},
}
