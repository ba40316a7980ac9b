package verdict

// The texts of refusals. Each has a row in the table, which says what follows from it. A name that ends with Format
// is for [fmt.Sprintf]. The store's replies belong to the log format: to change one takes a feature level.
// Where other code supplies a part of the sentence, the comment quotes an example, so that a search finds it.

// Discarded precedes the reason for which EXEC is refused. A reason loses the code ERR.
const Discarded = "EXECABORT Transaction discarded because of: "

// Memory is short.
const (
	// OutOfMemory refuses a command that may grow the data, above the data limit.
	OutOfMemory = "OOM command not allowed when used memory > 'maxmemory'."
	// LongList refuses a push to a list above max-list-bytes.
	LongList = "OOM the list is larger than max-list-bytes, so it takes no pushes: let its workers catch up, or raise the limit with CONFIG SET"
	// NoWorkingMemory undoes a command that has needed too much memory while it ran.
	NoWorkingMemory = "OOM not executed: the command needs more working memory than its share of --max-memory; split it up, or raise --max-memory"
	// UploadExceedsMemory refuses a large command before it goes to the other members in pieces.
	UploadExceedsMemory = "OOM not executed: the command is too large for the member with the lowest --max-memory; raise it there"

	ReadExceedsMemoryFormat = "OOM the read needs more than %d bytes of working memory: ask for less at once, or raise --max-memory"
	WaitersFull             = "OOM blocked clients take too much memory (--max-memory): wait for fewer keys"
	WatchesFull             = "OOM the watched keys of all clients have filled their memory: watch fewer keys, or raise --max-memory"
	TransactionsFull        = "OOM the open transactions of other clients have filled their memory, and the disk has no space for them: " +
		"free disk space, or raise --max-memory"
	SubscriptionsFullFormat = "OOM the subscriptions at this member may take %d bytes: end some, or raise --max-memory"
	PrefixesFullFormat      = "OOM the tracked prefixes at this member may take %d bytes: track fewer, or raise --max-memory"
	IndexPausedFormat       = "OOM index %.64q is paused, because its scan has reached the memory limit: delete keys, raise --max-memory or maxmemory, or drop the index"
	NoMemoryForShards       = "OOM incoming shards need more memory than the group has left"
	NoMemoryForSource       = "OOM the data has no room in --max-memory: raise that, and the group goes on by itself"
)

// A disk is low.
const (
	// LowDisk is the store's refusal of a write that needs more space.
	LowDisk = "MISCONF a disk of the group has less than --min-free-bytes free: writes that need more are refused until space is free; diskvctl status names the member"
	// LowDiskOfMemberFormat is the same from the client's member, before the log. Its parentheses hold
	// "--min-free-bytes" or "--min-free-bytes, and space for cleaning value files".
	LowDiskOfMemberFormat = "MISCONF the disk of %s has less than %d bytes free (%s): writes that need more are refused until space is free"
	// DiskNearlyFull refuses a write that would take the space which a disk keeps for deletions.
	DiskNearlyFull = "MISCONF a disk of the group is nearly full: only DEL or UNLINK of existing keys, FLUSHDB and FLUSHALL may write until space is free; " +
		"diskvctl status names the member"

	DiskFull         = "MISCONF a disk of the group is full: only FLUSHDB and FLUSHALL may write until space is free; diskvctl status names the member"
	DeletionTooSmall = "MISCONF a disk of the group is nearly full, and this deletion frees too little for its size: name only keys that exist, " +
		"and delete the largest first; diskvctl status names the member"
	// NoSpaceForIdleWrites refuses a write that may change nothing, after many of those have entered the log in vain.
	NoSpaceForIdleWrites = "MISCONF a disk of the group has less than --min-free-bytes free, and writes that change nothing have used up their share of it: " +
		"this one is refused until space is free; diskvctl status names the member"
	NoSpaceForRewrites = "MISCONF a disk of the group has no space to write a changed value to a new value file: delete keys or free some space; " +
		"diskvctl status names the member"
	UploadExceedsDisk = "MISCONF not executed: the command is too large for the free space of a disk of the group; free some space, or split it up"
)

