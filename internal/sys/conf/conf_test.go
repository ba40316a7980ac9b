package conf_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/conf"
)

func words(all []conf.Directive) (lines [][]string) {
	for _, d := range all {
		lines = append(lines, append([]string{d.Name}, d.Args...))
	}
	return lines
}

func write(t *testing.T, path, content string) string {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, []byte(content), 0o640))
	return path
}

const sample = "# it's a comment\n\n  Port\t6379 # and another\nrequirepass \"a b\\x21\\\"\"\nsave ''\nmasterauth #\n"

func TestFilesAsEditorsSaveThem(t *testing.T) {
	wide := "\xff\xfe" + strings.Join(strings.Split(sample, ""), "\x00") + "\x00"
	for _, content := range []string{
		sample, "\ufeff" + sample, strings.ReplaceAll(sample, "\n", "\r\n"), strings.ReplaceAll(sample, "\n", "\r"), wide,
		strings.TrimSpace(sample), strings.ReplaceAll(sample, "\t", "\u00a0"),
	} {
		all, err := conf.Parse("f", content)
		require.NoError(t, err)
		require.Equal(t, [][]string{{"port", "6379"}, {"requirepass", `a b!"`}, {"save", ""}, {"masterauth", "#"}}, words(all), "%q", content)
		require.Equal(t, "f:4", all[1].Place())
	}
}

func TestErrorsNameTheLineButNoValue(t *testing.T) {
	for content, cause := range map[string]string{
		"\nrequirepass \"sesame":     "f:2: a quote is not closed",
		"requirepass 'ses'ame":       "f:1: a quote is not closed",
		"user default\u00a0>sesame":  "f:1: the line has a no-break space",
		"requirepass “sesame”":       "f:1: a value begins with a typographic quote",
		"REDIS0011\x00\xfa sesame\n": "f:1: this is no text file",
	} {
		_, err := conf.Parse("f", content)
		require.ErrorContains(t, err, cause)
		require.NotContains(t, err.Error(), "ame")
	}
}

func TestQuotesWithinARuleAreLiteral(t *testing.T) {
	all, err := conf.ParseUsers("f", `USER "ada" >it's >"x" ">a b" # the admin`)
	require.NoError(t, err)
	require.Equal(t, [][]string{{"user", "ada", ">it's", `>"x"`, ">a b"}}, words(all))
	_, err = conf.ParseUsers("f", "user ada on\n>sesame")
	require.ErrorContains(t, err, "f:2: a line of an ACL file begins with the word user")
}

func TestIncludes(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"b", "a", ".hidden"} {
		write(t, filepath.Join(dir, "d", name+".conf"), "hz "+name)
	}
	main := write(t, filepath.Join(dir, "main"), "hz 1\ninclude d/*.conf\ninclude none/*.conf\ninclude d/a.conf\nhz 2")
	all, err := conf.Read(main)
	require.NoError(t, err)
	require.Equal(t, [][]string{{"hz", "1"}, {"hz", "a"}, {"hz", "b"}, {"hz", "a"}, {"hz", "2"}}, words(all))
	write(t, filepath.Join(dir, "d", "b.conf"), "\ninclude ../main")
	_, err = conf.Read(main)
	require.ErrorContains(t, err, "b.conf:2: include: "+main+" includes itself")
	_, err = conf.Read(write(t, main, "include missing.conf"))
	require.ErrorContains(t, err, "main:1: include: open missing.conf: no such file")
}

func TestRewriteKeepsTheRest(t *testing.T) {
	path := write(t, filepath.Join(t.TempDir(), "real"), "# note\r\nhz 1\r\ninclude x\r\nold 1\r\nOLD 2 # why\r\nport 1\r\n")
	require.NoError(t, os.Symlink(path, path+".link"))
	require.NoError(t, conf.Rewrite(path+".link", []conf.Change{
		{Names: []string{"new", "old"}, Args: []string{"a b", ""}}, {Names: []string{"hz"}, Args: []string{"2"}},
	}))
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "# note\r\ninclude x\r\nnew \"a b\" \"\" # why\r\nport 1\r\nhz 2\r\n", string(content))
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.EqualValues(t, 0o640, info.Mode())
}

// Both parsers read back every directive that they have accepted.
func FuzzParse(f *testing.F) {
	f.Add(sample)
	f.Add("user a '>b\\'' \"\\xff\" (+get ~\") # c")
	f.Fuzz(func(t *testing.T, content string) {
		for _, parse := range []func(file, content string) ([]conf.Directive, error){conf.Parse, conf.ParseUsers} {
			all, _ := parse("f", content)
			for _, d := range all {
				line := "user"
				for _, arg := range d.Args {
					line += " " + conf.Quote(arg)
				}
				again, err := parse("f", line)
				require.NoError(t, err)
				require.Equal(t, d.Args, again[0].Args)
			}
		}
	})
}
