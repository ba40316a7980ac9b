package mutations

const scriptRuns = "TestScripts -sim.scriptseeds=6"

// ofScripts breaks the rules by which a script skips the log, or a low disk keeps it out.
var ofScripts = []mutation{
	{"pcall swallows the write of a trial", "kv/script_host.go",
		"if !h.screen(&a, args, refusal) {", "if MUTANT && s.trial.running && a.write { return resp.AppendError(dst, errNeedsLog) }\n\tif !h.screen(&a, args, refusal) {",
		"tests/sim", scriptRuns},
	{"a poll in a session has a trial", "server/internal/pipeline/idle_writes.go",
		"req.Command.Session.IsValid() && !fresh {", "req.Command.Session.IsValid() && !fresh && !MUTANT {",
		"server", "TestAPollInASessionIsLogged"},
	{"the trial of a plain write ignores a refusal", "kv/write_trial.go",
		"if a.refusal(s.shortages(cmd, a))", "if !MUTANT && a.refusal(s.shortages(cmd, a))",
		"kv", "TestTheLogGetsEachWriteWithAnEffectOrARefusal"},
	{"a trial draws random numbers", "kv/script_chance.go",
		"case !h.screens || h.neededLog:", "case !h.screens || h.neededLog || MUTANT:",
		"kv", "TestATrialKeepsTheDistributionOfOutcomes"},
	{"a trial acts on the clock", "kv/script_host.go",
		"if h.inner.ShowsTime {", "if h.inner.ShowsTime && !MUTANT {",
		"kv", "TestATrialKeepsTheDistributionOfOutcomes"},
	{"a repeated query draws again", "kv/script_chance.go",
		"if h.chance.drew && !c.Logged", "if !MUTANT && h.chance.drew && !c.Logged",
		"kv", "TestARepeatedQueryDrawsOnce"},
	{"a trial for a low disk commits", "kv/apply.go",
		"if s.trial.onlyRefuses && !s.budget.Overdrawn() {", "if s.trial.onlyRefuses && !s.budget.Overdrawn() && !MUTANT {",
		"kv", "TestALowDiskRefusesBeforeTheLogWhatTheStateWould"},
	{"a low disk refuses an operation that has run", "kv/low_disk.go",
		"return kept != nil || refusal != \"\"", "return (kept != nil || refusal != \"\") && !MUTANT",
		"kv", "TestALowDiskLeavesARepeatedOperationToItsSession"},
	{"the log takes the last space of a disk", "server/dispatch/dispatch.go",
		"d.space.passed += int64(len(command))", "if !MUTANT { d.space.passed += int64(len(command)) }",
		"server/loop", "TestTheLogFillsNoDiskBetweenTwoMeasurements"},
	{"a query overtakes a declined trial", "replica/reads.go",
		"a.Tentative:\n\t\ta.Bytes = 0", "a.Tentative:\n\t\tif !MUTANT { a.Bytes = 0 }",
		"tests/sim", scriptRuns},
}
