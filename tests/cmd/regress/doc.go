// Regress runs short, ordinary programs on this build and on earlier releases, and names each program that has become worse.
//
//	make regress                 # everything, on all three builds
//	make regress RUN=sidekiq     # some programs
//	make regress-counts TURN=7   # a sample on this build, against the recorded counts
//
// A fix for a rare case often adds a refusal, a wait or an fsync. Its own test cannot see what that does to a queue or a rate
// limiter, so these programs send what such libraries send. The exit status is 1 after a new regression, and 2 if the run
// itself could not be completed.
//
// # Method
//
// A case is a program in one setting: at a single node, or at the leader, a follower or the proxy of a group of three. The
// members have 512 MiB, and are empty or a full cache. Each run of a case gets new processes, so it does not depend on other
// cases. A script fills a cache within the members, which keeps that cheap.
//
// A program may bring its members into a rare state itself: a low disk, the limit on clients, or values that are only on disk.
// It may also run the diskvctl and the diskvlog of their build, whose CPU time then counts.
//
// These are findings:
//
//   - an unexpected error, a wrong reply or a failed tool, also if the releases have it too;
//   - another reply than a release has given, where the program names no reply;
//   - over 1.5 times the slots, bytes in the log, CPU time or elapsed time of the better release, beyond a floor;
//   - a member whose RssAnon exceeds its --max-memory.
//
// A release that fails a case is no yardstick for it. Without -release, the counts of the releases come from
// testdata/counts.tsv. Times and memory depend on the machine, and are then shown but not judged. Times are only
// comparable between programs that were built with the same flags.
//
// Timing decides how many concurrent requests share a slot, and in how many parts a long pipeline arrives. So each run counts the
// slots that timing alone could add, and its floors rise by them. A case with a new finding runs up to twice more, and fails
// only if the finding returns each time.
//
// listed.go has the findings that do not fail: known regressions, and costs that are accepted for safety. The run names each
// entry that no longer occurs.
//
// # Adding a program
//
// Add it to the file programs_*.go of its topic:
//
//	{name: "page-views", on: leader | proxy | fullNode, run: func(a *app) {
//		c := a.connect()
//		for i := range 100 {
//			c.do(cmd("INCR views").gets(i+1), cmd("EXPIRE views 3600"))
//		}
//	}},
//
// Each call of do is one pipeline. Name the right reply with gets, or leave it to the comparison with the releases. A reply that
// depends on time or chance needs gets, with a rule such as anything. An expected error is a refusal("MISCONF").
// Then record the counts, also after a change of a program:
//
//	make regress-record RUN=page-views
package main
