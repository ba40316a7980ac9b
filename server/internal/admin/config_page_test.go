package admin

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/state/settingdef"
)

var rewrite = flag.Bool("rewrite", false, "write docs/settings.md instead of comparing")

func TestSettingsPageIsCurrent(t *testing.T) {
	const path = "../../../docs/settings.md"
	page := settingsPage()
	if *rewrite {
		require.NoError(t, os.WriteFile(path, []byte(page), 0o644))
	}
	written, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, page, string(written), "run go test ./server/internal/admin -run SettingsPage -rewrite")
}

func TestSettingsPageNamesEachSetting(t *testing.T) {
	page := settingsPage()
	for _, p := range allSettings {
		for _, name := range []string{p.name, cmp.Or(p.alias, p.name)} {
			listed := strings.Contains(page, "`"+name+"`") || strings.Contains(page, "`--"+name+"`")
			assert.True(t, listed, name)
		}
	}
}

// pageHead has an apostrophe for each backquote.
const pageHead = `# Settings

<!-- Generated from internal/state/settingdef by: go test ./server/internal/admin -run SettingsPage -rewrite -->

This page lists every setting of a member and of its group. [Configuration](configuration.md) explains how to use them.

A name with '--' is a flag of 'diskvd', and has a variable such as 'DISKV_MAX_MEMORY'. In the config file and in 'CONFIG',
write it without the dashes. A second name is an alias there. 'diskvd proxy --help' and 'diskvd dev --help' list the flags of those commands.

| scope | holds for | to change it |
|---|---|---|
| start | one member | restart the member |
| member | one member | 'CONFIG SET' at each member; it lasts until a restart |
| group | one group | 'CONFIG SET' at any member |
| cluster | one group, or all groups of a sharded cluster | 'CONFIG SET' at any member |
| option | one group | 'diskvctl option set' |

Each size and each time takes a [unit](configuration.md#units), as in '512MiB' or '30s'. The column *unit* says what a
bare number means, and what 'CONFIG GET' shows. A *duration* has no bare number except 0.
`

func settingsPage() string {
	var page strings.Builder
	page.WriteString(strings.ReplaceAll(pageHead, "'", "`"))
	for _, topic := range settingdef.Topics {
		fmt.Fprintf(&page, "\n## %s\n\n| setting | scope | unit | default | description |\n|---|---|---|---|---|\n", topic.Heading)
		for _, s := range topic.Settings {
			fmt.Fprintf(&page, "| %s | %v | %v | %s | %s |\n", namesOnPage(s), s.Scope, s.Unit, defaultOnPage(s), markCode(s.Help))
		}
	}
	page.WriteString("\n## Without effect\n\ndiskv accepts these parameters of Redis and Valkey, but [they do not apply](configuration.md#directives-that-do-not-apply).\n\n")
	page.WriteString(listOnPage(slices.DeleteFunc(inertSettings(), func(p setting) bool { return !p.inert })))
	page.WriteString("\nThe flag `--read` has no effect either. `CONFIG GET read` shows `lease` while `local-reads` is on, and otherwise `quorum`.\n")
	page.WriteString("\n## Refused\n\ndiskv refuses each value of these parameters that differs from what it does. The error says what to use instead.\n\n")
	page.WriteString(listOnPage(refusedSettings()))
	return page.String()
}

func namesOnPage(s settingdef.Setting) string {
	names := "`" + s.Name + "`"
	if s.Flag {
		names = "`--" + s.Name + "`"
	}
	if s.Alias != "" {
		names += ", `" + s.Alias + "`"
	}
	return names
}

// defaultOnPage returns a default in the largest unit that it is a multiple of.
func defaultOnPage(s settingdef.Setting) string {
	type unit struct {
		name string
		size int64
	}
	var units []unit
	var amount int64
	switch {
	case s.Default == "":
		return markCode(s.Implied)
	case s.Unit == settingdef.Bytes:
		amount = s.Number()
		units = []unit{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}}
	default:
		amount = int64(s.Duration())
		units = []unit{{"d", int64(24 * time.Hour)}, {"h", int64(time.Hour)}, {"m", int64(time.Minute)}, {"s", int64(time.Second)}, {"ms", int64(time.Millisecond)}}
	}
	for _, u := range units {
		if amount != 0 && amount%u.size == 0 {
			return fmt.Sprintf("`%d%s`", amount/u.size, u.name)
		}
	}
	return "`" + s.Default + "`"
}

var flagOrVariable = regexp.MustCompile(`--[a-z][a-z-]*|DISKV_\w+`)

// markCode turns a text of the help into Markdown.
func markCode(help string) string {
	return flagOrVariable.ReplaceAllString(strings.ReplaceAll(help, "`", ""), "`$0`")
}

// listOnPage returns a paragraph with the sorted names.
func listOnPage(all []setting) string {
	var names []string
	for _, p := range all {
		name := "`" + p.name + "`"
		if p.alias != "" {
			name += " (`" + p.alias + "`)"
		}
		names = append(names, name)
	}
	slices.Sort(names)
	var lines []string
	for line := range slices.Chunk(names, 4) {
		lines = append(lines, strings.Join(line, ", "))
	}
	return strings.Join(lines, ",\n") + "\n"
}
