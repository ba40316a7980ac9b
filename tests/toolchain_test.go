package tests

import (
	"go/ast"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const toolchainFile = "testdata/toolchain.txt"

// The log holds commands, so each build must compute the results of the build that wrote it. A new Go, or a new version of a
// module, may round or sort in another way, and the recorded logs have too few numbers to show that. This test has no -rewrite,
// because a new digest would only hide that old logs now replay to other data.
func TestLibraryResultsArePinned(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(toolchainFile)
	require.NoError(t, err)
	pinned := map[string]string{}
	for line := range strings.Lines(string(text)) {
		digest, names, _ := strings.Cut(strings.TrimSpace(line), " ")
		pinned[names] = digest
	}
	for _, names := range slices.Sorted(maps.Keys(sampled)) {
		switch digest := digestOf(sampled[names]); pinned[names] {
		case digest:
		case "":
			t.Errorf("add this line to %s: %s %s", toolchainFile, digest, names)
		default:
			t.Errorf("the results of %s have changed, and have the digest %s: make the logged code keep the old ones, before you change %s", names, digest, toolchainFile)
		}
		delete(pinned, names)
	}
	require.Empty(t, pinned, "these lines of %s have no sample", toolchainFile)
}

// unsampled are the packages and names that need no sample.
var unsampled = slices.Concat(
	// They move, compare or find values, and their documentation allows only one result.
	strings.Fields("bufio btree cmp errors io iter maps slices bytes.Clone bytes.NewReader strings.Builder strings.Clone hex.EncodedLen"),
	// They compute no result, or only one for a single member.
	strings.Fields("atomic cpu debug fs reflect sync syscall unsafe unicode.IsPrint"),
	// They are constants or types without behaviour.
	strings.Fields(`big.Below big.Exact binary.MaxVarintLen32 binary.MaxVarintLen64 crc32.Castagnoli crc64.Table fmt.State
		math.Ln2 math.MaxFloat32 math.MaxFloat64 math.MaxInt math.MaxInt16 math.MaxInt32 math.MaxInt64 math.MaxUint32 math.MaxUint64
		math.MinInt math.MinInt32 math.MinInt64 math.Pi math.Sqrt2 sha1.Size sha256.Size strconv.ErrRange strconv.ErrSyntax syntax.Perl
		time.Hour time.Microsecond time.Millisecond time.Minute time.Second time.UTC unicode.ReplacementChar utf8.RuneError utf8.RuneSelf xxh3.Uint128`),
)

func TestLoggedCodeUsesOnlySampledFunctions(t *testing.T) {
	known := slices.Concat(unsampled, strings.Fields(strings.Join(slices.Sorted(maps.Keys(sampled)), " ")))
	seen := map[string]bool{}
	for file, f := range loggedFiles(t) {
		for _, name := range libraryNames(t, f) {
			from, _, _ := strings.Cut(name, ".")
			if !seen[name] && !slices.Contains(known, name) && !slices.Contains(known, from) {
				t.Errorf("%s uses %s, whose results may change with its library: add it to sampled, or to unsampled", file, name)
			}
			seen[name] = true
		}
	}
	require.True(t, seen["strconv.AppendFloat"] && seen["rand.NewPCG"])
}

// libraryNames returns the names from other modules that a file uses, such as strings.Cut.
func libraryNames(t *testing.T, f *ast.File) (names []string) {
	t.Helper()
	packages := map[string]string{} // by their names in this file
	for _, imp := range f.Imports {
		imported, err := strconv.Unquote(imp.Path.Value)
		require.NoError(t, err)
		base := path.Base(strings.TrimSuffix(imported, "/v2"))
		switch {
		case within(imported, module):
		case imp.Name != nil:
			packages[imp.Name.Name] = base
		default:
			packages[base] = base
		}
	}
	for n := range ast.Preorder(f) {
		if from, name, _ := strings.Cut(qualifiedName(n), "."); packages[from] != "" && ast.IsExported(name) {
			names = append(names, packages[from]+"."+name)
		}
	}
	return names
}
