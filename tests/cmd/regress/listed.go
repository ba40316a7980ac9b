package main

// listed has the findings that do not fail the run. A known entry is a fault that awaits its fix, and goes with that fix.
// Where a limit is known to be too low, a smaller program that passes keeps it from falling further.
// An accepted entry is a cost that safety needs. It goes when the releases have that cost too.
var listed = []entry{
	{status: accepted, program: "leaderboard-scores", on: leader | fullNode, aspects: []aspect{logBytes}, factor: 3, reason: loggedReads},
	{status: known, program: "cold-sliding-sessions", on: follower, aspects: []aspect{failure}, text: "cold reads at the program's member and [1-9]",
		reason: "The EXPIRE behind a GET sends that read through the log, so every member loads the value."},
}

const loggedReads = "A read goes through the log if a later write of its pipeline may change its key. Otherwise that write could delete a value unread."
