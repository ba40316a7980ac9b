package sim

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/state/clienttag"
	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/bag"
)

// verb is the kind of an operation.
type verb int

// Each kind of key has its own verbs.
const (
	verbGet verb = iota
	verbPut
	verbPutFor // with a time to live
	verbAppend
	verbDelete
	verbIncr
	verbTransact // watches and reads a key, and sets it to one more if nothing has changed
	verbTransfer // moves an amount between two accounts of a bank
	verbLiteral  // a write that only the log judges

	// Of timekeepers.
	verbPutUntil // with a date at which the key ends
	verbLock     // with a time to live, unless the key is there
	verbLeft     // reads the time to live
)

// operation is one operation of a client in the history.
type operation struct {
	number int // index in the history
	client int
	verb   verb
	key    string
	bag    bag.Kind // type of the key
	module moduleType
	merges bool // its marker arrives through DISKV.MERGE
	field  bool // a field of a hash has the value
	arg    string
	ttl    time.Duration // for verbs with a time to live
	date   int64         // for verbPutUntil, in ns
	token  string        // for verbTransact; arg is the value read
	phase  int           // for verbTransact
	work   int           // additional, of a long command
	script int           // its variant of callAndSpin
	tried  bool          // runs in a script that a member first tries as a read
	words  []string      // replace the command of the verb, unless nil

	backlog *backlogCommand // nil unless its key is a backlog

	transfer transfer // for verbTransfer
	seen     balances // the values read from a bank

	request *request // of a plain client or a worker; nil: of another client
	adds    []*job   // of a push or a refund
	wait    *wait    // of a blocking pop or its refund
	follows bool     // is a later write of an ordered run
	rider   *rider   // nil unless it is one

	opensCount, counted bool // see group.markCount
	loggedRead          bool // it only reads, but goes through the log like a write

	clientTag clienttag.Tag // see pipeline.nameClient

	once    bool // belongs to a session
	session kv.SessionID
	owner   kv.Owner
	seq     uint64

	call, ret time.Duration // ret is never if the outcome is unknown
	reply     string        // RESP3
	tries     int
	applied   time.Duration    // time at which the first member applied it, or 0
	by        *group           // that member's group
	outcome   string           // that member's reply
	tenure    uint64           // first config of the owner's tenure at the time of the call
	unsure    bool             // an attempt may have been executed
	then      func(*operation) // called at the end, instead of starting the client's next operation
}

// never is the return time of an operation that did not return.
const never = time.Duration(math.MaxInt64)

func (o *operation) reads() bool { return o.verb == verbGet || o.verb == verbLeft }

func (o *operation) refunds() bool { return o.wait != nil && o.adds != nil }

// modelled reports whether the history checks the operation; see checkHistory.
func (o *operation) modelled() bool { return o.words == nil }

// phaseReads reports whether a phase of the operation changes nothing.
func (o *operation) phaseReads(phase int) bool {
	return o.reads() || o.verb == verbTransact && phase < phaseExec
}

func (o *operation) shard() shard.ID { return shard.Of([]byte(o.key)) }

// The phases of verbTransact: two reads, and then the write. Other operations have only the
// first phase.
const (
	phaseWatch = iota
	phaseGet
	phaseExec
)

// args returns the Redis command for a phase of the operation.
func (o *operation) args(phase int) []string {
	if o.tried {
		return o.triedArgs(o.shortArgs(phase))
	}
	if o.isBacklogScript() {
		return o.backlog.scriptArgs(o.key)
	}
	if o.work > 0 {
		return o.longArgs(o.shortArgs(phase))
	}
	return o.shortArgs(phase)
}

