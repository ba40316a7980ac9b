package surveys

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/health"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

var rewrite = flag.Bool("rewrite", false, "record the answers again")

var accidents = map[string]func(*testing.T, *inproc.Group){
	"healthy":       func(*testing.T, *inproc.Group) {},
	"follower-down": func(_ *testing.T, g *inproc.Group) { g.Stop(2) },
	"majority-down": func(_ *testing.T, g *inproc.Group) {
		g.Stop(2)
		g.Stop(0)
	},
	"disks-lost": func(t *testing.T, g *inproc.Group) {
		t.Helper()
		for _, i := range []int{1, 2} {
			g.Stop(i)
			require.NoError(t, os.RemoveAll(g.Options[i].Dir))
		}
		g.Run(1)
		g.Run(2)
	},
	"crowded": func(t *testing.T, g *inproc.Group) {
		t.Helper()
		c, err := process.Dial(g.Addrs[0])
		require.NoError(t, err)
		t.Cleanup(c.Close)
		_, err = c.Do("CONFIG", "SET", "maxclients", "1")
		require.NoError(t, err)
	},
}

func TestEachIncidentIsRecorded(t *testing.T) {
	for _, incident := range Incidents {
		if !*rewrite {
			require.Len(t, incident.Answers(t), 3)
			continue
		}
		bubble.Run(t, incident.Name, func(t *testing.T) {
			g := inproc.Start(t, 3, func(o *server.Options) { o.MaxMemoryBytes = 1 << 30 })
			for g.Leader() != 0 {
				g.Do(g.Leader(), "FAILOVER")
				time.Sleep(5 * time.Second)
			}
			g.Do(0, "SET", "k", "v")
			accidents[incident.Name](t, g)
			time.Sleep(15 * time.Second)
			require.NoError(t, os.WriteFile("testdata/"+incident.Name+".json", record(t, g), 0o600))
		})
	}
}

func record(t *testing.T, g *inproc.Group) []byte {
	t.Helper()
	var lines, names []string
	for i, address := range g.Addrs {
		text, err := json.Marshal(ask(t, address))
		require.NoError(t, err)
		lines = append(lines, string(text))
		name := fmt.Sprintf("db%d:7379", i)
		names = append(names, address, name, strings.TrimPrefix(address, "unix:"), name, g.Options[i].Dir, "/var/lib/diskv")
	}
	return []byte(strings.NewReplacer(names...).Replace("[\n" + strings.Join(lines, ",\n") + "\n]\n"))
}

func ask(t *testing.T, address string) Answer {
	t.Helper()
	a := Answer{Address: address}
	c, err := process.Dial(address)
	if err != nil {
		return a
	}
	defer c.Close()
	info, err := c.Do(append([]string{"INFO"}, health.Sections...)...)
	if err != nil {
		a.Refusal = err.Error()
		return a
	}
	for line := range strings.SplitSeq(string(info.Str), "\r\n") {
		name, _, isField := strings.Cut(line, ":")
		if isField && name != "executable" && name != "os" {
			a.Info = append(a.Info, line)
		}
	}
	report, err := c.Do("DISKV.REPORT", "state")
	require.NoError(t, err)
	a.Report = report.Str
	return a
}
