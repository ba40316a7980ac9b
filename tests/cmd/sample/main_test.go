package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/change"
)

// someTests returns TestReal, which needs the tag e2e, TestVirtual, which excludes it, and 60 tests of both tiers.
func someTests(t *testing.T) []change.Test {
	t.Helper()
	files := map[string]string{
		"a_test.go": "//go:build e2e\n\npackage p\nfunc TestReal() {}\n",
		"b_test.go": "//go:build !e2e\n\npackage p\nfunc TestVirtual() {}\n",
		"c_test.go": "package p\n",
	}
	for i := range 60 {
		files["c_test.go"] += fmt.Sprintf("func Test%d() {}\n", i)
	}
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	all, err := change.TestsIn(dir)
	require.NoError(t, err)
	return all
}

func TestEachTurnHasTheChangedTestsAndThoseOfItsTier(t *testing.T) {
	all := someTests(t)
	changed := all[2:3]
	times := map[string]int{}
	for number := range 4 {
		t.Setenv("TURN", strconv.Itoa(number))
		taken, left := shares{plain: 4, e2e: 4}.divide(all, changed)
		require.Len(t, slices.Concat(taken, left), 61)
		for _, test := range taken {
			times[test.Name]++
		}
	}
	want := map[string]int{"TestReal": 4, "Test0": 4}
	for i := 1; i < 60; i++ {
		want[fmt.Sprint("Test", i)] = 1
	}
	require.Equal(t, want, times)
}

func TestManyChangedTestsTakeTurns(t *testing.T) {
	all := someTests(t)[2:]
	changed := all[:2*few]
	left := changed
	for _, number := range []string{"0", "1"} {
		require.NotEmpty(t, left)
		t.Setenv("TURN", number)
		taken, _ := shares{plain: 100}.divide(all, changed)
		left = slices.DeleteFunc(slices.Clone(left), func(c change.Test) bool { return slices.Contains(taken, c) })
	}
	require.Empty(t, left)
}

func TestASmallPackageRunsWhole(t *testing.T) {
	t.Setenv("TURN", "0")
	all := someTests(t)[2:][:few]
	taken, _ := shares{plain: 100}.divide(all, nil)
	require.Equal(t, all, taken)
}

func TestAProgramWithoutTheTagLacksItsTests(t *testing.T) {
	t.Setenv("TURN", "all")
	all := someTests(t)
	taken, left := shares{plain: 4}.divide(all, nil)
	require.Equal(t, all[1:], taken)
	require.Empty(t, left)
}

func TestAGivenSkipStays(t *testing.T) {
	args := []string{"-test.v=true", "-test.skip=Heap"}
	require.Equal(t, args, withSkip(args, nil))
	require.Equal(t, append(args[:2:2], "-test.skip=^(TestReal|TestVirtual)$|Heap"), withSkip(args, someTests(t)[:2]))
}
