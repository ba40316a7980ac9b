package loop

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica"
)

func TestAnIndexThatOutgrowsTheGroupIsDroppedAtLevelThree(t *testing.T) {
	for _, tt := range []struct {
		name      string
		level     release.Level
		maxMemory uint64
		slack     int64
		dropped   []string
	}{
		{"too large", release.Third, 1 << 10, 1 << 10, []string{"i"}},
		{"fits", release.Third, 1 << 30, 1 << 10, nil},
		{"within the slack", release.Third, 1 << 10, 0, nil},
		{"the scan can pause", release.BoundedIndexes, 1 << 10, 1 << 10, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g := newRig(t, setup{options: replica.Options{Level: tt.level}, config: func(_ paxos.ReplicaID, c *Config) { c.IndexSlack = tt.slack }})
			m := g.leader()
			m.do("EVAL", "for i = 1, 100 do redis.call('HSET', i, 't', (' '):rep(2000)) end", "0")
			m.facts.ClientsPaused = true // the scan rests
			create := []string{"FT.CREATE", "i", "SCHEMA"}
			for i := range 32 {
				create = append(create, "t", "AS", "t"+strconv.Itoa(i), "TEXT", "NOSTEM")
			}
			require.Equal(t, "+OK", m.do(create...))
			require.Less(t, m.store().Indexes()[0].Progress, 1.0)
			m.r.SetResources(replica.Resources{MemoryLimit: tt.maxMemory})
			g.run(2 * time.Second)
			require.Equal(t, tt.dropped, m.dropped)
			require.Len(t, m.store().Indexes(), 1-len(tt.dropped))
			require.Equal(t, 100, m.store().Keys())
		})
	}
}
