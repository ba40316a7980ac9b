// Package mix draws random commands of all families on a few keys.
package mix

import (
	_ "embed"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
)

// Each line of commands.txt is a template. A word may have alternatives between bars, and
// is optional if it ends in a question mark. A comma separates words inside an alternative,
// and a semicolon stands for a comma. [Source.fill] explains the letters after a dollar.
//
//go:embed commands.txt
var commandsText string

var (
	templates   = strings.Split(strings.TrimSpace(commandsText), "\n")
	placeholder = regexp.MustCompile(`\$[a-z]`)
)

// Source draws commands.
type Source struct {
	Random *rand.Rand
	Date   int64 // the present time in s since the Unix epoch; dates in commands lie around it
}

func (s Source) pick(choices ...string) string { return choices[s.Random.IntN(len(choices))] }

func (s Source) oneIn(n int) bool { return s.Random.IntN(n) == 0 }

// fill returns a value for a placeholder. Each type has a letter for its keys.
func (s Source) fill(name string) string {
	text := func(n int) string { return strings.Repeat("v", n) }
	switch name {
	case "$n":
		return fmt.Sprint(1 + s.Random.IntN(12))
	case "$i":
		return fmt.Sprint(s.Random.IntN(17) - 8)
	case "$f":
		return s.pick("0.1", "-2.5", "3", "1e-7", "1.5e17", "0.30000000000000004", "7.25", "-0", "inf")
	case "$d": // a date in seconds
		return fmt.Sprint(s.Date + s.Random.Int64N(30) - 2)
	case "$m":
		return s.pick("m1", "m2", "m3", "m4", "m5", "1", "2", "member")
	case "$v":
		return s.pick("m1", "", "12", "-3.5", "\x00\xff\r\n", "some text", text(65), text(300), text(1500))
	}
	if name == "$k" || s.oneIn(60) {
		name = s.pick("$s", "$c", "$h", "$l", "$e", "$z", "$g", "$p", "$x")
	}
	return s.pick("{t}", "{t}", "{t}", "{t}", "") + name[1:] + s.pick("1", "2")
}

// Draw returns a random command. A few are malformed.
func (s Source) Draw() (args [][]byte) {
	for word := range strings.FieldsSeq(s.pick(templates...)) {
		word, optional := strings.CutSuffix(word, "?")
		if optional && s.oneIn(2) {
			continue
		}
		for part := range strings.SplitSeq(s.pick(strings.Split(word, "|")...), ",") {
			args = append(args, []byte(placeholder.ReplaceAllStringFunc(strings.ReplaceAll(part, ";", ","), s.fill)))
		}
	}
	if s.oneIn(50) {
		args[s.Random.IntN(len(args))] = []byte(s.fill("$v"))
	}
	return args
}

// Grow is a script that adds ARGV[1] elements to the first key of each type, so that they leave
// their small forms.
const Grow = `local r = redis.pcall
for i = 1, ARGV[1] do
	local m = 'm' .. i * 7919 % 10007
	r('hset', '{t}h1', m, i) r('rpush', '{t}l1', m) r('sadd', '{t}e1', m) r('zadd', '{t}z1', i % 97 / 7, m)
	r('xadd', '{t}x1', '1-*', 'f', i) r('append', '{t}s1', m:rep(9))
end
r('xgroup', 'create', '{t}x1', 'g', 0) r('xreadgroup', 'group', 'g', 'a', 'count', 40, 'streams', '{t}x1', '>')`
