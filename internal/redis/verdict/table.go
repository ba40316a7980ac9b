package verdict

// An error decides what may happen next: whether its command is repeated, or whether a DEL may follow the read that has
// failed. But members, proxies and the store see only its text. If each of them knew some words of it, then whoever improved
// a message would change their decisions. So they all ask one table, with a row for each refusal and a column for each decision.
//
// The first rows are the named refusals. Each matches its own text, whatever that is. The other rows match by a code or by
// some words. They cover the errors of scripts, and the texts of other releases. A text has the columns of all rows that match it.
//
// Invariants:
//  1. Members and proxies of release 0.7 know only the codes and the words. So a named text must have its columns by these too.
//  2. [EndsCount] and [Reserved] decide logged results, for any text that a script returns. What they match belongs to the log format.

// Column is a decision that follows from an error. A set of columns asks for any of them.
type Column uint32

// The columns.
const (
	// These say whether the command has run: see [Verdict]. Without one of them, it is [Decided].
	refused Column = 1 << iota
	again
	elsewhere
	unknown

	invitesRetry // see [InvitesRetry]
	precedesLog  // see [PrecedesLog]
	passes       // see [Forgotten]
	ofSession    // it tells a client about its session; see [Reserved]
	lacksCommand // see [LacksCommand]

	// LosesRead means that a read lacks the data which Redis would have returned. No later write of its pipeline may change its keys.
	LosesRead
	// FailsLikeARead means that a write counts as such a read. A script, a transaction or GETEX may be the way in which
	// a program fetches a value before it deletes it.
	FailsLikeARead
	// EndsCount is the store's form of that, from feature level 0.7 on: it sends back the later commands of a counted pipeline.
	EndsCount
	// NotOfRedis means that a single Redis without maxmemory would not give the error.
	NotOfRedis
	// AtMaxmemory is the error that Redis gives at maxmemory.
	AtMaxmemory
	// QuotesMaxmemory means that the text contains that error, as the one of a script may.
	QuotesMaxmemory
	// AwaitsShard means that the command's shard has not arrived at its group.
	AwaitsShard
	// StopsWrites means that a member executes no more writes that another one forwards on this connection, until its next greeting.
	StopsWrites
	// EndsLink means that the member closes that connection. The end may still be on its way, and a write that is sent
	// meanwhile would have an unknown result.
	EndsLink
	// EndsWrites proves that the member has executed no later write of that connection.
	EndsWrites
)

// The questions that several columns answer.
const (
	// NotRun means that the state or the role of a member has kept the command from running, so MONITOR does not show it.
	NotRun = passes | elsewhere | invitesRetry
	// OfOneMember means that the error comes from an election or from one member, so another member may answer.
	OfOneMember = elsewhere | unknown | invitesRetry
)

// These columns go together.
const (
	lost     = LosesRead | NotOfRedis
	aborted  = lost | EndsCount
	exceeded = aborted | FailsLikeARead
	retry    = lost | again | invitesRetry
	noMemory = lost | passes
	noSpace  = lost | refused | passes | StopsWrites
	tooLarge = refused | NotOfRedis
)

// A row gives columns to the texts that match a pattern.
type row struct {
	pattern pattern
	columns Column
}

