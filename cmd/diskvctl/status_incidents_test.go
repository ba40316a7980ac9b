package main

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/internal/health"
	"diskv/internal/redis/resp"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
	"diskv/tests/support/surveys"
)

func TestStatusOfRecordedIncidents(t *testing.T) {
	for _, incident := range surveys.Incidents {
		var members []member
		for id, a := range incident.Answers(t) {
			m := member{address: a.Address, info: resp.InfoFields([]byte(strings.Join(a.Info, "\r\n"))), place: health.Place{ID: id}}
			if a.Refusal != "" {
				m.err = client.ErrorReply(a.Refusal)
			} else if a.Info == nil {
				m.err = errors.New("connection refused")
			}
			members = append(members, m)
		}
		s := clusterStatus{Groups: []groupStatus{statusOf(1, "plain", members)}}
		s.assess()
		got := surveys.Incident{Name: incident.Name, Serving: s.Groups[0].Serves}
		var states []string
		for _, m := range s.Groups[0].seen.Members {
			states = append(states, string(m.State))
		}
		got.States = strings.Join(states, ", ")
		if !s.Healthy {
			got.Finding = s.Findings[0].Kind
		}
		require.Equal(t, incident, got)
	}
}

func TestStatusOfACrowdedLeaderNamesAStepThatWorks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const most = 20
		g := inproc.StartSteady(t, 3, inproc.Joinable, func(o *server.Options) { o.MaxClients = most })
		leader := g.Leader()
		for range most + 1 {
			c, err := process.Dial(g.Addrs[leader])
			require.NoError(t, err)
			t.Cleanup(c.Close)
			_, _ = c.Do("CLIENT", "SETNAME", "pool")
		}
		do := at(t, g.Addrs...)
		got := awaitStatus(t, do, `(?s)group 1: up, can lose 1 more.*next: member \d .* refuses new connections.*CLIENT KILL`)
		require.Equal(t, exitUnhealthy, got.status, "an upgrade must not go on")
		require.Contains(t, at(t, g.Addrs[leader])("status").stderr, "name the other members")

		follower := (leader + 1) % 3
		require.Contains(t, g.Do(follower, "CLIENT", "LIST"), "name=pool")
		g.Do(follower, "CLIENT", "KILL", "NAME", "pool")
		awaitStatus(t, do, "nothing to do")
	})
}

func TestStatusOfAFullGroupNamesAStepThatWorks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.StartSteady(t, 1)
		g.Do(0, "SET", "k", strings.Repeat("v", 2<<20))
		g.Do(0, "CONFIG", "SET", "maxmemory", "1mb")
		do := at(t, g.Addrs...)
		advice := regexp.MustCompile(`raise maxmemory with CONFIG SET, up to (\d+)`)
		limit := advice.FindStringSubmatch(awaitStatus(t, do, advice.String()).stdout)[1]
		g.Do(0, "CONFIG", "SET", "maxmemory", limit)
		time.Sleep(time.Second)
		g.Do(0, "SET", "other", "v")
		awaitStatus(t, do, "nothing to do")
	})
	for _, maxmemory := range []string{"data_cap:0", "data_cap:1000", "data_cap:5000"} {
		s := groupWith("memory_full:1 data_room:1000 " + maxmemory)
		s.assess()
		require.Contains(t, s.Next, "with more --max-memory")
		require.NotContains(t, s.Next, "raise maxmemory")
	}
}
