package kv

import (
	"slices"

	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
)

// The leader proposes the attempts for a write before anybody has run that write, so it forecasts the new elements from the
// arguments. Those of RPUSH show them. Those of a script or of RENAME show only the keys, so the forecast is a guess.
//
// A wrong guess costs an entry in the log, and its waiter gets no other attempt until that is applied. So the leader guesses only
// if the pipeline goes on, because its next command could otherwise see or take the elements. The state catches a guess that
// was too low: see [owedKeys].

// push is a forecast of new elements in a key.
type push struct {
	db      uint8
	key     []byte
	kind    Type // has no meaning in a guess
	count   int64
	guessed bool
	// byScript means that the [yields] of a queue may raise the count.
	byScript bool
}

// Proposed follows the proposal of each other write. It attempts waiters in the same slot,
// for the elements that the write will probably add. A pipeline shares the bound of one step.
func (ws *Waiters) Proposed(p *Prepared, endsPipeline bool) {
	if !ws.empty() {
		ws.pushes = p.appendPushes(ws.pushes)
		if endsPipeline {
			ws.pushes = slices.DeleteFunc(ws.pushes, func(f push) bool { return f.guessed })
		}
		ws.start(true)
	}
	if endsPipeline {
		ws.effort = 0
	}
}

// servePush chooses the waiters for a forecast.
func (ws *Waiters) servePush(f push) {
	k := ws.keys[databaseKey{f.db, string(f.key)}]
	if k == nil || ws.effort >= stepBytes {
		return
	}
	k.guessed = k.guessed || f.byScript
	earlier := len(ws.chosen)
	for _, l := range slices.Clone(k.queues) {
		ws.effort++
		switch {
		case l.shared:
		case f.byScript:
			ws.serve(l, max(f.count, l.yields.most()))
		case f.guessed || l.kind == f.kind:
			ws.serve(l, f.count)
		}
	}
	for _, w := range ws.chosen[earlier:] {
		w.guessed = f.guessed
	}
}

// MayPush reports whether the command may add elements for blocked clients. The later writes of its pipeline then need the mark
// [Command.Counted], so that the state can correct the leader's forecast. Even a plain push may fail, or be trimmed by its transaction.
func (p *Prepared) MayPush() bool {
	if p.transaction == nil {
		return p.Write && p.spec != nil && mayPush(p.spec, p.Command.Args)
	}
	return slices.ContainsFunc(p.transaction.Commands, func(c request.Part) bool { return mayPush(c.Spec, c.Args) })
}

func mayPush(s *Spec, args [][]byte) bool {
	if s.Flags&command.Feeds != 0 || s.RunsScript() {
		return s.IsWrite()
	}
	_, adds := otherPush(0, s, args)
	return adds
}

// appendPushes appends the elements that a command or transaction will probably add.
func (p *Prepared) appendPushes(dst []push) []push {
	db := p.Command.DB
	for s, args := range p.parts {
		if s == selectSpec {
			db = databaseOr(args[1], db)
		}
		dst = appendPushesOf(dst, db, s, args)
	}
	return dst
}

// appendPushesOf is appendPushes for a command that is no transaction.
func appendPushesOf(dst []push, db uint8, s *Spec, args [][]byte) []push {
	switch {
	case !s.IsWrite():
		return dst
	case s.Flags&command.Feeds != 0:
		kind := command.ElementType(s)
		return append(dst, push{db: db, key: args[1], kind: kind, count: elementsAmong(kind, len(args)-2)})
	case s.RunsScript():
		for i := range command.KeyPositions(s, args) {
			dst = append(dst, push{db: db, key: args[i], count: 1, guessed: true, byScript: true})
		}
		return dst
	}
	if f, adds := otherPush(db, s, args); adds {
		dst = append(dst, f)
	}
	return dst
}

// elementsAmong returns the number of elements in the arguments behind the key.
func elementsAmong(kind Type, args int) int64 {
	switch kind {
	case TypeList:
		return int64(args)
	case TypeZSet:
		return int64(args / 2)
	case TypeStream:
		return 1
	default:
		panic("kv: nobody can wait for a " + kind.String())
	}
}

// otherPush returns the forecast for a write that is neither a plain push nor a script. LINSERT and LPUSHX have none, because
// only a BLMOVEM with EXACTLY waits for a list that exists. Its attempt follows in a later slot.
func otherPush(db uint8, s *Spec, args [][]byte) (_ push, adds bool) {
	whole := func(db uint8, key []byte) push { return push{db: db, key: key, count: plenty, guessed: true} }
	if s.Flags&command.Moves != 0 {
		return push{db: db, key: args[2], count: 1, guessed: true}, true
	}
	switch s.Name {
	case "zincrby":
		return push{db: db, key: args[1], kind: TypeZSet, count: 1}, true
	case "geoadd":
		return push{db: db, key: args[1], kind: TypeZSet, count: int64(len(args)-2) / 3}, true
	case "restore", "restore-asking", "zunionstore", "zinterstore", "zdiffstore", "zrangestore", "geosearchstore", "diskv.merge":
		return whole(db, args[1]), true
	case "rename", "renamenx", "setid":
		return whole(db, args[2]), true
	case "copy":
		return whole(targetOfCopy(args, db), args[2]), true
	case "move":
		return whole(databaseOr(args[2], db), args[1]), true
	}
	if store, _ := command.OptionKeys(s, args); store != 0 {
		return whole(db, args[store]), true
	}
	return push{}, false
}

// targetOfCopy returns the database into which a COPY in db writes.
func targetOfCopy(args [][]byte, db uint8) uint8 {
	for i := 3; i+1 < len(args); i++ {
		if command.Is(args[i], "DB") {
			db = databaseOr(args[i+1], db)
		}
	}
	return db
}

// databaseOr returns the database that an argument names, or else other.
func databaseOr(arg []byte, other uint8) uint8 {
	db, refusal := ParseDatabase(arg, MaxDatabases, false)
	if refusal != "" {
		return other
	}
	return db
}
