package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

// parse runs a command with each kind of flag, and returns its values and its standard error.
func parse(t *testing.T, args ...string) (values map[string]string, stderr string) {
	t.Helper()
	cmd := &cobra.Command{Use: "copy --to LOCATION KEY DIR...", Args: Arguments(0, -1)}
	f := cmd.Flags()
	f.String("to", "", "`location` of the copy")
	f.String("key", "", "only this `key`")
	f.String("name", "", "`name` of the copy")
	f.Int("value-bytes", 0, "")
	f.Uint64("count", 0, "")
	f.Duration("wait", 0, "")
	f.Bool("force", false, "")
	cmd.Run = func(_ *cobra.Command, args []string) {
		values = map[string]string{"args": fmt.Sprintf("%q", args)}
		for _, name := range []string{"to", "key", "name", "value-bytes", "count", "wait", "force"} {
			values[name] = f.Lookup(name).Value.String()
		}
	}
	root := Root(&cobra.Command{Use: "tool"})
	root.AddCommand(cmd)
	var errs strings.Builder
	p := Program{Out: &errs, Err: &errs}
	p.Exit(p.Execute(t.Context(), root, append([]string{"copy"}, args...)))
	return values, errs.String()
}

func TestPlaceholderSelectsTheReading(t *testing.T) {
	t.Setenv("HOME", "/home/ada")
	values, stderr := parse(t, `"k" `, "~/a", "b\r", "--to=~/c", "--key", `"k" `, "--name", `"n" `,
		"--value-bytes", "2kb", "--count", "010", "--wait", "1d", "--force=yes")
	require.Empty(t, stderr)
	require.Equal(t, map[string]string{
		"args": `["\"k\" " "/home/ada/a" "b"]`, "to": "/home/ada/c", "key": `"k" `, "name": "n",
		"value-bytes": "2048", "count": "10", "wait": "24h0m0s", "force": "true",
	}, values)

	for line, want := range map[string]string{
		"--name a\x1bb": "has a control character",
		"--count -1":    `--count "-1": is out of range`, "k s3:/b": `DIR "s3:/b": must be a directory or s3://BUCKET/PREFIX`,
	} {
		values, stderr = parse(t, strings.Fields(line)...)
		require.Nil(t, values)
		require.Contains(t, stderr, want)
	}
}

func TestPathInUseStaysLiteral(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, typed := range []string{"data\r", `"data"`, "~/data", "s3:/data"} {
		require.NoError(t, os.MkdirAll(typed+"/wal", 0o700))
		values, stderr := parse(t, "--to", typed)
		require.Equal(t, typed, values["to"])
		require.Contains(t, stderr, fmt.Sprintf("tool: warning: --to %q exists under exactly this name", typed))
	}
}

func TestUnknownVariablesWarn(t *testing.T) {
	vars := map[string]string{
		"DISKV_PEER": "", "diskv_dir": "", "DISKV_PASWORD": "sesame", "DISKV_SOMETHING_ELSE": "", "DISKV_GROUP": "",
		"DISKV_DIR": "", "DISKV_VERSION": "", "DISKV_PORT": "tcp://10.0.0.1:7379", "DISKV_SERVICE_HOST": "", "DISKV_PORT_7379_TCP_ADDR": "",
	}
	for name, value := range vars {
		t.Setenv(name, value)
	}
	var got []string
	p := Program{OnWarning: func(text string) { got = append(got, strings.TrimPrefix(text, "environment variable ")) }}
	p.WarnOfVariables([]string{"dir", "user", "password"}, func(name string) (string, bool) {
		value, ok := vars[name]
		return value, ok
	})
	require.ElementsMatch(t, []string{
		`"DISKV_PEER" is unknown and has no effect: did you mean DISKV_PEERS?`,
		`"diskv_dir" is unknown and has no effect: did you mean DISKV_DIR?`,
		`"DISKV_PASWORD" is unknown and has no effect: did you mean DISKV_PASSWORD?`,
		`"DISKV_SOMETHING_ELSE" is unknown and has no effect: remove it, or correct its name`,
		`DISKV_GROUP has no effect on this command: remove it`,
	}, got)
}

func TestEscapeKeepsTheMeaningOfJSON(t *testing.T) {
	const text = "ä\x1b\x7f\u009b\u202e\U000e0041"
	var encoded strings.Builder
	require.NoError(t, PrintJSON(&encoded, text))
	escaped := Escape(encoded.String())
	require.Equal(t, `"ä\u001b\u007f\u009b\u202e\udb40\udc41"`+"\n", escaped)
	var decoded string
	require.NoError(t, json.Unmarshal([]byte(escaped), &decoded))
	require.Equal(t, text, decoded)
	require.Equal(t, `\x9b`, Escape("\x9b"))
}
