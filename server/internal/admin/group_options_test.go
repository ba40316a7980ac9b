package admin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/datadir/archive"
	"diskv/paxos"
	"diskv/server/node"
)

func TestNewcomerWaitsUntilTheArchiveHasAHead(t *testing.T) {
	for status, want := range map[*archive.Status]string{nil: "0", {Slot: 5, Headless: true}: "0", {Slot: 5}: "5"} {
		facts := new(Service).demandFacts(&node.Status{Membership: new(paxos.Membership), Shared: &node.Shared{}, Archive: status})
		require.Contains(t, strings.Join(facts, " "), "archived-slot "+want)
	}
}
