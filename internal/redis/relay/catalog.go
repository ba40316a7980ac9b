package relay

// Catalog describes the commands of the store to a proxy. Package kv has the one implementation.
type Catalog interface {
	// Traits describes a command. The result is zero for a command that a member answers itself.
	Traits(args [][]byte) Traits
	// Footprint calls visit for the keys that a command may read or change. It returns false if it may touch others too.
	Footprint(args [][]byte, visit func(key []byte)) (named bool)
	// RESP2 converts the kept reply to a command for a client of RESP2.
	RESP2(args [][]byte, reply []byte) []byte
	// TransactionRESP2 is RESP2 for the reply to a transaction with these commands.
	TransactionRESP2(commands [][][]byte, reply []byte) []byte
}

// Traits are the facts about a command that decide whether it may be repeated. At most one of Write, Read, Query and Unknown is set.
type Traits struct {
	Write bool // it goes through the log
	Read  bool // it only reads the keys that it names, and may go through the log
	Query bool // it changes nothing, but must stay out of the log
	// Unknown means that no member of this release or an earlier one has a command of that name.
	Unknown bool

	Script  bool  // it is a write that may only read, and then stays out of the log
	Blocks  bool  // it may wait
	Timeout int64 // of that wait in ms; 0: none

	Refundable bool // it is a pop whose elements [Refund] can put back
}

// IsPlainPop reports whether the command is a refundable pop that does not block.
func (t Traits) IsPlainPop() bool { return t.Refundable && !t.Blocks }
