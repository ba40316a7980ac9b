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

// The flags that COMMAND does not list.
const (
	StoredPrograms     Flags = 1 << 15 // reads or changes the libraries or loaded scripts
	AnyUser            Flags = 1 << 16 // needs a login, but no permission
	Subscribes         Flags = 1 << 17 // its arguments are channels
	SubscribesPatterns Flags = 1 << 18 // its arguments are patterns of channels
	WhileSubscribed    Flags = 1 << 20 // a RESP2 client with subscriptions may send it
	NoTouch            Flags = 1 << 21 // does not count as an access to its keys
	RunsScript         Flags = 1 << 26 // a script decides on its keys and its need for memory
	Immediate          Flags = 1 << 27 // MULTI does not queue it
	Ranges             Flags = 1 << 28 // also reads the keys between its keys
	QueryOnly          Flags = 1 << 31 // enters the log only within a transaction or script
	KeepsCursors       Flags = 1 << 32 // only the answering process knows its cursors
	Feeds              Flags = 1 << 33 // normally adds [Elements] to its first key
	Pops               Flags = 1 << 34 // takes data out of a key, so a lost reply cannot be read again
	ReturnsOld         Flags = 1 << 35 // a write that can return the old string, and then reports a missing key like a read
	FieldOperations    Flags = 1 << 36 // operations of BITFIELD decide whether it changes its key
	Secret             Flags = 1 << 45 // logs and tools hide its arguments after the first
	FirstNoScript      Flags = 1 << 45 // is NoScript at feature level 0.1

	// keysOption means that the keys may follow the option KEYS. It is no [keyLayout], because
	// its value is part of the exported Migrates.
	keysOption Flags = 1 << 53
)

// The flags for ACL categories that follow from no other property.
const (
	InConnection Flags = 1 << 22 // has @connection instead of the category of its group
	InAdmin      Flags = 1 << 23
	NoData       Flags = 1 << 24 // has neither @read nor @write
	InKeyspace   Flags = 1 << 29
	InDangerous  Flags = 1 << 30
)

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
