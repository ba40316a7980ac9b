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
	{"a large write begins although a key has changed", undoPackage + "/staged.go",
		"if ready && len(run) > 1 && w.guarded {", "if ready && len(run) > 1 && w.guarded && !MUTANT {",
		"cmd/diskvctl", "TestUndoDeletesLastInALargeWrite"},
	{"two runs both merge", undoPackage + "/merge.go",
		"guard.Keys = []string{receiptOf(e)}", "guard.Keys = []string{receiptOf(e)}; if MUTANT { guard.Keys = nil }",
		"cmd/diskvctl", "TestUndoMergesEachTypeOnce"},
}
