package effect

import (
	"strconv"

	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// Change is the replacement of one item, for which the type of the value records commands. The zero item
// stands for an absent key.
type Change struct {
	*unit
	Key       []byte
	Old, Next keyspace.Item

	of     Type // of Next
	db     uint8
	shared bool // Next has the tree of another key
}

// load gives the items the values that record needs.
func (c *Change) load(db *keyspace.Database) (err error) {
	c.Next, err = db.Load(c.Next, c.budget)
	if err == nil && c.Old.Kind() == c.Next.Kind() && c.Old.Kind() != keyspace.TypeString {
		c.Old, err = db.Load(c.Old, c.budget)
	}
	return err
}

// record adds the commands that turn the old item into the next one.
func (c *Change) record() {
	switch {
	case absent(c.Next):
		c.Command("DEL", c.Key)
	case c.Next.IsSealed(): // no unit can hold such a list, so the replicas need a full copy
		c.broken = true
	case c.Next.Kind() == keyspace.TypeString: // SET replaces any value and expiry
		c.of.Diff(c)
	case c.Creates():
		c.create()
	case c.Old.Kind() == c.Next.Kind() && !c.Past(c.Old.Expiry()) && c.of.Diff(c):
		c.setExpiry(c.Old.Expiry())
	default:
		c.Command("DEL", c.Key)
		c.Old = keyspace.Item{}
		c.create()
	}
}

// create builds a collection under an absent key.
func (c *Change) create() {
	if !c.of.Diff(c) {
		panic("effect: no commands create the " + c.Describe())
	}
	c.setExpiry(0)
}

// setExpiry gives the key its next expiry, unless it has that already.
func (c *Change) setExpiry(present int64) {
	switch expiry := c.Next.Expiry(); expiry {
	case present:
	case 0:
		c.Command("PERSIST", c.Key)
	default:
		c.Command("PEXPIREAT", c.Key, Decimal(c.Date(expiry)))
	}
}

// Creates reports whether the key is absent before the change.
func (c *Change) Creates() bool { return absent(c.Old) }

// Describe names the key in a message.
func (c *Change) Describe() string { return c.Next.Describe(c.db) }

// Has reports whether the feed has the behaviour of a feature level.
func (c *Change) Has(l release.Level) bool { return c.level >= l }

// Dialect returns the dialect of the replicas.
func (c *Change) Dialect() rdb.Dialect { return c.dialect }

// Past reports whether an expiry has passed. A replica may lack such a key or field.
func (c *Change) Past(expiry int64) bool { return expiry != 0 && expiry <= c.now }

// Date converts an expiry to ms since the Unix epoch.
func (c *Change) Date(expiry int64) int64 { return max(command.AddSaturated(expiry, c.wallOffset), 1) }

// Decimal returns the word for a number.
func Decimal(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

// Command records a whole command in the database of the key.
func (c *Change) Command(name string, words ...[]byte) { c.command(c.db, name, words...) }

// Begin starts such a command. The caller adds that many further words.
func (c *Change) Begin(name string, words int) { c.begin(c.db, name, words) }

// Batch returns a batch of commands whose elements follow the key and some further words.
func (c *Change) Batch(name string, lead ...[]byte) Batch {
	return Batch{unit: c.unit, db: c.db, name: name, lead: append([][]byte{c.Key}, lead...)}
}

// PayRestore pays in advance for [Change.Restore].
func (c *Change) PayRestore() { c.Pay(RowWork*c.Next.Count() + c.Next.ValueLen()) }

// Restore records the next value as one payload in a dialect, without its expiry.
func (c *Change) Restore(d rdb.Dialect) {
	c.RestoreAs(c.of.Dump(command.Offline(c.wallOffset, c.Going), c.Next, d))
}

// RestoreAs records a RESTORE of the key with the value that write encodes.
func (c *Change) RestoreAs(kind rdb.Kind, write func(*rdb.Writer)) {
	size := rdb.Size(write)
	c.Begin("RESTORE", 4)
	c.Word(c.Key)
	c.Text("0")
	c.BeginWord(size)
	rdb.Write(kind, write, c.Part)
	c.EndWord()
	c.Text("REPLACE")
}
