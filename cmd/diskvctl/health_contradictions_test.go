package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/health"
)

func TestStatusNamesAContradiction(t *testing.T) {
	members := make([]member, 3)
	for id := range members {
		members[id] = member{address: "m", place: health.Place{ID: id}, info: map[string]string{"ready": "1"}}
	}
	members[0].info["place2_contradiction"] = "accepted slot 9"
	s := clusterStatus{Groups: []groupStatus{statusOf(1, "plain", members)}}
	s.assess()
	require.False(t, s.Healthy)
	require.Contains(t, s.Next, "member 2 of group 1 at m contradicts member 0: it has accepted slot 9")
}
