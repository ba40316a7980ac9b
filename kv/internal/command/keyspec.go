package command

import (
	"bytes"
	"iter"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/keyspace"
)

// keyLayout finds the keys that FirstKey, LastKey and Step do not name.
type keyLayout uint8

// The layouts.
const (
	Counted          keyLayout = iota + 1 // the argument before FirstKey is the number of keys
	DestinationFirst                      // as Counted, and the first argument is a key too
	StoreOptions                          // a destination may follow STORE or STOREDIST
	SortOptions                           // the options of SORT may name keys
	// AfterStreams means that the keys are the first half of the arguments after the word
	// STREAMS. FirstKey is the earliest position of that word.
	AfterStreams
)

// counted reports whether an argument has the number of keys.
func (l keyLayout) counted() bool { return l == Counted || l == DestinationFirst }

// HasOneKey reports whether the first argument is the only key of the command.
func HasOneKey(s *Spec) bool {
	return s.FirstKey == 1 && s.LastKey == 1 && s.layout == 0 && s.Flags&keysOption == 0
}

// KeyRange returns the positions of the keys: from, from+step, ... up to and
// including last. For a command without keys, last is before from.
func KeyRange(s *Spec, args [][]byte) (from, last, step int) {
	n := len(args)
	if s.layout == AfterStreams {
		r, _ := ParseStreamRead(s, args) // the command reports the error
		return n - 2*len(r.Keys), n - len(r.Keys) - 1, 1
	}
	if s.Flags&keysOption != 0 {
		o, _ := ParseMigrate(args)
		return o.firstKey, o.lastKey, 1
	}
	if s.layout.counted() && n >= s.FirstKey {
		keys, _ := resp.ParseInt(args[s.FirstKey-1])
		if keys < 0 || keys > int64((n-s.FirstKey)/s.Step) {
			keys = 0 // the command reports the error
		}
		return s.FirstKey, s.FirstKey + (int(keys)-1)*s.Step, s.Step
	}
	if s.FirstKey == 0 {
		return 0, -1, 1
	}
	last = s.LastKey
	if last < 0 {
		last += n
	}
	return s.FirstKey, min(last, n-1), max(s.Step, 1)
}

// Keys returns the keys among the arguments of a command. The number of
// arguments must be right. The keys alias args.
func (s *Spec) Keys(args [][]byte) [][]byte {
	if IsTransaction(s) {
		return s.innerKeys(args)
	}
	return s.ownKeys(args)
}

// ownKeys is Keys for a command that is no transaction.
func (s *Spec) ownKeys(args [][]byte) (keys [][]byte) {
	for i := range KeyPositions(s, args) {
		keys = append(keys, args[i])
	}
	return keys
}

// KeyFlags returns Redis' flags for the n-th key of a command.
func (s *Spec) KeyFlags(args [][]byte, n int) []string {
	if s.reply == ValueIfGet && s.reply.values(args) > 0 {
		return []string{"RW", "access", "update"}
	}
	if s.Flags&FieldOperations != 0 {
		return fieldKeyFlags(args)
	}
	uses := strings.Split(s.KeyUse, ",")
	return strings.Fields(uses[min(n, len(uses)-1)])
}

// KeyPositions yields the positions of all keys, in ascending order.
func KeyPositions(s *Spec, args [][]byte) iter.Seq[int] {
	return func(yield func(int) bool) {
		if s.Flags&HasConditions != 0 {
			conditionKeys(args, yield)
			return
		}
		if s.layout == DestinationFirst && len(args) > 1 && !yield(1) {
			return
		}
		from, last, step := KeyRange(s, args)
		for i := from; i <= last; i += step {
			if !yield(i) {
				return
			}
		}
		if store, _ := OptionKeys(s, args); store != 0 {
			yield(store)
		}
	}
}

// OptionKeys returns the position of the last destination among the options, or 0. It
// also reports whether patterns name further keys.
func OptionKeys(s *Spec, args [][]byte) (store int, patterns bool) {
	if s.layout != StoreOptions && s.layout != SortOptions {
		return 0, false
	}
	for i := -s.Arity; i+1 < len(args); i++ {
		switch arg := args[i]; {
		case s.IsWrite() && (Is(arg, "STORE") || Is(arg, "STOREDIST")):
			i++
			store = i
		case Is(arg, "BY") || Is(arg, "GET"):
			i++
			patterns = patterns || bytes.IndexByte(Cut(args[i], keyspace.MaxKey+1), '*') >= 0
		}
	}
	return store, patterns
}

// fixedKeys returns the first key, the last key and the step for COMMAND INFO. Only the key
// specifications can describe the other keys.
func (s *Spec) fixedKeys() [3]int {
	switch s.layout {
	case DestinationFirst:
		return [3]int{1, 1, 1}
	case Counted, AfterStreams:
		return [3]int{}
	}
	return [3]int{s.FirstKey, s.LastKey, s.Step}
}

