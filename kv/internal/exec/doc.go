// Package exec runs one admitted command within a budget, and tells how it has ended.
//
// The same command may run in the log, as a read, or dry. If each way had its own code, their replies would
// differ. So there is one [Executor.Execute], and the [Way] is its argument. It never commits. Its caller
// commits or discards the journal by the [Outcome], and then calls [Executor.End].
//
// What a batch can decide is in its [Plan]. A rare state, such as a search index, adds a [Guard] to the plan
// while it lasts.
//
//	executor.go     the steps of Execute
//	limits.go       the limits on the reply to one request
//	transaction.go  the commands of DISKV.EXEC
//	dry_run.go      the rules for writes outside the log
//	held.go         the side effects that wait for the end of a dry run
//	publisher.go    the messages that wait for the commit
//	tally.go        the statistics of the commands inside scripts and transactions
package exec
