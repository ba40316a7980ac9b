package main

import (
	"fmt"
	"slices"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/state/settingdef"
	"diskv/tests/support/bubble"
	"diskv/tests/support/process"
)

func TestFlagsAreThoseOfTheTable(t *testing.T) {
	var names []string
	serveCommand(newOptions(noEnv)).Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	require.ElementsMatch(t, settingdef.Flags(), names)
}

func TestFlagsReadTheUnitsOfTheTable(t *testing.T) {
	spellings := map[settingdef.Unit][2]string{
		settingdef.Bytes: {"1.5 MiB", "1572864"}, settingdef.Duration: {"2 days", "48h0m0s"}, settingdef.Switch: {"on", "true"}, settingdef.Count: {"010", "10"},
	}
	for _, s := range settingdef.All() {
		if !s.Flag || s.Unit == settingdef.Text {
			continue
		}
		cmd := cli.Root(serveCommand(newOptions(noEnv)))
		cmd.RunE = func(*cobra.Command, []string) error { return nil }
		require.NoError(t, new(cli.Program).Execute(t.Context(), cmd, []string{"--" + s.Name + "=" + spellings[s.Unit][0]}))
		require.Equal(t, spellings[s.Unit][1], cmd.Flags().Lookup(s.Name).Value.String(), s.Name)
	}
}

func TestANewNodeHasTheDefaultsOfTheTable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		addr := fmt.Sprintf("127.0.0.1:%d", freePort(t, 1))
		p := start(t, "--dir", t.TempDir(), "--listen", addr)
		await(t, addr, "OK", "SET", "k", "v")
		c, err := process.Dial(addr)
		require.NoError(t, err)
		defer c.Close()
		given, inForce := []string{"dir", "listen", "port"}, []string{"maxmemory", "proto-max-bulk-len"}
		for _, s := range settingdef.All() {
			if s.Implied != "" || slices.Contains(slices.Concat(given, inForce), s.Name) {
				continue
			}
			want := s.Default
			if s.Unit == settingdef.Duration {
				want = s.Duration().String()
			}
			v, err := c.Do("CONFIG", "GET", s.Name)
			require.NoError(t, err)
			require.Equal(t, want, string(v.Elems[1].Str), s.Name)
		}
		require.Zero(t, p.end())
	})
}

func TestConfigGetShowsTheLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		addr, path := fmt.Sprintf("127.0.0.1:%d", freePort(t, 1)), t.TempDir()+"/log"
		p := start(t, "--dir", t.TempDir(), "--listen", addr, "--log", "json", "--log-file", path)
		await(t, addr, "OK", "SET", "k", "v")
		c, err := process.Dial(addr)
		require.NoError(t, err)
		defer c.Close()
		for name, want := range map[string]string{"log": "json", "log-format": "json", "log-file": path, "logfile": path} {
			v, err := c.Do("CONFIG", "GET", name)
			require.NoError(t, err)
			require.Equal(t, want, string(v.Elems[1].Str), name)
		}
		require.Zero(t, p.end())
	})
}
