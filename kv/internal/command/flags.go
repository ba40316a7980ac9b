package command

// Flags are the yes-or-no properties of a command. The flags that package kv exports keep
// their values in every release.
type Flags uint64

// The flags, with the words of COMMAND.
const (
	Write       Flags = 1 << iota // changes keys: goes through the log
	ReadOnly                      // reads keys
	DenyOOM                       // may need more memory or disk
	Admin                         // for operators
	PubSub                        // about channels
	NoScript                      // not in scripts
	Blocking                      // may wait
	Loading                       // allowed while data is loaded
	Stale                         // allowed on a replica that lags
	Fast                          // constant or logarithmic time
	NoAuth                        // allowed before a log-in
	NoMulti                       // not in transactions
	MovableKeys                   // FirstKey, LastKey and Step do not name all keys
)

// The exported flags that COMMAND does not list. The gaps keep their released values.
const (
	AnyUser            Flags = 1 << (16 + iota) // needs a login, but no permission
	Subscribes                                  // its arguments are channels
	SubscribesPatterns                          // its arguments are patterns of channels
	_
	WhileSubscribed // a RESP2 client with subscriptions may send it
	_
	InConnection // has the ACL category @connection instead of that of its group
	InAdmin      // has @admin
	_
	_
	_
	Immediate // MULTI does not queue it
	_
	_
	InDangerous // has @dangerous
)

// The private flags. No format and no program depends on their values.
const (
	StoredPrograms  Flags = InDangerous << (1 + iota) // reads or changes the libraries or loaded scripts
	NoTouch                                           // does not count as an access to its keys
	RunsScript                                        // a script decides on its keys and its need for memory
	Ranges                                            // also reads the keys between its keys
	QueryOnly                                         // enters the log only within a transaction or script
	KeepsCursors                                      // needs the store's tables of cursors
	Feeds                                             // normally adds [Entry.Elements] to its first key
	Pops                                              // takes data out of a key, so a lost reply cannot be read again
	ReturnsOld                                        // a write that can return the old string, and then reports a missing key like a read
	FieldOperations                                   // operations of BITFIELD decide whether it changes its key
	Secret                                            // logs and tools hide its arguments after the first
	FirstNoScript                                     // is NoScript at feature level 0.1
	NoData                                            // has neither @read nor @write
	InKeyspace                                        // has @keyspace
	AllKeys                                           // covers the keys of all served shards
	NoView                                            // needs more than a view of the keys has, such as the times of access
	KeysOnly                                          // neither reads nor changes the values of its keys
	DropsValues                                       // replaces or removes them, normally without reading them
	ByLog                                             // a script gets its true reply only in the log
	Moves                                             // has DenyOOM, but only moves elements to the key in its second argument
	ArityOnly                                         // has nothing to check but its arity, so its function never sees [Call.Checking]
	TakesSealed                                       // works on a sealed list; any other command that opens one is refused
	endOfPrivateFlags
)

// keysOption means that the keys may follow the option KEYS. It is no [keyLayout], because
// its value is part of the exported Migrates.
const keysOption Flags = 1 << 53

// HasConditions means that the arguments are the conditions of EXEC, each with a key. It is no [keyLayout] either, because
// the server's entry for EXEC must get it.
const HasConditions = keysOption << 1

const _ = keysOption - endOfPrivateFlags // overflows if the private flags reach keysOption

// Combinations of flags.
const (
	Scripted = RunsScript | MovableKeys | NoScript            // EVAL, FCALL and their variants
	Migrates = Write | InDangerous | MovableKeys | keysOption // MIGRATE, which a server executes
)

// flagWords are the names of the flags, in their order.
var flagWords = []string{
	"write", "readonly", "denyoom", "admin", "pubsub", "noscript", "blocking", "loading", "stale", "fast",
	"no_auth", "no_multi", "movablekeys",
}

// Words returns the names of the flags in COMMAND.
func (f Flags) Words() []string {
	var words []string
	for i, word := range flagWords {
		if f&(1<<i) != 0 {
			words = append(words, word)
		}
	}
	return words
}