// shortArgs is args without additional work.
func (o *operation) shortArgs(phase int) []string {
	if o.words != nil {
		return o.words
	}
	if o.module != noModule {
		return o.moduleArgs()
	}
	if o.backlog != nil {
		return o.backlog.args(o.key)
	}
	if o.merges {
		return o.mergeArgs()
	}
	if o.field {
		return o.fieldArgs()
	}
	if o.key[0] == keyBank {
		return o.bankArgs(phase)
	}
	switch o.verb {
	case verbTransact:
		if phase == phaseGet {
			break
		}
		if phase == phaseWatch {
			return []string{"DISKV.WATCH", o.key}
		}
		n, _ := strconv.ParseInt(o.arg, 10, 64) // the value read
		return []string{"DISKV.EXEC", o.key, "1", o.token, o.key, "3", "SET", o.key, strconv.FormatInt(n+1, 10), "2", "GET", o.key}
	case verbPut:
		return []string{"SET", o.key, o.arg}
	case verbPutFor:
		return []string{"SET", o.key, o.arg, "PX", strconv.FormatInt(o.ttl.Milliseconds(), 10)}
	case verbPutUntil:
		return []string{"SET", o.key, o.arg, "PXAT", strconv.FormatInt(o.date/int64(time.Millisecond), 10)}
	case verbLock:
		return []string{"SET", o.key, o.arg, "NX", "PX", strconv.FormatInt(o.ttl.Milliseconds(), 10)}
	case verbLeft:
		return []string{"PTTL", o.key}
	case verbAppend:
		return o.bag.Add(o.key, o.arg)
	case verbDelete:
		return []string{"DEL", o.key}
	case verbIncr:
		return []string{"INCR", o.key}
	}
	return o.bag.Read(o.key)
}

// minLimit is the limit on the value size in the first operation's command. Every later
// operation has a higher limit. An observer of the log can therefore identify the operation
// of a command.
const minLimit = 1 << 20

// encode encodes a phase of the operation as a command or a query.
func (o *operation) encode(phase int) []byte {
	cmd := kv.Command{MaxValue: minLimit + uint32(o.number), Client: o.clientTag}
	if o.once && !o.phaseReads(phase) {
		cmd.Session, cmd.Seq, cmd.Owner = o.session, o.seq, o.owner
	}
	if o.refunds() {
		cmd.User, cmd.Purpose = kv.Member, kv.ForRefund
	}
	cmd.Args = words(o.args(phase)...)
	return cmd.Append(nil)
}

func (o *operation) String() string {
	s := fmt.Sprint(o.shortArgs(o.phase))
	if o.work > 0 {
		s += fmt.Sprintf(" with %d units of work", o.work)
	}
	if o.isBacklogScript() {
		s += " in a script"
	}
	if o.once {
		s += fmt.Sprintf(" as operation %d of session %v", o.seq, o.session)
	}
	return s
}

// The kinds of keys, by their first letter. Each kind has its own operations and checks.
const (
	keyRegister = 'r' // put, append, delete, get
	keyCounter  = 'c' // incr, transact, delete, get
	keyList     = 'l' // append of unique markers to any type, get
	keyVolatile = 'v' // put with a time to live, get
	keyBacklog  = 'j' // the commands of a queue, as appends and gets; see backlogs.go

	// Only in a group that owns every shard.
	keyBank   = 'b' // transfer, transact, get; see bank.go
	keyCache  = 'e' // like keyVolatile, with large values that leave by eviction
	keyQueue  = 'q' // push, blocking pop, list; see workers.go
	keyFiller = 'f' // commands that nobody reads
	keyRecord = 'a' // stored, read and deleted; see archives.go
)

// maxPerKey is the maximum number of operations on a key. Then a new key replaces it,
// because the time to check a history grows faster than its length.
const maxPerKey = 120

// keyUse counts the operations on one key.
type keyUse struct {
	kind   byte
	number int // of the current key
	name   string
	used   int
}

func (k *keyUse) renew() {
	k.number++
	k.name = fmt.Sprintf("%c%d", k.kind, k.number)
	k.used = 0
}

// use counts an operation on the key.
func (k *keyUse) use() *keyUse {
	if k.used >= maxPerKey {
		k.renew()
	}
	k.used++
	return k
}

