// Package mutations proves that the tests guard the safety rules. Each mutation breaks one rule
// of docs/dev/protocol.md, or one decision of server/loop, in the source, and names a test that must
// then fail. A new safety rule needs a new mutation.
//
// The product has no switches. The test edits copies of the files, and compiles them with
// `go test -overlay`. An edit uses the word MUTANT for a condition that is true only in the
// process that runs this mutation:
//
//	{"votes leave before their sync", "paxos/core.go",
//		"if rd.Sync == c.durable {", "if rd.Sync == c.durable || MUTANT {",
//		"paxos", "TestDurableBeforeItLeaves"}
//
// So one build for each package of tests serves all mutations. Without a mutation, the named
// tests must pass in that build.
//
// `go test` only checks that every edit still applies. `make mutations` runs them. With TURN=n it runs
// a quarter, and those whose file or test has changed.
//
// After a change of the code, adapt an edit that no longer applies.
package mutations
