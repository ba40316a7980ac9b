package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/envelope"
)

func TestSetupReportsItsFilesAndTheNextStep(t *testing.T) {
	dir := t.TempDir()
	setup := func(command, args string) outcome {
		return ctl(t, append([]string{"setup", command, dir}, strings.Fields(args)...)...)
	}
	require.Equal(t, cli.ExitUsage, setup("create", "a:7379").status)
	require.Contains(t, setup("renew", "").stderr, "that diskvctl setup create has written")
	require.Contains(t, setup("create", "a,b c --port 7000").stdout, "wrote "+dir+"/members/b: member.key member.crt diskv.env\n")
	require.Contains(t, setup("add", "d").stdout, "diskvctl member add d:7000")
	require.Contains(t, setup("add", "e --replace a").stdout, "diskvctl member replace ID e:7000")
	require.Equal(t, []string{"e", "c", "d"}, parse[setupResult](t, setup("remove", "b --json")).Hosts)
	require.Equal(t, []string{"members/e/member.crt", "members/c/member.crt", "members/d/member.crt"}, parse[setupResult](t, setup("renew", "--json")).Written)
}

func TestSetupGivesEachMemberTheBackupKey(t *testing.T) {
	private, key, err := envelope.NewKey()
	require.NoError(t, err)
	dir := t.TempDir()
	for wrong, want := range map[string]string{"": "is empty", "age1typo": "has a typo", strings.Fields(string(private))[4]: "this is a private key"} {
		fails(t, cli.ExitUsage, want, ctl(t, "setup", "create", dir, "a", "--backup-public-key", wrong))
	}
	succeeds(t, ctl(t, "setup", "create", dir, "a", "b", "--backup-public-key", string(key)))
	succeeds(t, ctl(t, "setup", "add", dir, "c"))
	for _, host := range []string{"a", "b", "c"} {
		settings, err := os.ReadFile(filepath.Join(dir, "members", host, "diskv.env"))
		require.NoError(t, err)
		require.Contains(t, string(settings), "\nDISKV_BACKUP_PUBLIC_KEY="+string(key)+"\n")
	}
}

func TestSecretsGoOnlyToANamedPlace(t *testing.T) {
	for _, args := range [][]string{
		{"setup", "create", "10.0.0.1", "10.0.0.2", "10.0.0.3"}, {"setup", "create", "", "a"},
		{"backup", "keygen", ""}, {"backup", "keygen", "-"}, {"user", "add", "app", "-"}, {"user", "add", "app", "new/"},
	} {
		got := ctl(t, args...)
		require.Equal(t, cli.ExitUsage, got.status, args)
		require.Regexp(t, "name a (file|directory)", got.stderr)
	}
}
