package top

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReportsAddUp(t *testing.T) {
	web, uploader := Origin{Name: "web"}, Origin{Name: "uploader"}
	sum := New()
	sum.Add(&Report{
		Scan:     &Scan{Age: new(3.0)},
		Prefixes: []Prefix{{Name: "a:<id>", Keys: 1, Memory: 10, Largest: "a:1", LargestBytes: 10}, {Name: "b:<id>", Keys: 1, Memory: 25}},
		Queues:   []Queue{{Name: "board", Length: new(int64(5000)), Growth: new(0.0)}},
		Programs: []Program{{Origin: web, Connections: 1, Commands: 100}},
		HotKeys:  []HotKey{{Name: "k", Commands: 60}, {DB: 1, Name: "k", Commands: 100}},
		Needs:    []string{"+select"},
	})
	sum.Add(&Report{
		Scan:     &Scan{Age: new(9.0), Progress: new(0.5)},
		Prefixes: []Prefix{{Name: "a:<id>", Keys: 1, Lasting: 1, Disk: 20, Largest: "a:2", LargestBytes: 20}},
		Queues:   []Queue{{Name: "jobs", Length: new(int64(10)), Growth: new(50.0)}},
		Programs: []Program{{Origin: web, Connections: 2, Commands: 50}, {Origin: uploader, Commands: 1, BytesIn: 10 << 20}},
		HotKeys:  []HotKey{{Name: "k", Commands: 70}},
		Needs:    []string{"+select"},
	})
	require.Equal(t, &Scan{Age: new(9.0), Progress: new(0.5)}, sum.Scan)
	require.Equal(t, Prefix{Name: "a:<id>", Keys: 2, Lasting: 1, Memory: 10, Disk: 20, Largest: "a:2", LargestBytes: 20}, sum.Prefixes[0])
	require.Equal(t, "jobs", sum.Queues[0].Name, "it grows")
	require.Equal(t, []Program{{Origin: uploader, Commands: 1, BytesIn: 10 << 20}, {Origin: web, Connections: 3, Commands: 150}}, sum.Programs)
	require.Equal(t, []HotKey{{Name: "k", Commands: 130}, {DB: 1, Name: "k", Commands: 100}}, sum.HotKeys)
	require.Equal(t, []string{"+select"}, sum.Needs)

	sum.Add(&Report{Scan: &Scan{Progress: new(0.1)}})
	require.Equal(t, &Scan{Progress: new(0.1)}, sum.Scan, "one group has no result yet")
}

func TestTextControlsNothing(t *testing.T) {
	require.Equal(t, `grüße \x1b[2J\n\xff\u202e`, Text("grüße \x1b[2J\n\xff\u202e"))
	require.Equal(t, strings.Repeat("k", maxText)+"…", Text(strings.Repeat("k", 1<<20)))
}
