package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

func TestStatusAnnouncesAMassDeletionAlsoAfterAFailover(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		do := at(t, g.Addrs...)
		c := openClient(t, g)
		require.NoError(t, c.Put(t.Context(), "k", []byte("v")))
		repeatable(t, g.Addrs[g.Leader()], "FLUSHALL")
		const announced = `user default at \S+ deleted 1 key of group 1 with FLUSHALL on .* can be undone until .* undo --from diskv://\S+ --kind deletion --slot \d+\.\d+\n`
		require.Zero(t, retried(t, "next: "+announced, do, "status").status, "an upgrade may go on")

		g.AwaitEven()
		g.Stop(g.Leader())
		retried(t, "warning: "+announced, do, "status")
	})
}

func TestDoctorLeavesOutAMassDeletion(t *testing.T) {
	s := groupWith("mass_deletion0:keys=5,first=7.1,last=7.1")
	s.assess()
	require.True(t, s.Healthy)
	require.Contains(t, s.Next, "a client deleted 5 keys")
	require.Empty(t, warnings(s))
}

func TestAnnouncedCommandUndoesOnlyTheMassDeletion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// No snapshot falls between the deletions, however slow the machine is.
		g := inproc.Start(t, 1, func(o *server.Options) { o.Replica.IdleTime, o.Replica.RequestTimeout = time.Hour, patience })
		do := at(t, g.Addrs...)
		g.Do(0, "EVAL", "for i = 1, 300 do redis.call('SET', i, 'v') end", "0")
		culprit, err := process.Dial(g.Addrs[0])
		require.NoError(t, err)
		defer culprit.Close()
		_, err = culprit.Do("CLIENT", "SETNAME", "cleanup")
		require.NoError(t, err)
		for _, first := range []string{"1", "61", "121"} {
			_, err := culprit.Do("EVAL", "for i = ARGV[1], ARGV[1] + 59 do redis.call('DEL', i) end", "0", first)
			require.NoError(t, err)
			g.Do(0, "SET", "300", "innocent "+first)
		}
		status := retried(t, "deleted 180 keys of group 1 with EVAL", do, "status").stdout
		command := regexp.MustCompile(`applies it: diskvctl (.* --client .*)`).FindStringSubmatch(status)
		require.NotNil(t, command, status)
		undone := ctl(t, append(announcedWords(command[1]), "--yes")...)
		require.Zero(t, undone.status, undone.stdout+undone.stderr)
		require.EqualValues(t, 300, repeatable(t, g.Addrs[0], "DBSIZE").Int)
		require.Equal(t, "innocent 121", string(repeatable(t, g.Addrs[0], "GET 300").Str))
		require.Eventually(t, func() bool { return !strings.Contains(do("status").stdout, "deleted 180 keys") }, patience, 100*time.Millisecond, "the announcement ends")
	})
}

func TestAnnouncedCommandLeavesOutTheLogoutsOfAnApplication(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.fill("order:", 300, "v")
		s.fill("session:", 300, "v")
		s.send("DEL session:1")
		for i := 1; i <= 150; i++ {
			shell, err := process.Dial(s.Addrs[0])
			require.NoError(t, err)
			_, err = shell.Do("DEL", fmt.Sprint("order:", i))
			require.NoError(t, err)
			shell.Close()
			if i%50 == 0 {
				s.send(fmt.Sprint("DEL session:", i))
			}
		}
		do := at(t, s.Addrs[0])
		status := retried(t, "deleted 150 keys (?s:.*) have deleted 2 more", do, "status").stdout
		command := regexp.MustCompile(`applies it: diskvctl (.*)`).FindStringSubmatch(status)
		succeeds(t, ctl(t, append(announcedWords(command[1]), "--yes")...))
		s.expect("596", "DBSIZE")
		s.expect("0", "EXISTS", "session:1", "session:50", "session:100", "session:150")
		require.Eventually(t, func() bool { return !strings.Contains(do("status").stdout, "deleted 150 keys") }, patience, 100*time.Millisecond, "the announcement ends")
	})
}

// announcedWords returns the arguments of a printed command, none of which has a space.
func announcedWords(command string) []string {
	return strings.Fields(strings.ReplaceAll(command, "'", ""))
}

