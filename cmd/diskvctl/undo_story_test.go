//go:build !e2e

package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// Each rule of undo has a story in testdata/undo. These lines are its input, and -rewrite writes the others:
//
//	app> SET k v            a write of the application; ops> makes mistakes, new> is a further client, and ops2> and ops3> further connections of ops
//	cli> DEL k              the same on a new connection for each write, as a shell loop has; php> reads a key first
//	app> DEL a; DEL b       a transaction, or with "script" before it a script
//	app> 1..9 SET k# v      a loop, in which # is the number, and | separates writes
//	web> INCR hits          a lasting connection of an application that has the name and the host of cli
//	? GET k                 a read; TTL has minutes
//	$ begin                 the selection of each undo begins here, 10 s later
//	$ undo --merge          also: sleep 2s, end to end the selections here, announced for the undos that status prints, and follow for the last printed command
//	$ findings --merge      the kinds of the findings in the JSON of an undo
//	$ offer --yes           the first command that the last plan has printed

// teller plays a story.
type teller struct {
	*scene
	clients map[string]plainConn
	since   string
	until   []string // the flag, or nil
	printed []string // the commands in the last output that had any
}

var (
	loopSyntax     = regexp.MustCompile(`^(\d+)\.\.(\d+) (.*)`)
	printedCommand = regexp.MustCompile(`diskvctl (undo|--addr) .*`)
	// unsteady has what differs from run to run, and its replacement.
	unsteady = []struct {
		*regexp.Regexp
		with string
	}{
		{regexp.MustCompile(`(--addr|--from) \S+ `), ""},
		{regexp.MustCompile(`default \S+ \((app|ops|new|cli|php)\)`), "$1"},
		{regexp.MustCompile(`by default (\S+:\d+)`), "by ADDR"},
		{regexp.MustCompile(`--client \S*/\S+`), "--client HOST/NAME"},
		{regexp.MustCompile(`--client [\d.]+:\d+`), "--client ADDR"},
		{regexp.MustCompile(`\d{4}-\d\d-\d\dT\S+Z`), "TIME"},
		{regexp.MustCompile(`\b\d+\.\d+\b`), "SLOT"},
		{regexp.MustCompile(`(--since|--until|--slot|--previewed) \d+`), "$1 SLOT"},
		{regexp.MustCompile(`PEXPIREAT with \d+`), "PEXPIREAT with MS"},
	}
)

// connection returns the connection for the next write of a client.
func (s *teller) connection(who string) plainConn {
	c, lasts := s.clients[who]
	if !lasts {
		c = dialPlain(s.t, s.Addrs[0])
		c.send("CLIENT SETNAME " + strings.Replace(strings.TrimRight(who, "23>"), "web", "cli", 1))
	}
	if strings.HasPrefix(who, "ops") || who == "web>" {
		s.clients[who] = c
	}
	if who == "php>" {
		c.send("GET session")
	}
	return c
}

func (s *teller) write(who, text string) {
	if loop := loopSyntax.FindStringSubmatch(text); loop != nil {
		first, _ := strconv.Atoi(loop[1])
		last, _ := strconv.Atoi(loop[2])
		for n := first; n <= last; n++ {
			for write := range strings.SplitSeq(loop[3], " | ") {
				s.write(who, strings.ReplaceAll(write, "#", fmt.Sprint(n)))
			}
		}
		return
	}
	c := s.connection(who)
	text, scripted := strings.CutPrefix(text, "script ")
	commands := strings.Split(text, "; ")
	switch {
	case scripted:
		calls := "redis.call('" + strings.NewReplacer("; ", "');redis.call('", " ", "','").Replace(text) + "')"
		c.send("EVAL " + calls + " 0")
	case len(commands) > 1:
		c.send("MULTI")
		c.send(commands...)
		c.send("EXEC")
	default:
		c.send(text)
	}
}

func (s *teller) read(words []string) string {
	reply := s.do(words...)
	if seconds, _ := strconv.Atoi(reply); words[0] == "TTL" && seconds > 0 {
		return fmt.Sprintln((seconds+30)/60, "minutes")
	}
	return cmp.Or(reply, "(nil)") + "\n"
}