// keySpecs returns the encoded key specifications of Redis 7.
func (s *Spec) keySpecs() (specs [][]byte) {
	if s.FirstKey == 0 && s.Flags&HasConditions == 0 {
		return nil
	}
	uses := strings.Split(s.KeyUse, ",")
	add := func(use int, begin, find []byte) {
		spec := resp.AppendBulkString(resp.AppendMap(nil, 3), "flags")
		spec = AppendWords(spec, strings.Fields(uses[min(use, len(uses)-1)]))
		spec = append(resp.AppendBulkString(spec, "begin_search"), begin...)
		specs = append(specs, append(resp.AppendBulkString(spec, "find_keys"), find...))
	}
	index := func(i int) []byte { return keySearch("index", "index", i) }
	upTo := func(last int) []byte { return keySearch("range", "lastkey", last, "keystep", s.Step, "limit", 0) }
	switch first, last := s.FirstKey, s.LastKey; {
	case s.Flags&HasConditions != 0:
		add(0, keySearch("unknown"), keySearch("unknown"))
	case s.Flags&keysOption != 0:
		uses = append(uses, s.KeyUse+" incomplete") // a key may be named KEYS
		add(0, index(first), upTo(0))
		add(1, keySearch("keyword", "keyword", "KEYS", "startfrom", -2), upTo(-1))
	case s.layout == AfterStreams:
		add(0, keySearch("keyword", "keyword", "STREAMS", "startfrom", first), keySearch("range", "lastkey", last, "keystep", s.Step, "limit", 2))
	case s.layout.counted():
		if s.layout == DestinationFirst {
			add(0, index(1), upTo(0))
		}
		add(len(specs), index(first-1), keySearch("keynum", "keynumidx", 0, "firstkey", 1, "keystep", s.Step))
	default:
		for ; len(specs) < len(uses)-1 && first != last; first += s.Step {
			add(len(specs), index(first), upTo(0))
		}
		if last > 0 {
			last -= first // counted from the first key
		}
		add(len(specs), index(first), upTo(last))
	}
	switch s.layout {
	case StoreOptions:
		for _, keyword := range []string{"STORE", "STOREDIST"} {
			add(1, keySearch("keyword", "keyword", keyword, "startfrom", -s.Arity), upTo(0))
		}
	case SortOptions:
		for use := range uses {
			add(use, keySearch("unknown"), keySearch("unknown"))
		}
	}
	return specs
}

// keySearch encodes one step of a key specification, with pairs of names and values.
func keySearch(kind string, pairs ...any) []byte {
	b := resp.AppendBulkString(resp.AppendBulkString(resp.AppendMap(nil, 2), "type"), kind)
	b = resp.AppendMap(resp.AppendBulkString(b, "spec"), len(pairs)/2)
	for _, v := range pairs {
		if n, ok := v.(int); ok {
			b = resp.AppendInt(b, int64(n))
		} else {
			b = resp.AppendBulkString(b, v.(string))
		}
	}
	return b
}

// fieldKeyFlags returns the use of BITFIELD's key. Only GET and OVERFLOW change nothing.
func fieldKeyFlags(args [][]byte) []string {
	for rest := args[2:]; len(rest) > 0; {
		switch {
		case Is(rest[0], "GET") && len(rest) >= 3:
			rest = rest[3:]
		case Is(rest[0], "OVERFLOW") && len(rest) >= 2:
			rest = rest[2:]
		default:
			return []string{"RW", "access", "update"}
		}
	}
	return []string{"RO", "access"}
}

// ReadsUnnamed reports whether a command with keys may also read keys that it does not name.
func ReadsUnnamed(s *Spec) bool { return s.layout == SortOptions || s.Flags&Ranges != 0 }

// MigrateOptions are the arguments of MIGRATE after its timeout.
type MigrateOptions struct {
	Copy, Replace bool
	Login         [][]byte // the arguments of AUTH at the target
	Secrets       []int    // the positions of arguments that nobody may see

	firstKey, lastKey int
}

// ParseMigrate parses the options among the arguments of MIGRATE. Secrets is valid even with
// a refusal.
func ParseMigrate(args [][]byte) (o MigrateOptions, refusal string) {
	const keyAt, optionsAt = 3, 6
	o.firstKey, o.lastKey = keyAt, min(keyAt, len(args)-1)
	for i := optionsAt; i < len(args); i++ {
		switch arg := args[i]; {
		case Is(arg, "COPY"):
			o.Copy = true
		case Is(arg, "REPLACE"):
			o.Replace = true
		case Is(arg, "AUTH") && i+1 < len(args):
			o.Login, o.Secrets = args[i+1:i+2], append(o.Secrets, i+1)
			i++
		case Is(arg, "AUTH2") && i+2 < len(args):
			o.Login, o.Secrets = args[i+1:i+3], append(o.Secrets, i+1, i+2)
			i += 2
		case Is(arg, "KEYS") && len(args[keyAt]) == 0:
			o.firstKey, o.lastKey = i+1, len(args)-1
			return o, refusal
		case refusal != "":
			o.Secrets = append(o.Secrets, i) // it may follow a misspelled AUTH
		case Is(arg, "KEYS"):
			o.lastKey = 0
			refusal = "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"
		default:
			refusal = ErrSyntax
		}
	}
	return o, refusal
}
