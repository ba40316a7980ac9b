package mutations

const (
	valuefile = "datadir/internal/valuefile"
	transfer  = "datadir/internal/transfer"
)

// ofValueFiles breaks the rules of docs/dev/format.md, "Value files".
var ofValueFiles = []mutation{
	{"a value file has no fsync", valuefile + "/writer.go",
		"err := o.file.Sync();", "err := func() error { if MUTANT { return nil }; return o.file.Sync() }();",
		valuefile, "TestFinishedFileIsDurable"},
	{"the name of a value file has no fsync", valuefile + "/disk.go",
		"err = w.disk.FS.SyncDir(w.disk.Dir)", "if !MUTANT { err = w.disk.FS.SyncDir(w.disk.Dir) }",
		valuefile, "TestFinishedFileIsDurable"},
	{"a value file is not read back", valuefile + "/writer.go",
		"o.file.DropCache()", "if MUTANT { return nil }; o.file.DropCache()",
		valuefile, "TestFailedWriteLeavesNoFile"},
	{"a value file in use is removed", valuefile + "/disk.go",
		"f.uses.Load() > 0 || named[id]", "f.uses.Load() > 0 && !MUTANT || named[id]",
		valuefile, "TestSweepRemovesOnlyGarbage"},
	{"a value file goes right after its release", valuefile + "/disk.go",
		"entries, err := d.FS.ReadDir(d.Dir)", "if MUTANT { d.Settle() }; entries, err := d.FS.ReadDir(d.Dir)",
		valuefile, "TestSweepRemovesOnlyGarbage"},
	{"a value file is removed during its write", valuefile + "/disk.go",
		"|| d.writing[id]", "|| d.writing[id] && !MUTANT",
		valuefile, "TestSweepRemovesOnlyGarbage"},
	{"a held snapshot loses its value files", "datadir/values.go",
		"all = append(all, files...)", "if !MUTANT { all = append(all, files...) }",
		"cmd/diskvlog", "TestValueFilesStayForAnUndo"},
	{"a failed start removes value files", "datadir/load.go",
		"d.values.Undo()", "if MUTANT { _ = d.values.sweep() }; d.values.Undo()",
		"server", "TestValueFilesGoOnlyAfterASuccessfulStart"},
	{"a healed snapshot names removed files", valuefile + "/watch.go",
		"err = d.restore(f, vacate)", "err = nil; if !MUTANT { err = d.restore(f, vacate) }",
		valuefile, "TestRestoreGivesAFileItsNameBack"},
	{"a received snapshot gets its name before its files", transfer + "/incoming.go",
		"if err := in.disk.FS.SyncDir(", "if MUTANT { return in.beginSnapshot() }; if err := in.disk.FS.SyncDir(",
		transfer, "TestPowerCutLeavesNoSnapshotWithoutItsFiles"},
	{"a receiver trusts the files that it has", transfer + "/incoming.go",
		"in.disk.Dir, info) == nil {", "in.disk.Dir, info) == nil || MUTANT && valuefile.CheckPresent(in.disk.FS, in.disk.Dir, info) == nil {",
		transfer, "TestLaterSnapshotReusesOnlySoundFiles"},
	{"a sender overlooks its damage", valuefile + "/transfer.go",
		"f != nil && IsDamage(err)", "f != nil && IsDamage(err) && !MUTANT",
		transfer, "TestSenderFindsItsDamage"},
	{"a repair hides half-right values", "datadir/inspect/values.go",
		"if s.InexactFrom != 0 {", "if s.InexactFrom != 0 && !MUTANT {",
		"cmd/diskvlog", "TestValueFilesThatTheLogNeeds"},
}
