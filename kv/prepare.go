package kv

import (
	"cmp"
	"slices"
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/request"
	"diskv/kv/internal/shortage"
	"diskv/shard"
)

// Prepared is a command that [Prepare] has accepted.
type Prepared struct {
	// Spec describes the command. For DISKV.ONCE it describes the wrapped
	// command, and for a subcommand its container.
	Spec *Spec
	// Command goes through the log, or, without Write, into a query. Its
	// arguments alias the given ones. The caller sets MaxValue and Databases.
	Command Command
	// Write means that the command must go through the log.
	Write bool
	// Grows means that the command may need more memory or disk.
	Grows bool
	// Keyed means that the command has keys, the first of them in Shard. Crossed means
	// that others are in other shards, which only a plain group accepts.
	Keyed, Crossed bool
	Shard          shard.ID
	// Level is the feature level that the command needs.
	Level release.Level
	// FromMember means that DISKV.ONCE has the spelling for a session of members. The caller
	// decides whether the sender is a member, and sets the Owner.
	FromMember bool
	// Key is the first key. Clients route by it.
	Key []byte
	// Values is the largest number of values in the reply.
	Values int

	mayNeedNoSpace bool
	spec           *Spec                // of the subcommand, if there is one
	transaction    *request.Transaction // nil for other commands
}

// Words returns the command as a client sends it. An operation of a session is
// wrapped in DISKV.ONCE. The words alias the arguments.
func (p *Prepared) Words() [][]byte {
	c := &p.Command
	if !c.Session.IsValid() {
		return c.Args
	}
	name := "DISKV.ONCE"
	switch c.Owner {
	case OwnedByMembers:
		name = memberOnce
	case OwnedByProxy:
		name = proxyOnce
	default:
	}
	once := [][]byte{[]byte(name), p.Key, []byte(c.Session.String()), strconv.AppendUint(nil, c.Seq, 10)}
	return slices.Concat(once, c.Args)
}

// WordsWithDatabase is like Words, for a connection that stays in database 0.
func (p *Prepared) WordsWithDatabase() [][]byte {
	if p.Command.DB == 0 {
		return p.Words()
	}
	return append([][]byte{[]byte("DISKV.DB"), strconv.AppendUint(nil, uint64(p.Command.DB), 10)}, p.Words()...)
}

// parts yields the commands of a transaction, or else the command itself if it is one of the store.
func (p *Prepared) parts(yield func(*Spec, [][]byte) bool) {
	if p.transaction == nil {
		if p.spec != nil {
			yield(p.spec, p.Command.Args)
		}
		return
	}
	for i := range p.transaction.Commands {
		if c := &p.transaction.Commands[i]; !yield(c.Spec, c.Args) {
			return
		}
	}
}

// hasPart reports whether one of [Prepared.parts] matches.
func (p *Prepared) hasPart(match func(s *Spec, args [][]byte) bool) bool {
	if p.transaction == nil {
		return p.spec != nil && match(p.spec, p.Command.Args)
	}
	return slices.ContainsFunc(p.transaction.Commands, func(c request.Part) bool { return match(c.Spec, c.Args) })
}

// Reads returns the keys that the command only reads. A client may cache the reply until
// one of them changes, unless loose is set. A loose reply also depends on other keys, or
// may be an old one of a session.
func (p *Prepared) Reads() (keys [][]byte, loose bool) {
	loose = p.Command.Session.IsValid()
	if p.transaction == nil && !p.Keyed {
		return nil, loose
	}
	for s, args := range p.parts {
		if command.Cacheable(s) {
			keys = append(keys, s.Keys(args)...)
			_, patterns := command.OptionKeys(s, args)
			loose = loose || s.Flags&command.Ranges != 0 || patterns
		}
	}
	return keys, loose
}

// OnlyDeletes reports whether the command, or each write of the transaction, does nothing but delete keys.
func (p *Prepared) OnlyDeletes() bool {
	if p.transaction == nil {
		return onlyDeletes(p.spec, p.Command.Args)
	}
	return !slices.ContainsFunc(p.transaction.Commands, func(c request.Part) bool { return c.Write && !onlyDeletes(c.Spec, c.Args) })
}