// A command was undone or given up, for a reason that Redis does not have.
const (
	// OverBudget is [OverTimeLimit] at feature level 0.1.
	OverBudget    = "ERR not executed: the command exceeds its work budget; split it up, or use SCAN"
	OverTimeLimit = "ERR not executed: the command exceeds command-time-limit; split it up, or raise the limit with CONFIG SET"
	// OwnPenalty is the reply of a penalized script that needs more time. Early feature levels have SharedPenalty.
	OwnPenalty = "ERR not executed: this script has exceeded command-time-limit within the last minute, so it may take only 2 ms; " +
		"try again later, or raise the limit with CONFIG SET"
	SharedPenalty = "ERR not executed: scripts have exceeded command-time-limit within the last minute, so this one may take only 2 ms; " +
		"try again later, or raise the limit with CONFIG SET"
	// TooLargeToHold undoes a proxy's write, because the group can never hold its reply.
	TooLargeToHold = "ERR the command was not executed, because its reply exceeds the 32 MiB that the group can keep for diskvd proxy, " +
		"and a failover would lose it: take fewer elements at a time, or send this command directly to a member"

	// ScriptAbortedFormat takes an error of the Lua engine, such as "internal error of the Lua evaluator". Early feature levels
	// also have "script exceeded its budget" and "the reply of the script has 9000 bytes, more than max-value-bytes".
	ScriptAbortedFormat = "ERR not executed: %v; nothing has changed"
	ClosesWayBackFormat = "ERR not executed: %s would close the way back, because the old primary lacks %v: end the move with diskvctl migrate finish first"
	SealedListFormat    = "ERR not executed: %s needs the whole list, but list-spill-bytes has moved its middle to disk: " +
		"use pushes, pops, LMOVE, LLEN, LINDEX, LRANGE or LTRIM, or see docs/backlog.md for the way back"
	UploadIncomplete = "ERR not executed: the group has dropped the pieces of this large command; send it again"
	UploadGivenUp    = "ERR not executed: its member has given up this large command"
	Uncountable      = "ERR not executed: the script publishes to another channel in each run, and there are too many subscribed channels " +
		"to count them all: pass the channel as an argument"
	// ValueLostFormat takes a DamageError of package cold: `the value of key "k" is damaged at offset 0 of value file ...`.
	ValueLostFormat = "IOERR not executed: %v: SET or DEL the key (after FT.DROPINDEX, if an index has it), " +
		"drop it with diskvlog repair, or restore a backup; diskvctl status says how to keep the rest of a long list"
)

// A pipeline has failed in part. These errors invite no retry, because a library would repeat its other writes too.
const (
	// Unread refuses a write that may change a key which an earlier read has failed to return.
	Unread = "ERR this command was not executed, because an earlier read of its pipeline has failed, and it may change the keys of that read: " +
		"send both again"
	MessageHeld = "ERR this command was not executed, because it may publish, and an earlier write of its pipeline has an unknown result: " +
		"send it again when that write is certain"
	// BehindWriteFormat and BeforeWriteFormat take an error that would invite a retry.
	BehindWriteFormat = "ERR this command was not executed, but an earlier write of its pipeline may have been: %s"
	BeforeWriteFormat = "ERR this command was not executed, but a later one of its pipeline may have been: %s"

	Overtaken    = "ERR this command was not executed when its member failed, but a later write of its pipeline was: send it again"
	InputDropped = "ERR this command was not executed, as the one before it"
	RiderLost    = "ERR this read was not executed, but a later write of its pipeline may have been, " +
		"so the state that it should show is gone: send the read again"
	ReadLacksMemory = "ERR this read was not executed, because slow clients hold the memory for replies: " +
		"send it again, in a pipeline without writes"
	WriteLacksMemory = "ERR this command was not executed, because slow clients hold the memory for replies, " +
		"and the disk has no space for these: free disk space, or use CLIENT KILL on the clients with the largest omem"
)

// A command has run, but its reply is lost.
const (
	ReplyDropped = "ERR the command was executed, but the replies of its pipeline take too much memory: " +
		"send fewer such commands at once, or raise --max-memory"
	// ReplyNotPassedOnFormat takes an address and a [resp.LimitError], such as "reply of 9000 bytes exceeds the limit of 8192 bytes".
	ReplyNotPassedOnFormat = "ERR the reply of %s cannot be passed on: %v"
	ReadBrokeOffFormat     = "ERR the read was forwarded, but its reply broke off; try again: %v"
)

