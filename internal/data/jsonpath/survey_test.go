package jsonpath

import (
	"math/rand/v2"
	"regexp/syntax"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func requireSizeCoversProgram(t *testing.T, source string) {
	t.Helper()
	tree, err := syntax.Parse(source, syntax.Perl)
	if s := surveyOf(source); err == nil && s.size <= maxPatternSize && !s.properties {
		program, err := syntax.Compile(tree.Simplify())
		require.NoError(t, err)
		require.LessOrEqual(t, len(program.Inst), 2*s.size+2, source)
	}
}

func TestSizeCoversTheProgram(t *testing.T) {
	tokens := strings.Fields(`( ) ) (abcdefgh) (?i) (?: (?P<n> [ [ ] ] ^ - [: :] [:alpha:] \\ \ \Q \E \d \101 \x5d \x{5d} { } {30} {30} {2,20} {9,} {0} * ? | a é`)
	r := rand.New(rand.NewPCG(1, 2))
	for range 50_000 {
		var source strings.Builder
		for range 1 + r.IntN(8) {
			source.WriteString(tokens[r.IntN(len(tokens))])
		}
		requireSizeCoversProgram(t, source.String())
	}
}

func FuzzSizeCoversTheProgram(f *testing.F) {
	for _, source := range []string{`[\\]a{99}`, `\Q[\Ea{99}`, `(abcdefgh)\Q\E{99}`, `(abcdefgh)*(?i){99}`, `[+-[:]a{99}:]`, `[^](]{99}`, `(a{9}[[:alpha:])(]){99}`} {
		f.Add(source)
	}
	f.Fuzz(requireSizeCoversProgram)
}
