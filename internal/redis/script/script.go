package script

import (
	"crypto/sha1"
	"encoding/hex"
	"slices"
	"strings"

	"diskv/internal/redis/lua"
	"diskv/internal/redis/resp"
)

// Budget bounds the work and the memory of a script and its commands.
type Budget = lua.Budget

// Allowance is a [Budget] of work alone.
type Allowance = lua.Allowance

// Rules are the prices and limits of scripts.
type Rules = lua.Rules

// First returns the rules of feature level 0.1.
func First() Rules { return lua.First() }

// Fifth returns the rules from feature level 0.5 on.
func Fifth() Rules { return lua.Fifth() }

// scale is a budget that adds up the work of loading a program.
type scale struct {
	Budget
	weight int
}

func (s *scale) Spend(work int) bool {
	s.weight += work
	return s.Budget.Spend(work)
}

// Flags are the properties that a script or function declares.
type Flags uint8

// The flags, in the order of flagNames.
const (
	NoWrites Flags = 1 << iota
	AllowOOM
	AllowStale
	NoCluster
	AllowCrossSlotKeys
	// Undeclared marks a script without a #! line.
	Undeclared
)

var flagNames = []string{"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"}

// Names returns the names of the flags.
func (f Flags) Names() []string {
	var names []string
	for i, name := range flagNames {
		if f&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// add sets a flag by its name. It returns false for an unknown name.
func (f *Flags) add(name string) bool {
	i := slices.Index(flagNames, name)
	if i >= 0 {
		*f |= 1 << i
	}
	return i >= 0
}

// Script is a compiled script of EVAL. It never changes.
type Script struct {
	Source string
	SHA    string
	Flags  Flags
	// Weight is the work of the compilation. It is more than the script's memory.
	Weight int
	// Memory is an estimate for the compiled form, in bytes.
	Memory int
	chunk  *lua.Chunk
}

// Compiled reports whether the script can run. Otherwise [Compile] must read its source again.
func (s *Script) Compiled() bool { return s.chunk != nil }

// SourceOnly returns the script without its compiled form.
func (s *Script) SourceOnly() *Script {
	if !s.Compiled() {
		return s
	}
	bare := *s
	bare.chunk = nil
	return &bare
}

// SHA returns the name of a script.
func SHA(source []byte) string {
	sum := sha1.Sum(source)
	return hex.EncodeToString(sum[:])
}

// Digest is [SHA] for a source of any size. It reports its progress to pass, in work that is
// already paid. If pass returns false, the result has no meaning.
func Digest[T string | []byte](source T, pass func(work int) bool) string {
	const piece = 64 << 10
	if len(source) <= piece {
		return SHA([]byte(source))
	}
	h, buf := sha1.New(), make([]byte, piece)
	for len(source) > 0 {
		n := copy(buf, source)
		h.Write(buf[:n])
		if !pass(n) {
			break
		}
		source = source[n:]
	}
	return hex.EncodeToString(h.Sum(nil))
}

// Compile compiles a script. The text of its error is an error reply.
func Compile(source string, budget Budget, rules Rules) (*Script, error) {
	s := &Script{Source: source, Flags: Undeclared}
	weighed, body := &scale{Budget: budget}, source
	var err error
	if strings.HasPrefix(source, "#!") {
		var words []string
		words, body = cutShebang(source, weighed, rules)
		if words == nil {
			return nil, refusal("Invalid script shebang")
		}
		if engine := words[0][len("#!"):]; engine != "lua" && rules != First() {
			return nil, refusal("Could not find scripting engine '%s'", engine)
		}
		s.Flags, err = scriptFlags(words)
		if err != nil {
			return nil, err
		}
	}
	s.chunk, err = lua.Compile("user_script", body, weighed, rules)
	if err != nil {
		return nil, refusal("Error compiling script (new function): %v", err)
	}
	s.SHA, s.Weight, s.Memory = Digest(source, budget.Pass), weighed.weight, s.chunk.Bytes()
	return s, nil
}

// DeclaredFlags returns the flags in the first line of a script, or none if it is malformed.
func DeclaredFlags(source []byte) (flags Flags) {
	if words, _ := cutShebang(string(source[:min(len(source), maxShebang)]), new(Allowance), lua.First()); words != nil {
		flags, _ = scriptFlags(words)
	}
	return flags
}

// maxShebang bounds the first line in bytes.
const maxShebang = 1 << 10

// cutShebang returns the words of the first line, or nil if it is malformed. The
// body begins with the line break, so that its lines keep their numbers.
func cutShebang(source string, budget Budget, rules Rules) (words []string, body string) {
	const workPerByte = 64
	end := strings.IndexByte(source[:min(len(source), maxShebang)], '\n')
	if end < 0 {
		return nil, ""
	}
	budget.Spend(workPerByte * end)
	split, _ := resp.SplitInline([]byte(source[:end]))
	for _, word := range split {
		words = append(words, string(word))
	}
	if len(source) > rules.MaxSource() {
		return words, source // the compiler refuses it
	}
	return words, source[end:]
}

func scriptFlags(words []string) (flags Flags, err error) {
	if words[0] != "#!lua" {
		return 0, refusal("Unexpected engine in script shebang: %s", words[0])
	}
	for _, word := range words[1:] {
		names, ok := strings.CutPrefix(word, "flags=")
		if !ok {
			return 0, refusal("Unknown lua shebang option: %s", word)
		}
		for name := range strings.SplitSeq(names, ",") {
			if names == "" {
				break
			}
			if !flags.add(name) {
				return 0, refusal("Unexpected flag in script shebang: %s", name)
			}
		}
	}
	return flags, nil
}