// drawKey draws the key for an operation.
func (w *world) drawKey(d dice) *keyUse {
	if w.backlog != nil && d.chance(backlogShare) {
		return w.keys[len(w.keys)-1].use()
	}
	if d.chance(w.load.hot) {
		return w.keys[0].use()
	}
	return w.keys[d.IntN(len(w.keys))].use()
}

// keyOf returns the first key of a kind.
func (w *world) keyOf(kind byte) string {
	return w.keys[slices.IndexFunc(w.keys, func(k keyUse) bool { return k.kind == kind })].use().name
}

// nextOperation draws the next operation of a client, or returns nil after the last one.
func (w *world) nextOperation(c *client) *operation {
	if w.issued >= w.ops {
		return nil
	}
	w.issued++
	d := c.dice
	op := &operation{client: c.id, key: w.drawKey(d).name}
	if !d.chance(c.reads) {
		op.drawVerb(d)
	}
	if !op.reads() {
		w.drawValue(op, d)
		if d.chance(0.4) {
			c.once(op)
		}
	}
	w.record(op)
	return op
}

// drawVerb draws a verb for the kind of the key.
func (o *operation) drawVerb(d dice) {
	o.verb = verbGet
	switch p := d.Float64(); o.key[0] {
	case keyRegister:
		switch {
		case p < 0.35:
			o.verb = verbPut
		case p < 0.5:
			o.verb = verbAppend
		case p < 0.6:
			o.verb = verbDelete
		}
	case keyCounter:
		switch {
		case p < 0.25:
			o.verb = verbIncr
		case p < 0.65:
			o.verb = verbTransact
		case p < 0.7:
			o.verb = verbDelete
		}
	case keyList, keyBacklog:
		if p < 0.7 {
			o.verb = verbAppend
		}
	case keyVolatile:
		if p < 0.3 {
			o.verb, o.ttl = verbPutFor, d.between(time.Millisecond, 400*time.Millisecond)
		}
	case keyCache:
		if p < 0.6 {
			o.verb, o.ttl = verbPutFor, cacheTTL+d.between(0, cacheTTL)
		}
	case keyBank:
		switch {
		case p < 0.3:
			o.verb, o.transfer = verbTransfer, drawTransfer(d)
		case p < 0.7:
			o.verb = verbTransact
		}
	}
}

// drawValue gives a write its unique value.
func (w *world) drawValue(op *operation, d dice) {
	op.arg = w.marker(d)
	if op.key[0] == keyCache {
		op.arg += strings.Repeat("x", d.IntN(2*cacheValue))
	}
	if p := &w.pieces; op.verb == verbPut && p.dice.chance(p.share) {
		p.enlarge(op)
	}
}

// record adds an operation to the history.
func (w *world) record(op *operation) {
	op.number = len(w.history)
	if op.key[0] == keyList {
		op.bag = bag.Kind((hash([]byte(op.key)) + w.seed) % uint64(bag.Kinds))
		w.chooseModule(op)
		w.chooseMerge(op)
	}
	if op.key[0] == keyBacklog {
		w.chooseBacklogCommand(op)
	}
	op.field = w.isField(op.key)
	w.mayLengthen(op)
	w.history = append(w.history, op)
}

// marker returns a unique value.
func (w *world) marker(d dice) string {
	w.markers++
	b := strconv.AppendInt(nil, int64(w.markers), 36)
	b = append(b, '.')
	if w.aboutValues && d.chance(0.8) {
		b = append(b, strings.Repeat("x", cold.MinValue)...)
	}
	if d.chance(0.5) {
		for range d.IntN(w.load.value) {
			b = append(b, 'x')
		}
	}
	return string(append(b, ','))
}

// once makes an operation part of the client's session. A new session needs the log time,
// which a client learns from answers.
func (c *client) once(op *operation) {
	if !c.session.IsValid() {
		if c.logTime == 0 {
			return
		}
		c.session = kv.NewSessionID(c.logTime, c.dice.Uint64())
	}
	c.seq++
	op.once, op.session, op.seq, op.owner = true, c.session, c.seq, c.w.sessionOwner()
}