// A later copy of a command may run.
const (
	// Overloaded comes from a leader whose queue is full.
	Overloaded = "TRYAGAIN too many commands are waiting to be executed; this one was not"
	// BehindRefusal answers the writes of another member behind a [Misconf].
	BehindRefusal = "TRYAGAIN an earlier write of this connection was refused; this one was not executed"
	// CannotHold undoes a proxy's write, because the group has no space for its reply. No later write of its relay runs,
	// and no later message is published.
	CannotHold = "TRYAGAIN the command was not executed, because replies that no proxy has acknowledged fill their share of the memory: " +
		"those of a dead proxy give way after a minute; raise the memory limit if this lasts"
	// LongRead sends back a proxy's read with a number that takes too long for the log, or whose reply the group cannot hold. The member
	// refuses all later commands of the relay with it, until the proxy resumes. The proxy repeats the read without a number.
	LongRead = "TRYAGAIN the read was not executed, because it is too long for the log: send it without a number"

	ShardOnItsWayFormat = "TRYAGAIN shard %v is on its way to this group"
	TooManyClients      = "ERR max number of clients reached"
	UnauthenticatedBulk = "ERR Protocol error: unauthenticated bulk length"
	HalfACommandFormat  = "ERR Protocol error: half a command and then nothing for %v"
	// ShardmasterFormat ends with "CLUSTER SLOTS says where the groups are", "no group has joined yet; ..." or "shard 7 is with group 1 at ...".
	ShardmasterFormat = "ERR this is a shardmaster, which holds no keys: %s"
)

// A command exceeds a limit.
const (
	// CommandTooLargeFormat and TooManyArgumentsFormat refuse a command that the member's reader has skipped.
	// The first takes a [resp.LimitError]: "ERR argument of 9000 bytes exceeds the limit of 8192 bytes (--max-value-bytes)",
	// or "ERR command of 90000 bytes exceeds the limit of ...".
	CommandTooLargeFormat  = "ERR %v (--max-value-bytes)"
	TooManyArgumentsFormat = "ERR command of %d arguments exceeds the limit of %d (--max-memory)"

	ValueTooLarge             = "ERR string exceeds maximum allowed size (max-value-bytes)"
	KeyTooLarge               = "ERR key exceeds maximum allowed size (65536 bytes)"
	ChannelTooLarge           = "ERR channel exceeds maximum allowed size (65536 bytes)"
	LCSTooLarge               = "ERR Insufficient memory, transient memory for LCS exceeds max-value-bytes"
	TransactionTooLargeFormat = "ERR a transaction can have %d bytes at most: send fewer or smaller commands, or raise --max-value-bytes"
	TooManyQueuedFormat       = "ERR a transaction can have %d commands at most: split it up, or raise --max-memory"
	TooManyWatchedFormat      = "ERR a transaction can watch %d keys at most"
	WaitTooLargeFormat        = "ERR a blocking command can have %d bytes at most: name fewer keys"
	TooLargeToStoreFormat     = "ERR the program of %d bytes is too large to store; pass its data as arguments"
	TooLargeToCopyFormat      = "ERR the program of %d bytes is too large to copy to all groups; split it up, or use EVAL"
)

// The group cannot take a command.
const (
	// UnknownCommandFormat lacks the arguments, which follow it.
	UnknownCommandFormat = "ERR unknown command '%s', with args beginning with: "
	// FlushDuringMove invites no retry, because the client's slot map would then be outdated.
	FlushDuringMove = "ERR shards of this group are moving, and their keys would survive a flush of each group: " +
		"other groups may have flushed; repeat it when diskvctl status shows no move"

	FlushInScript = "ERR shards of this group are moving, and their keys would survive a flush: repeat it when diskvctl status shows no move"
	LeftCluster   = "ERR this group has left its cluster and has no keys: reload the slot map, or connect to another group"
	NoReplicas    = "NOREPLICAS Not enough good replicas to write."

	// ReadOnly and ReadOnlyScript refuse a write while the group follows a source.
	ReadOnly       = "READONLY You can't write against a read only replica."
	ReadOnlyScript = "READONLY Can not run script with write flag on readonly replica"
)
