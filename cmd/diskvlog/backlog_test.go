package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

const backlogJobs = 1200

// backlogNode returns a stopped single node with the sealed list q in its value files, whose log has some further commands.
func backlogNode(t *testing.T, logged ...string) (g *inproc.Group, dir string) {
	t.Helper()
	g = inproc.Start(t, 1, inproc.Spilling)
	g.Do(0, strings.Fields("CONFIG SET values-on-disk yes list-spill-bytes 64kb")...)
	for first := 0; first < backlogJobs; first += 100 {
		push := []string{"RPUSH", "q"}
		for n := range 100 {
			push = append(push, inproc.ColdValue(fmt.Sprint("job", first+n)))
		}
		g.Do(0, push...)
	}
	g.SaveAllCold(0)
	for _, line := range logged {
		g.Do(0, strings.Fields(line)...)
	}
	g.Stop(0)
	return g, g.Options[0].Dir
}

func TestABacklogIsReadByAllCommands(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, dir := backlogNode(t)
		backup := filepath.Join(t.TempDir(), "backup.snap")
		output(t, cli.ExitOK, "replay", dir, "--until", "end", "--out", backup)
		commands := output(t, cli.ExitOK, "replay", dir, "--until", "end", "--resp", "--key", "q", "--out", "-")
		require.Equal(t, 1, strings.Count(commands, "\nDEL\r"))
		require.Equal(t, 1, strings.Count(commands, "\nRENAME\r"))
		for _, text := range []string{
			commands,
			output(t, cli.ExitOK, "replay", dir, "--until", "end", "--rdb", "--out", "-"),
			output(t, cli.ExitOK, "dump", newestSnapshotIn(dir)),
			output(t, cli.ExitOK, "dump", backup),
		} {
			jobs := regexp.MustCompile(`<job(\d+)>`).FindAllStringSubmatch(text, -1)
			require.Len(t, jobs, backlogJobs)
			for n, job := range jobs {
				require.Equal(t, fmt.Sprint(n), job[1])
			}
		}
	})
}

func TestHistoryCountsTheRestOfABacklog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g, dir := backlogNode(t, "LTRIM q 0 1099", "LTRIM q 1050 1059")
		last := []string{"history", dir, "--key", "q", "--last", "1"}
		require.Contains(t, output(t, cli.ExitOK, last...), "- ...(1080 more)\n")
		var change struct{ Before, After collectionJSON }
		r := call("", append(last, "--json")...)
		require.NoError(t, json.Unmarshal([]byte(r.stdout), &change))
		require.Len(t, change.Before.Elements, shownOfSealed)
		require.Equal(t, 90, change.Before.More)
		require.Empty(t, change.After.Elements)

		g.RotValue(0, "job500")
		require.Contains(t, call("", last...).stderr, `key "q" is damaged`)
	})
}

func TestRepairDropsOnlyTheDamagedBlocksOfABacklog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g, dir := backlogNode(t)
		g.RotValue(0, "job300")
		g.RotValue(0, "job700")
		require.Contains(t, output(t, exitDamaged, "dump", newestSnapshotIn(dir)), "in the middle of the list")
		for _, format := range []string{"--resp", "--rdb"} {
			r := call("", "replay", dir, "--until", "end", format, "--out", "-")
			require.Contains(t, r.stderr, `key "q" is damaged`)
			require.NotContains(t, r.stdout, "RENAME")
		}
		named := regexp.MustCompile(`key +q \(in the middle of the list, only (\d+) of its elements\)\n`)
		require.Len(t, named.FindAllString(output(t, exitDamaged, "verify", dir), -1), 1)
		require.NotContains(t, output(t, exitDamaged, "repair", dir), "delete these keys")

		report := output(t, cli.ExitOK, "repair", dir, "--drop-damaged-values")
		keys := named.FindAllStringSubmatch(report, -1)
		require.Len(t, keys, 1, report)
		require.Contains(t, report, "0 keys, and "+keys[0][1]+" elements in the middle of 1 list\n")
		dropped, err := strconv.Atoi(keys[0][1])
		require.NoError(t, err)
		runVerified(t, g)
		length, err := dialed(t, g.Addrs[0]).Do("LLEN", "q")
		require.NoError(t, err)
		require.EqualValues(t, backlogJobs-dropped, length.Int)
	})
}

func TestRepairKeepsTheIntactTwinsOfADamagedBlock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, inproc.Spilling)
		g.Do(0, strings.Fields("CONFIG SET values-on-disk yes list-spill-bytes 64kb")...)
		g.Do(0, append([]string{"RPUSH", "q"}, slices.Repeat([]string{inproc.ColdValue("job")}, backlogJobs)...)...)
		g.SaveAllCold(0)
		g.Stop(0)
		g.RotValue(0, "job")
		report := output(t, cli.ExitOK, "repair", g.Options[0].Dir, "--drop-damaged-values")
		runVerified(t, g)
		length, err := dialed(t, g.Addrs[0]).Do("LLEN", "q")
		require.NoError(t, err)
		require.Contains(t, report, fmt.Sprintf("and %d elements in the middle", backlogJobs-length.Int))
	})
}