func onlyDeletes(s *Spec, args [][]byte) bool {
	switch s.Name {
	case "del", "unlink", "getdel":
		return true
	case "expire", "pexpire", "expireat", "pexpireat":
		return len(args) > 2 && len(args[2]) > 0 && (args[2][0] == '0' || args[2][0] == '-')
	}
	return false
}

// Programs reports whether the command, or a part of the transaction, depends on stored
// scripts or libraries, and whether it changes them. EVAL does neither.
func (p *Prepared) Programs() (uses, changes bool) {
	for s := range p.parts {
		uses = uses || s.Flags&command.StoredPrograms != 0
		changes = changes || s.Flags&command.StoredPrograms != 0 && s.IsWrite() && !s.RunsScript()
	}
	return uses, changes
}

// Prepare checks a command without the state: its name, the number of its
// arguments, its syntax and its keys. refusal is
// nil, or the error reply in the words of Redis 7.0. Any goroutine may call
// Prepare.
func Prepare(args [][]byte) (p Prepared, refusal []byte) {
	r, text := commands.Resolve(args)
	if text != "" {
		return Prepared{}, resp.AppendError(nil, text)
	}
	return PrepareResolved(r, 0, new(Scratch))
}

// PrepareEncoded is like [Prepare] for an encoded command, but does not check the options.
func PrepareEncoded(command []byte) (p Prepared, ok bool) {
	cmd, err := DecodeCommand(command)
	if err != nil {
		return Prepared{}, false
	}
	r, text := commands.Resolve(cmd.Args)
	if text != "" {
		return Prepared{}, false
	}
	p, refusal := PrepareResolved(r, cmd.DB, nil)
	p.Command = cmd
	return p, refusal == nil
}

// Scratch is memory for one [PrepareResolved] at a time.
type Scratch struct {
	// Level is the group's feature level, if it is known. It decides the words of some refusals.
	Level release.Level

	call command.Call
}

// PrepareResolved is like [Prepare], for a resolved command of this package. db is the selected database.
// A nil s accepts wrong options, which Redis reports only in the reply to EXEC for a command after MULTI.
func PrepareResolved(r Resolved, db uint8, s *Scratch) (p Prepared, refusal []byte) {
	refusal = s.Prepare(&p, &r, db)
	return p, refusal
}

// Prepare is [PrepareResolved] into the zero p, which saves copies. s may be nil.
func (s *Scratch) Prepare(p *Prepared, r *Resolved, db uint8) (refusal []byte) {
	args := r.Args
	var a exec.Request
	if text := a.AdmitAs(commands, r.Spec, args, nil); text != "" {
		return resp.AppendError(nil, text)
	}
	switch {
	case a.Transaction != nil:
	case a.Spec.Name == databaseName:
		*p, refusal = prepareIn(args)
		return refusal
	case !command.Runs(a.Spec):
		*p, refusal = prepareOnce(args, a.Shard)
		p.Command.DB = db
		return refusal
	case s != nil:
		p.Level, refusal = s.checkOptions(a.Spec, args, a.Shard)
	}
	if len(refusal) > 0 {
		p.Level = 0
		return refusal
	}
	p.Spec = r.Named
	p.spec = a.Spec
	p.transaction = a.Transaction
	p.Command.DB, p.Command.Args = db, args
	p.Write, p.Grows, p.Level, p.Values = a.Write, a.Grows || a.MayGrow, max(p.Level, a.Level()), a.Values
	p.mayNeedNoSpace = a.MayGrow && !a.Grows || shortage.LoadsProgram(a.Spec)
	p.Keyed = a.Keyed
	p.Shard = a.Shard
	p.Crossed = a.Crossed
	p.Key = a.Key
	return nil
}

