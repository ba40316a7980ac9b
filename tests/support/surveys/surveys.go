// Package surveys has the recorded answers of a group of three in some incidents. The tests of diskvctl status and of the status page both
// read them, and so must find the same states. go test ./tests/support/surveys -rewrite records them again.
package surveys

import (
	"embed"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

//go:embed testdata
var files embed.FS

// Incident is the state of a group, and what its observers must say.
type Incident struct {
	Name    string
	Serving bool
	States  string // of the members, separated by commas
	Finding string // the kind of the most urgent one, if any
}

// Incidents are all recorded ones. Member 0 has been the leader.
var Incidents = []Incident{
	{"healthy", true, "leader, follower, follower", ""},
	{"follower-down", true, "leader, follower, down", "member_missing"},
	{"majority-down", false, "down, waiting, down", "group_down"},
	{"disks-lost", false, "waiting, disk lost, disk lost", "group_down"},
	{"crowded", true, "crowded, follower, follower", "connections_full"},
}

// Answer is that of one member.
type Answer struct {
	Address string
	Info    []string        `json:",omitempty"` // the lines of INFO
	Report  json.RawMessage `json:",omitempty"` // DISKV.REPORT state
	Refusal string          `json:",omitempty"` // an error reply; without any of the three, the member is down
}

// Answers returns those of the members, in the order of their ids.
func (i Incident) Answers(t *testing.T) (all []Answer) {
	t.Helper()
	text, err := files.ReadFile("testdata/" + i.Name + ".json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &all))
	return all
}