// runAnnounced runs the command that status prints with some text.
func (s *scene) runAnnounced(text string, flags ...string) {
	s.t.Helper()
	status := retried(s.t, text, at(s.t, s.Addrs[0]), "status").stdout
	command := regexp.MustCompile(`applies it: diskvctl (.*)`).FindStringSubmatch(status)
	succeeds(s.t, ctl(s.t, append(announcedWords(command[1]), append(flags, "--yes")...)...))
}

func TestAnnouncedCommandRepeatsNoJobs(t *testing.T) {
	t.Parallel()
	for _, loop := range []string{"GETDEL order:%d", "MULTI,DEL order:%d,EXEC", "EXPIRE order:%d 0", "SET progress 1,GETDEL order:%d"} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.fill("order:", 120, "v")
			s.send("MSET session:30 v session:60 v session:90 v")
			script := dialPlain(t, s.Addrs[0])
			for i := 1; i <= 120; i++ {
				script.send(strings.Split(fmt.Sprintf(loop, i), ",")...)
				if i%30 == 0 {
					s.send(fmt.Sprint("DEL session:", i))
					s.send("LPUSH queue job", "RPOP queue")
				}
			}
			s.runAnnounced("deleted (117|120) keys", "--merge") // the jobs pay for three keys of a loop that also writes
			s.expect("5", "EXISTS", "order:1", "order:31", "order:61", "order:91", "order:120")
			s.expect("0", "EXISTS", "queue")
			s.expect("0", "EXISTS", "session:30", "session:60", "session:90")
		})
	}
}

func TestAnnouncedCommandTakesWholeWritesOfASharedConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.fill("order:", 120, "v")
		s.fill("session:", 120, "v")
		s.send("SET orders 120")
		for i := 1; i <= 120; i++ {
			s.send("MULTI", fmt.Sprint("DEL order:", i), "DECR orders", "EXEC")
			if i%30 == 1 {
				s.send(fmt.Sprint("DEL session:", i))
			}
		}
		s.runAnnounced(`deleted 120 keys .* 4 more .* --deleted 'order:<n>'`)
		s.expect("120", "GET", "orders")
		s.expect("237", "DBSIZE")
		require.NotContains(t, s.do("INFO"), "mass_deletion0")
	})
}

func TestAnnouncedCommandLeavesOutLogoutsUnderTheSamePrefix(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.fill("user:", 120, "v")
		s.send("MSET user:7:session v user:lock:7 v")
		for i := 1; i <= 120; i++ {
			s.send(fmt.Sprint("DEL user:", i))
			if i == 60 {
				s.send("DEL user:7:session", "DEL user:lock:7")
			}
		}
		s.runAnnounced(`deleted 120 keys .* 2 more .* --deleted 'user:<n>'`)
		s.expect("0", "EXISTS", "user:7:session", "user:lock:7")
		s.expect("120", "DBSIZE")
	})
}

func TestAnnouncedCommandUndoesATrim(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.do("EVAL", "for i = 1, 300 do redis.call('LPUSH', 'q', i .. string.rep('e', 1000)) end", "0")
		s.send("LTRIM q 0 9", "LPUSH q new")
		s.runAnnounced("deleted elements with .* from 1 key of group 1 with LTRIM", "--merge")
		s.expect("301", "LLEN", "q")
		require.NotContains(t, s.do("INFO"), "mass_deletion0")
	})
}

func TestAnnouncementOutlastsARestartUntilItsUndo(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		restart := func() {
			s.Stop(0)
			s.Run(0)
			s.plainConn = dialPlain(t, s.Addrs[0])
			require.Eventually(t, func() bool { return s.do("SET", "started", "1") == "OK" }, patience, 10*time.Millisecond)
		}
		s.send("MSET a 1 b 2", "FLUSHALL", "SAVE")
		restart()
		s.runAnnounced("deleted 2 keys of group 1 with FLUSHALL")
		s.expect("1 2", "MGET", "a", "b")
		restart()
		require.NotContains(t, s.do("INFO"), "mass_deletion0")
	})
}
