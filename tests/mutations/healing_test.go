package mutations

// ofHealing breaks the rules of docs/dev/protocol.md, "Healing".
var ofHealing = []mutation{
	{"a member with damaged files votes", "replica/healing.go",
		"r.core.Resync()\n\tr.updateRole()", "if !MUTANT { r.core.Resync() }; r.updateRole()",
		"replica", "TestDamagedMemberGivesNoVote"},
	{"a leader counts its damaged copy", "paxos/resync.go",
		"c.lead.own = min(c.lead.own, c.commit)", "if !MUTANT { c.lead.own = min(c.lead.own, c.commit) }",
		"replica", "TestDamagedLeaderDoesNotCountItsOwnCopy"},
	{"the new log has only chosen entries", "replica/healing.go",
		"range core.Unapplied() {", "range core.Unapplied() { if MUTANT && e.Slot > core.Commit() { break }",
		"replica", "TestHealedMemberKeepsItsPromiseAndItsUndecidedEntries"},
	{"a start passes over entries that its snapshot lacks", "wal/summary.go",
		"known[n].maxTag < o.Covered &&", "(known[n].maxTag < o.Covered || MUTANT) &&",
		"wal", "TestOpenReadsOnlyWhatItReplays"},
	{"a start trusts the summary of other segments", "wal/summary.go",
		"if n == 0 || !w.continues(known[n-1]) {", "if n == 0 || !w.continues(known[n-1]) && !MUTANT {",
		"wal", "TestOpenIgnoresASummaryThatDoesNotFit"},
}
