package release

// Initial is the level at which every log begins.
const Initial = First

// The behaviours of commands in the log that came with release 0.2.
const (
	// OriginHeads lets the head of an origin precede a command, and gives images the table of origins.
	OriginHeads = Second
	// StampedRights lets a command name the owner of its session, the birth of its user, and the client's
	// command whose permission it needs.
	StampedRights = Second
	// StampedAudience lets a command say whether the group may have subscribers, for the reply to PUBLISH.
	StampedAudience = Second
	// SessionOwners lets the sessions in images and chunks have an owner.
	SessionOwners = Second
	// UnboundedArguments lifts the limits on the arguments of a command, and on the commands and watched
	// keys of a transaction.
	UnboundedArguments = Second
	// RelaxedArity gives commands the numbers of arguments of Valkey 9.1 instead of those of Redis 7.0.
	RelaxedArity = Second
	// CommandTimeLimit takes the budget of a command from command-time-limit, bounds its working memory,
	// and stalls the store after a long slot. Before, the budget follows from the limit on values.
	CommandTimeLimit = Second
	// LookupsByKeyCount prices the search for a key by the number of keys.
	LookupsByKeyCount = Second
	// UserFiles adds the edit LOAD of the users, and the rules of Valkey 9.1, such as those on databases.
	UserFiles = Second
	// ReplicaFeed adds the feed for SYNC and PSYNC.
	ReplicaFeed = Second
	// ReplicaOf lets a group follow a source.
	ReplicaOf = Second
)

// The behaviours of scripts that came with release 0.2.
const (
	// ValkeyScripting gives scripts the libraries, the errors and the commands of Valkey 9.1 instead of
	// those of Redis 7.0, and new prices of Lua.
	ValkeyScripting = Second
	// ScriptPenalties cuts the budget of a script that has exceeded command-time-limit.
	ScriptPenalties = Second
	// ScriptState lets the state keep the last TIME of a script and the cursors of logged SCANs.
	ScriptState = Second
	// LargePrograms raises the limits on the weight of libraries and loaded scripts, and refuses one above them.
	LargePrograms = Second
	// RedisFunctionDumps gives FUNCTION DUMP the format of Redis.
	RedisFunctionDumps = Second
	// SharedPrograms gives the groups of a cluster one set of libraries and loaded scripts.
	SharedPrograms = Second
)

// The behaviours of images and of shard migration that came with release 0.2.
const (
	// LevelInImages gives images format 4, which names the level.
	LevelInImages = Second
	// StringParts lets images and chunks carry a long string in several parts.
	StringParts = Second
	// CheckedChunks lets every member check the collections in a chunk. Before, only the leader does.
	CheckedChunks = Second
	// Conversion lets a plain group become the first group of a sharded cluster.
	Conversion = Second
	// CopiedSetup lets a new group copy the users and settings of the groups that give it shards.
	CopiedSetup = Second
)
