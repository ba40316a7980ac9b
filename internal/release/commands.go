package release

// The commands and options on keys that came with release 0.2.
const (
	// FieldExpiry adds HEXPIRE, HSETEX and the other commands on fields that expire.
	FieldExpiry = Second
	// ValueConditions adds DELEX and DIGEST, and IFNE, IFDEQ and IFDNE to SET.
	ValueConditions = Second
	// BoundedIncrements adds INCREX.
	BoundedIncrements = Second
	// SetOperatorsOnBits adds DIFF, DIFF1, ANDOR and ONE to BITOP.
	SetOperatorsOnBits = Second
	// OpenBitRanges lets BITCOUNT omit the end of its range. It and BITPOS check a range even for an absent key.
	OpenBitRanges = Second
	// LargeLCS bounds the table of LCS only by the limit on values.
	LargeLCS = Second
	// ScanWithoutValues adds NOVALUES to HSCAN and NOSCORES to ZSCAN.
	ScanWithoutValues = Second
	// LoggedCursors lets a scan in a script or in the log end within a shard, and return any COUNT.
	LoggedCursors = Second
	// TaggedSortPatterns lets SORT in a sharded group follow a pattern whose tag stays in the shard.
	TaggedSortPatterns = Second
	// RankWithScore adds WITHSCORE to ZRANK and ZREVRANK.
	RankWithScore = Second
	// AggregateCount adds AGGREGATE COUNT to ZUNION and ZINTER.
	AggregateCount = Second
	// GeoPolygons adds BYPOLYGON to GEOSEARCH.
	GeoPolygons = Second
	// StreamReferences adds XDELEX and XACKDEL, and the options KEEPREF, DELREF and ACKED.
	StreamReferences = Second
	// ReleasedEntries adds XNACK, whose entries count as idle for ever, and CLAIM to XREADGROUP.
	ReleasedEntries = Second
	// ReadLastEntry adds the ID + to XREAD.
	ReadLastEntry = Second
)

// The replies that changed with release 0.2, from those of Redis 7.0 to those of Valkey 9.1.
const (
	// ValkeyErrors gives the errors of commands the words and the order of Valkey.
	ValkeyErrors = Second
	// ValkeyEncodings makes OBJECT describe values as Valkey keeps them.
	ValkeyEncodings = Second
	// ShortestScores prints a score with the fewest digits that identify it, instead of 17.
	ShortestScores = Second
	// ExpiredOnWrite reports a key as expired, not as deleted, when a command gives it a date in the past.
	ExpiredOnWrite = Second
	// OrderedHashes keeps the order of insertion up to hash-max-listpack-value, and fills a small hash in one edit.
	OrderedHashes = Second
	// ConsumerActivity records each attempt of a consumer, and apart from that its last delivery.
	ConsumerActivity = Second
	// RevisedLag computes the lag of a consumer group as Valkey does.
	RevisedLag = Second
)

// The work of commands on keys that changed with release 0.2.
const (
	// Batches lets a command with many elements sort its edits, and merge them into the tree. DUMP and
	// RESTORE then work in parts.
	Batches = Second
	// LaterEncodings lets RESTORE read every encoding of Redis and Valkey, and not only the common ones of Redis 5.0 to 7.2.
	LaterEncodings = Second
	// MeasuredPrices sets the prices of commands, searches, edits and replies near their real time.
	MeasuredPrices = Second
	// DigestOfResults adds a saved collection to the digest of the state, instead of each edit.
	DigestOfResults = Second
	// PaidComparisons makes a command pay for comparing a string with an argument.
	PaidComparisons = Second
)