// Has the command run? A row with refused, again or elsewhere says that this copy has not, and unknown that it may have.
// Any other row is [Decided]: the error is the final answer to this copy, whether it has run or not.
// That includes the refusals of the store, such as [OutOfMemory], [NoReplicas] and [ValueTooLarge]. The refused command changes
// nothing, but may take a slot of the log. If it is part of a script or a transaction, the other writes of that may stay.
//
// precedesLog marks the Decided refusals that a leader may also give before the log, without a look at the command's session.
// Such a refusal does not prove that an earlier copy of the command has not run.
var table = []row{
	{named(OutOfMemory), noMemory | AtMaxmemory | QuotesMaxmemory},
	{named(LongList), noMemory},
	{named(NoWorkingMemory), noMemory | exceeded},
	{named(UploadExceedsMemory), noMemory | exceeded | precedesLog},
	{named(ReadExceedsMemoryFormat), noMemory},
	{named(WaitersFull), noMemory},
	{named(WatchesFull), noMemory},
	{named(TransactionsFull), noMemory},
	{named(SubscriptionsFullFormat), noMemory},
	{named(PrefixesFullFormat), noMemory},
	{named(IndexPausedFormat), noMemory},
	{named(NoMemoryForShards), noMemory},
	{named(NoMemoryForSource), noMemory},

	{named(LowDisk), noSpace},
	{named(LowDiskOfMemberFormat), noSpace},
	{named(DiskNearlyFull), noSpace},
	{named(DiskFull), noSpace},
	{named(DeletionTooSmall), noSpace},
	{named(NoSpaceForIdleWrites), noSpace},
	{named(NoSpaceForRewrites), noSpace},
	{named(UploadExceedsDisk), noSpace},

	{named(OverBudget), exceeded},
	{named(OverTimeLimit), exceeded},
	{named(OwnPenalty), exceeded},
	{named(SharedPenalty), exceeded},
	{named(TooLargeToHold), exceeded},
	{named(ScriptAbortedFormat), aborted},
	{named(ClosesWayBackFormat), aborted},
	{named(SealedListFormat), aborted},
	{named(UploadIncomplete), aborted},
	{named(UploadGivenUp), aborted},
	{named(Uncountable), aborted},
	{named(ValueLostFormat), lost | FailsLikeARead},

	{named(Unread), lost},
	{named(MessageHeld), lost},
	{named(BehindWriteFormat), lost},
	{named(BeforeWriteFormat), lost},
	{named(Overtaken), lost},
	{named(InputDropped), lost},
	{named(RiderLost), lost},
	{named(ReadLacksMemory), lost},
	{named(WriteLacksMemory), lost},

	{named(ReplyDropped), lost},
	{named(ReplyNotPassedOnFormat), lost},
	{named(ReadBrokeOffFormat), lost},

	{named(Overloaded), retry},
	{named(BehindRefusal), retry},
	{named(CannotHold), retry},
	{named(LongRead), retry | EndsLink | EndsWrites},
	{named(ShardOnItsWayFormat), retry | EndsLink | EndsWrites | AwaitsShard},
	{named(TooManyClients), again},
	{named(UnauthenticatedBulk), again},
	{named(HalfACommandFormat), again},
	{named(ShardmasterFormat), again},

	{named(CommandTooLargeFormat), tooLarge},
	{named(TooManyArgumentsFormat), tooLarge},
	{named(ValueTooLarge), NotOfRedis},
	{named(KeyTooLarge), NotOfRedis},
	{named(ChannelTooLarge), NotOfRedis},
	{named(LCSTooLarge), NotOfRedis},
	{named(TransactionTooLargeFormat), NotOfRedis},
	{named(TooManyQueuedFormat), NotOfRedis},
	{named(TooManyWatchedFormat), NotOfRedis},
	{named(WaitTooLargeFormat), NotOfRedis},
	{named(TooLargeToStoreFormat), NotOfRedis},
	{named(TooLargeToCopyFormat), NotOfRedis},

	{named(UnknownCommandFormat), refused | lacksCommand},
	{named(FlushDuringMove), NotOfRedis},
	{named(FlushInScript), NotOfRedis},
	{named(LeftCluster), NotOfRedis},
	{named(NoReplicas), passes | precedesLog},
	{named(ReadOnly), passes},
	{named(ReadOnlyScript), passes},

	// The codes.
	{code(Moved), elsewhere | NotOfRedis | EndsLink | EndsWrites},
	{code(TryAgain), retry},
	{code(Loading), retry},
	{code(ClusterDown), retry | EndsLink},
	{code(UnknownResult), unknown},
	{code(Misconf), refused | passes | StopsWrites},
	{code(SessionLimit), refused},
	{code(SessionInvalid), refused},
	{code(SessionExpired), ofSession},
	{code(StaleSeq), ofSession},
	{code(ReplyNotKept), ofSession},
	{code(WrongShard), ofSession},
	{code("CROSSSLOT"), NotOfRedis},
	{code("NOREPLICAS"), passes | precedesLog},
	{code("OOM"), passes},
	{code("READONLY"), passes},
	{code("NOPERM"), passes},

	// These do not concern the command. The first two precede the close of a connection.
	{begins("ERR max number of clients reached"), again},
	{begins("ERR Protocol error"), again},
	{begins("ERR this is a shardmaster"), again},

	// Members may have different limits or releases, so another one may have executed the command.
	{ends("(--max-value-bytes)"), refused},
	{between("ERR command of", "(--max-memory)"), refused},
	{ends("see diskvctl upgrade status"), refused}, // release.TooNew
	{begins("ERR unknown command"), refused | lacksCommand},

	// Redis would not give these to a read.
	{begins("OOM "), lost},
	{begins("IOERR "), lost},
	{begins(Discarded + "OOM "), lost},
	{begins(UnknownResult), lost},
	{begins(ReplyNotKept), lost},
	{begins(Misconf), lost},
	{begins(StaleSeq), lost},
	{begins("ERR not executed"), lost},
	{begins("ERR this read was not executed"), lost},
	{begins("ERR this command was not executed"), lost},
	{begins("ERR the read was forwarded"), lost},
	{begins("ERR the reply of"), lost},
	{begins("ERR the command was executed, but"), lost},

	// Nor would it undo or refuse a write for these reasons.
	{begins("ERR not executed:"), EndsCount},
	{begins("ERR not executed: the command exceeds"), FailsLikeARead},
	{begins("ERR not executed: this script has exceeded"), FailsLikeARead},
	{begins("ERR not executed: scripts have exceeded"), FailsLikeARead},
	{begins("OOM not executed:"), exceeded},
	{begins("OOM not executed: the command is too large"), precedesLog},
	{begins(Discarded + "OOM not executed:"), FailsLikeARead},
	{begins("IOERR not executed:"), FailsLikeARead},
	{begins(TooLargeToHold), exceeded},

	// The errors of a cluster, of limits and of a feature level, also within the error of a script.
	{contains("has left its cluster"), NotOfRedis},
	{contains("shards of this group are moving"), NotOfRedis},
	{contains("max-value-bytes"), NotOfRedis},
	{contains("--max-memory"), NotOfRedis},
	{contains("exceeds maximum allowed size"), NotOfRedis},
	{contains("a transaction can "), NotOfRedis},
	{contains("a blocking command can "), NotOfRedis},
	{contains("is too large to "), NotOfRedis},
	{contains("see diskvctl upgrade status"), NotOfRedis},

	{begins("OOM command not allowed"), AtMaxmemory},
	{begins(Discarded + "OOM command not allowed"), AtMaxmemory},
	{contains("OOM command not allowed"), QuotesMaxmemory},
	{ends(" is on its way to this group"), AwaitsShard | EndsLink | EndsWrites},
}
