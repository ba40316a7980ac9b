package mutations

// ofFloor breaks the rules of docs/dev/protocol.md, "The floor".
var ofFloor = []mutation{
	{"a leader among old members raises the level", "replica/floor.go",
		"Majority(r.floorSupporters()) {", "Majority(r.floorSupporters()) || MUTANT {",
		"replica", "TestALeaderAmongOldMembersLeavesTheirLevel"},
	{"the rise to the floor waits for all members", "replica/floor.go",
		"r.proposeRise(r.levels.floor)", "if MUTANT && r.floorSupporters() != r.Members().Voters { return }; r.proposeRise(r.levels.floor)",
		"tests/sim", "TestOldGroupsRiseToTheFloor"},
	{"a leader serves below the floor", "replica/floor.go",
		"return l.group < l.floor", "return l.group < l.floor && !MUTANT",
		"tests/sim", "TestOldGroupsRiseToTheFloor"},
	{"an old member ends a group that has risen", "replica/floor.go",
		"&& r.levels.belowFloor() {", "&& (r.levels.belowFloor() || MUTANT) {",
		"replica", "TestAnOldMemberEndsNobodyAfterTheRise"},
}
