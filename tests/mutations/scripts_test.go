package mutations

const scriptRuns = "TestScripts -sim.scriptseeds=6"

// ofScripts breaks the rules by which a script skips the log.
var ofScripts = []mutation{
	{"pcall swallows the write of a trial", "kv/script_host.go",
		"if !h.screen(&a, args, refusal) {", "if MUTANT && s.trial.running && a.write { return resp.AppendError(dst, errNeedsLog) }\n\tif !h.screen(&a, args, refusal) {",
		"tests/sim", scriptRuns},
	{"a query overtakes a declined trial", "replica/reads.go",
		"a.Tentative:\n\t\ta.Bytes = 0", "a.Tentative:\n\t\tif !MUTANT { a.Bytes = 0 }",
		"tests/sim", scriptRuns},
}
