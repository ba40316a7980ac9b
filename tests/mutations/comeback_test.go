package mutations

// ofComeback breaks the rules of docs/dev/protocol.md, "Making room for a copy" and "The log for an absent member".
var ofComeback = []mutation{
	{"a member gives up its data without a sound quorum of others", "replica/permission.go",
		"return m.Leaving == 0 && m.Voters.Majority(holders)", "return m.Leaving == 0 && m.Voters.Majority(holders) || MUTANT",
		"replica", "TestAMemberKeepsItsDataWithoutPermission"},
	{"a member counts itself among those that keep its data", "replica/permission.go",
		"core.Current().Without(member).Where(", "map[bool]paxos.Members{false: core.Current().Without(member), true: core.Current()}[MUTANT].Where(",
		"replica", "TestQuarantineGivesWayOnACrowdedDisk"},
	{"a member uses the permit of another one", "replica/permission.go",
		"case permit.Member == from:", "case permit.Member == from || MUTANT:",
		"replica", "TestOneMemberAtATimeGivesUpItsData"},
	{"a snapshot forgets the permit", "paxos/core.go",
		"c.permit = h.Permit", "if !MUTANT { c.permit = h.Permit }",
		"replica", "TestOneMemberAtATimeGivesUpItsData"},
	{"a member gives up votes in slots after its permit", "replica/permission.go",
		"case lastVote(core) >= m.Slot:", "case lastVote(core) >= m.Slot && !MUTANT:",
		"replica", "TestALatePermissionIsVoid"},
	{"a member abstains for as long as its permit is not chosen", "replica/permission.go",
		"|| e.Slot <= p.noticed {", "|| e.Slot <= p.noticed && !MUTANT {",
		"replica", "TestAVotingMemberMakesRoomForACopy"},
	{"a restart sends entries that a snapshot has overruled", "replica/kept_log.go",
		"h.Commit >= k.snapshots.newest.Slot &&", "(h.Commit >= k.snapshots.newest.Slot || MUTANT) &&",
		"replica", "TestARestartTrustsOnlyEntriesThatItsLogCallsChosen"},
}