// checkOptions lets a command check its arguments, and returns the feature level that they need.
func (s *Scratch) checkOptions(spec *Spec, args [][]byte, first shard.ID) (needed release.Level, refusal []byte) {
	if spec.Flags&command.ArityOnly != 0 {
		return 0, nil
	}
	s.call.Args = args
	s.call.Shard = first
	s.call.MaxValue = command.HardMaxValue
	s.call.Level = s.Level
	s.call.Run(spec)
	needed, refusal = s.call.Needed, s.call.Out
	s.call = command.Call{}
	return needed, refusal
}

// prepareIn unwraps DISKV.DB index command ...
func prepareIn(args [][]byte) (Prepared, []byte) {
	db, wrongIndex := ParseDatabase(args[1], MaxDatabases, false)
	r, refusal := commands.Resolve(args[2:])
	if refusal == "" && r.Spec.Name == databaseName {
		refusal = command.ErrNestedDB
	}
	refusal = cmp.Or(wrongIndex, refusal)
	if refusal != "" {
		return Prepared{}, resp.AppendError(nil, refusal)
	}
	return PrepareResolved(r, db, new(Scratch))
}

// prepareOnce unwraps DISKV.ONCE key session number command ..., whose key is
// in the given shard. Clients route by the key. For a command without keys it
// has no meaning.
func prepareOnce(args [][]byte, in shard.ID) (Prepared, []byte) {
	refuse := func(text string) (Prepared, []byte) { return Prepared{}, resp.AppendError(nil, text) }
	id, err := ParseSessionID(args[2])
	if err != nil {
		return refuse("ERR " + err.Error())
	}
	seq, ok := resp.ParseInt(args[3])
	if !ok || seq <= 0 {
		return refuse(command.ErrOnceSeq)
	}
	wrapped := args[4:]
	if spec, ok := Lookup(wrapped[0]); ok && spec.Name == request.OnceName {
		return refuse(command.ErrNested)
	} else if ok && spec.Name == databaseName {
		return refuse(command.ErrNestedDB)
	}
	p, refusal := Prepare(wrapped)
	switch {
	case refusal != nil:
		return Prepared{}, refusal
	case !p.Keyed && !p.Write:
		return refuse(command.ErrOnceKeyless)
	case p.Spec.Flags&command.QueryOnly != 0:
		return refuse(command.ErrOnceNotLogged)
	case p.Keyed && !p.Crossed && p.Shard != in:
		return refuse(command.ErrCrossSlot)
	}
	p.Command.Session, p.Command.Seq = id, uint64(seq)
	p.Write, p.FromMember = true, string(args[0]) == memberOnce
	if string(args[0]) == proxyOnce {
		p.Command.Owner = OwnedByProxy
	}
	return p, nil
}

// Reshape returns the reply to the command in its shape for RESP2. The result still needs
// [resp.AppendRESP2].
func (p *Prepared) Reshape(reply []byte) []byte {
	if p.transaction != nil {
		return p.transaction.Reshape(reply)
	}
	if p.spec == nil {
		return reply
	}
	return reshape(p.spec, p.Command.Args, reply)
}

func reshape(spec *Spec, args [][]byte, reply []byte) []byte {
	if shape := command.Shape(spec, args); shape != 0 {
		reply, _ = resp.Reshape(make([]byte, 0, len(reply)), reply, shape)
	}
	return reply
}

// Converter returns the converter for the reply to the command, if that arrives in parts.
func (p *Prepared) Converter() resp.Converter {
	return converterFor(p.spec, p.transaction, p.Command.Args)
}

func converterFor(spec *Spec, t *request.Transaction, args [][]byte) (c resp.Converter) {
	if t == nil {
		if spec != nil {
			c.Shape = command.Shape(spec, args)
		}
		return c
	}
	for _, inner := range t.Body() {
		c.Inner = append(c.Inner, command.Shape(inner.Spec, inner.Args))
	}
	return c
}

// Find returns the words of the command, or of the first part of the transaction, whose name matches.
func (p *Prepared) Find(match func(name []byte) bool) [][]byte {
	if p.transaction != nil {
		for _, c := range p.transaction.Commands {
			if match(c.Args[0]) {
				return c.Args
			}
		}
	} else if len(p.Command.Args) > 0 && match(p.Command.Args[0]) {
		return p.Command.Args
	}
	return nil
}
