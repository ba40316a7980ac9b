package change

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseFindsWhatGoTestRuns(t *testing.T) {
	tests, err := parseTests("a_test.go", []byte(`package a
const text = "\n//go:build e2e\n"
func TestMain(m *testing.M) {}
func TestOne(t *testing.T) {}
func Testify() {}
func (r rig) TestMethod() {}
func FuzzTwo(f *testing.F) {}
func Example() {}
func BenchmarkThree(b *testing.B) {}
`))
	require.NoError(t, err)
	require.Equal(t, "^(TestOne|FuzzTwo|Example)$", Pattern(tests))
	require.True(t, tests[0].Exists())
}

func TestBuildTagsDecideWhereATestExists(t *testing.T) {
	for line, want := range map[string][2]bool{
		"e2e":          {false, true},
		"!e2e":         {true, false},
		"e2e && linux": {false, true},
		"!race":        {true, true},
		"packages":     {false, false},
	} {
		tests, err := parseTests("a_test.go", []byte("//go:build "+line+"\n\npackage a\nfunc TestOne(t *testing.T) {}\n"))
		require.NoError(t, err)
		require.Equal(t, want, [2]bool{tests[0].Exists(), tests[0].Exists("e2e")}, line)
	}
}