func (s *teller) show(text string) string {
	if all := printedCommand.FindAllString(text, -1); len(all) > 0 {
		s.printed = all
	}
	for _, u := range unsteady {
		text = u.ReplaceAllString(text, u.with)
	}
	return text
}

func (s *teller) run(words []string) string {
	var got outcome
	switch words[0] {
	case "begin":
		time.Sleep(10 * time.Second) // so no series of removals reaches into the selection
		s.since = s.during(func() {})[1]
		s.until = nil
		return ""
	case "end":
		s.until = []string{"--until", time.Now().Add(time.Second).UTC().Format(time.RFC3339Nano)}
		time.Sleep(2 * time.Second)
		return ""
	case "sleep":
		pause, err := time.ParseDuration(words[1])
		require.NoError(s.t, err)
		time.Sleep(pause)
		return ""
	case "announced":
		time.Sleep(2 * time.Second) // INFO follows the store
		commands := printedCommand.FindAllString(at(s.t, s.Addrs[0])("status").stdout, -1)
		return s.show(cmp.Or(strings.Join(commands, "\n"), "nothing")) + "\n"
	case "findings":
		var out undone
		require.NoError(s.t, json.Unmarshal([]byte(s.undo([]string{"--since", s.since, "--json"}, words[1:]...).stdout), &out))
		var kinds []string
		for _, f := range out.Findings {
			kinds = append(kinds, f.Kind)
		}
		return fmt.Sprintln(kinds)
	case "follow":
		got = ctl(s.t, append(announcedWords(s.printed[len(s.printed)-1])[1:], words[1:]...)...)
	case "offer":
		got = ctl(s.t, append(announcedWords(s.printed[0])[1:], words[1:]...)...)
	default:
		got = s.undo(append([]string{"--since", s.since}, s.until...), words[1:]...)
	}
	return s.show(strings.ReplaceAll(got.stdout+got.stderr, "in "+s.from, "in DIR")) + fmt.Sprintln("exit", got.status)
}

// play returns the story with the present outputs.
func (s *teller) play(story string) string {
	var told strings.Builder
	for line := range strings.Lines(story) {
		who, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch who {
		case "", "#":
			told.WriteString(line)
		case "app>", "ops>", "ops2>", "ops3>", "new>", "cli>", "php>", "web>":
			told.WriteString(line)
			s.write(who, rest)
		case "?":
			told.WriteString(line + s.read(strings.Fields(rest)))
		case "$":
			told.WriteString(line + s.run(strings.Fields(rest)))
		}
	}
	return told.String()
}

// newTCPScene returns a scene whose log tells connections apart. All clients of a Unix socket have one address.
func newTCPScene(t *testing.T) *scene {
	t.Helper()
	g := inproc.New(t, 1, keepingItsLog)
	g.Addrs[0] = "127.0.0.1:7379" // on the network in memory
	g.Options[0].Listen = g.Addrs[0]
	g.Run(0)
	g.AwaitReady()
	s := &scene{dialPlain(t, g.Addrs[0]), g, g.Options[0].Dir}
	s.awaitLevel(release.Current)
	return s
}

func TestUndoStories(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/undo/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			story, err := os.ReadFile(file)
			require.NoError(t, err)
			bubble.Test(t, func(t *testing.T) {
				s := &teller{clients: map[string]plainConn{}}
				if name := filepath.Base(file); slices.Contains([]string{"connections.txt", "consoles.txt", "logouts.txt", "programs.txt", "shell-loops.txt"}, name) {
					s.scene = newTCPScene(t)
				} else {
					s.scene = newScene(t)
				}
				for _, name := range []string{"app", "ops", "new"} {
					s.clients[name+">"] = dialPlain(t, s.Addrs[0])
					s.clients[name+">"].send("CLIENT SETNAME " + name)
				}
				told := s.play(string(story))
				if *rewrite {
					require.NoError(t, os.WriteFile(file, []byte(told), 0o600))
					return
				}
				require.Equal(t, string(story), told)
			})
		})
	}
}
