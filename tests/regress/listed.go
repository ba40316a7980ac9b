package main

// listed has the findings that do not fail the run. A known entry is a fault that awaits its fix, and goes with that fix.
// Where a limit is known to be too low, a smaller program that passes keeps it from falling further.
// An accepted entry is a cost that safety needs. It goes when the releases have that cost too.
var listed = []entry{
	// Limits on memory.
	{
		status: known, program: "transactions-of-5-mb", on: fullNode,
		aspects: []aspect{failure}, text: refusedTransaction,
		reason: openTransactions,
	},
	{
		status: known, program: "transactions-of-500-kb", on: fullNode,
		aspects: []aspect{failure}, text: refusedTransaction,
		reason: openTransactions,
	},
	{
		status: known, program: "transactions-of-counters", on: fullNode,
		aspects: []aspect{failure}, text: refusedTransaction,
		reason: openTransactions,
	},
	{
		status: known, program: "transaction-of-130000-fields", on: fullNode,
		aspects: []aspect{failure}, text: refusedTransaction,
		reason: "A queued command takes far more memory than its arguments, so one transaction of 5 MB exceeds the bound of a full member.",
	},
	{
		status: known, program: "pool-of-5000", on: fullNode,
		aspects: []aspect{failure}, text: `^PING got the error ERR max number of clients`,
		reason: "Each connection counts with 16 KiB, also an idle one, so a full member admits only about 4,000.",
	},
	{
		status: known, program: "pipelines-beside-idle-pools", on: fullNode,
		aspects: []aspect{slots}, factor: 2,
		reason: "Idle connections are subtracted from the memory for batches, so the pipelines of others are split.",
	},
	{
		status: known, program: "client-cache-250000-keys", on: fullNode,
		aspects: []aspect{failure}, text: `^PING got the wrong reply \["message" "__redis__:invalidate"`,
		reason: "Tracking has 4 MiB in a full member, and invalidates unchanged keys to stay within them.",
	},
	{
		status: known, program: "gateways-of-50000-users", on: node,
		aspects: []aspect{failure}, text: `^SUBSCRIBE got the error OOM the subscriptions`,
		reason: "Subscriptions have a fixed 1/32 of the memory, however much is free. Release 0.5 refuses them too.",
	},
	{
		status: known, program: "import-56-mb-into-128-mib", on: node,
		aspects: []aspect{failure}, text: `^SET got the error OOM`,
		reason: "The reserves of a member of 128 MiB leave 48 MiB for data, where release 0.5 held 64.",
	},
}

const (
	openTransactions   = "All open transactions share one bound, and those beyond it are refused instead of waiting."
	refusedTransaction = `^\w+ got the error (OOM|EXECABORT)`
)
