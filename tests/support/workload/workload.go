// Package workload draws random writes for the tests of history and undo. They meet on a few keys of all common types in
// several databases, and include scripts, transactions, expiry, flushes and SWAPDB. Some fail, as for a wrong type.
package workload

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
)

// Options shape a workload.
type Options struct {
	Databases int // at least 1
	// Lifetimes are the choices for each expiry, in ms. Without any, nothing expires.
	Lifetimes []int
}

// Step is one write: a command, or MULTI, some commands and EXEC.
type Step struct {
	DB       int // to select first
	Commands [][]string
}

// Generator draws steps.
type Generator struct {
	Options
	rand   *rand.Rand
	values int
}

// New returns the generator of a seed.
func New(seed uint64, o Options) *Generator {
	return &Generator{Options: o, rand: rand.New(rand.NewPCG(seed, 0))}
}

// Keys has all keys of a workload. The first letter is the usual type, but RENAME and COPY mix them.
var Keys = []string{"s:1", "s:2", "s:3", "h:1", "h:2", "l:1", "l:2", "e:1", "z:1", "x:1"}

// The placeholders of patterns: S, H, L, E, Z and X are keys of these types, and K is any key. V is a new value, F one of a few
// names, N a small number, D a database and T a lifetime. A word with * repeats, to make a large collection.
var (
	edits = []string{
		"SET S V", "SET S V", "SET K V", "SET S V KEEPTTL", "APPEND S V", "SETRANGE S N V", "GETDEL S", "MSET S V S V", "DEL K", "UNLINK K K",
		"HSET H F V", "HSET H F V F V", "HDEL H F", "HSET H V* V*", "RPUSH L V", "LPUSH L F F", "LPOP L", "LSET L 0 V", "LMOVE L L LEFT RIGHT",
		"LTRIM L 1 -2", "RPUSH L V*", "SADD E F F", "SREM E F", "SPOP E", "SADD E V*", "ZADD Z N F", "ZINCRBY Z N F", "ZPOPMIN Z", "ZADD Z N* V*",
		"XADD X * F V", "XTRIM X MAXLEN 1", "RENAME K K", "COPY K K REPLACE",
	}
	expiries      = []string{"SET S V PX T", "PEXPIRE K T", "PEXPIRE K T", "PERSIST K", "PEXPIRE K 0", "HPEXPIRE H T FIELDS 1 F"}
	acrossNumbers = []string{"MOVE K D", "COPY K K DB D REPLACE"}
	sweeps        = []string{"FLUSHDB", "FLUSHALL", "SWAPDB D D", "SWAPDB D D"}
)

// large is the number of repeats that give a collection a tree and a hashed form.
const large = 150

// script runs the commands in its arguments, each after its number of words. So it names none of its keys.
const script = `local i = 1 while i <= #ARGV do local n = tonumber(ARGV[i]) redis.pcall(unpack(ARGV, i + 1, i + n)) i = i + n + 1 end`

// Next returns the next step.
func (g *Generator) Next() Step {
	s := Step{DB: g.rand.IntN(g.Databases)}
	switch g.rand.IntN(6) {
	case 0:
		s.Commands = append(append([][]string{{"MULTI"}}, g.several()...), []string{"EXEC"})
	case 1:
		eval := []string{"EVAL", script, "0"}
		for _, c := range g.several() {
			eval = append(append(eval, strconv.Itoa(len(c))), c...)
		}
		s.Commands = [][]string{eval}
	default:
		s.Commands = [][]string{g.command(25)}
	}
	return s
}

// several returns the commands of a script or a transaction. Sweeps are more frequent there, because edits around them are the hard case.
func (g *Generator) several() (commands [][]string) {
	for range 2 + g.rand.IntN(5) {
		if g.rand.IntN(6) == 0 {
			commands = append(commands, g.fill("SELECT D"))
		}
		commands = append(commands, g.command(12))
	}
	return commands
}

// command returns a command, which is a sweep once in so many times.
func (g *Generator) command(sweepEvery int) []string {
	patterns := edits
	switch {
	case g.rand.IntN(sweepEvery) == 0:
		patterns = sweeps
	case g.rand.IntN(5) == 0 && len(g.Lifetimes) > 0:
		patterns = expiries
	case g.rand.IntN(12) == 0:
		patterns = acrossNumbers
	}
	return g.fill(pick(g, patterns))
}

func pick[T any](g *Generator, choices []T) T { return choices[g.rand.IntN(len(choices))] }

func (g *Generator) fill(pattern string) (args []string) {
	var repeated []string
	for word := range strings.FieldsSeq(pattern) {
		if placeholder, repeats := strings.CutSuffix(word, "*"); repeats && placeholder != "" {
			repeated = append(repeated, placeholder)
		} else {
			args = append(args, g.word(word))
		}
	}
	for i := range large * len(repeated) {
		args = append(args, g.word(repeated[i%len(repeated)]))
	}
	return args
}

func (g *Generator) word(placeholder string) string {
	switch placeholder {
	case "S", "H", "L", "E", "Z", "X":
		for {
			if key := pick(g, Keys); key[:1] == strings.ToLower(placeholder) {
				return key
			}
		}
	case "K":
		return pick(g, Keys)
	case "V":
		g.values++
		return fmt.Sprint("v", g.values)
	case "F":
		return fmt.Sprint("f", g.rand.IntN(4))
	case "N":
		return strconv.Itoa(g.rand.IntN(4))
	case "D":
		return strconv.Itoa(g.rand.IntN(g.Databases))
	case "T":
		return strconv.Itoa(pick(g, g.Lifetimes))
	}
	return placeholder
}
