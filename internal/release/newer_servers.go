package release

// The commands, options and results of Valkey 9.2 and Redis 8.12.
const (
	// ExistenceOptions adds XX to SISMEMBER and to the ranges of sorted sets, and NX and XX to INCREX.
	ExistenceOptions = Eighth
	// ReplacingMoves adds REPLACE to MOVE.
	ReplacingMoves = Eighth
	// ExecConditions adds IFEQ, IFNE, NX and XX to EXEC, which a transaction has as its first command, DISKV.IF.
	ExecConditions = Eighth
	// BulkMoves adds LMOVEM, BLMOVEM, ZMOVE, BZMOVE and ZMOVEMEMBER.
	BulkMoves = Eighth
	// SetCounts adds SDIFFCARD and SUNIONCARD.
	SetCounts = Eighth
	// RepeatedPolygons lets a second BYPOLYGON of GEOSEARCH replace the first.
	RepeatedPolygons = Eighth
	// FiniteBounds bounds INCREX with BYFLOAT by the largest finite numbers by default, and names an infinite result in its error.
	FiniteBounds = Eighth
	// WalkedNames finds a range of names in a small sorted set with different scores by a walk, as Redis and Valkey do.
	WalkedNames = Eighth
	// LagAfterTrims leaves the trimmed entries out of the lag of a consumer group.
	LagAfterTrims = Eighth
)
