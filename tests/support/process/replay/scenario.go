package replay

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"diskv/tests/support/process"
)

// Kind describes a kind of fault.
type Kind struct {
	inject      func(*injection) // injects the fault and ends it
	least, most time.Duration    // range of the duration, without the recovery
	members     int              // maximum number of members
	layer       layer
	Text        string
}

// layer is the part of a machine that a fault affects.
type layer int

const (
	processLayer layer = iota
	networkLayer
	dataLayer    // destroys data, so the member may declare its disk lost
	deviceLayer  // needs a FUSE mount
	membersLayer // an operator changes the members or the leader
)

const (
	everyone = 99 // selects all members
	sec      = time.Second
)

// Kinds has all kinds of faults. Saved schedules contain their names.
var Kinds = map[string]Kind{
	"kill":        {kill, 0, 3 * sec, 2, processLayer, "SIGKILL and a later restart"},
	"kill-at":     {killAt, 0, sec, 1, processLayer, "SIGKILL at a reply, a snapshot, a start or a leadership transfer"},
	"kill-all":    {kill, 0, sec, everyone, processLayer, "SIGKILL of all members at once"},
	"pause":       {pause, 2 * sec, 5 * sec, 2, processLayer, "SIGSTOP for longer than an election"},
	"options":     {restartWithOtherOptions, sec, 3 * sec, 1, processLayer, "a restart with other shared options, or with little memory"},
	"swapped":     {swapDisks, 0, sec, 2, processLayer, "a start with the data directory of another member"},
	"lost":        {loseDisks, 0, 2 * sec, 2, dataLayer, "loss of the data directory"},
	"damaged":     {flipBits, 0, sec, 1, dataLayer, "flipped bits in any file of the data directory"},
	"old":         {restoreOldCopy, sec / 2, 2 * sec, 1, dataLayer, "a copy of the data directory from before its loss"},
	"rolled-back": {rollBack, sec, 3 * sec, 1, dataLayer, "a machine that returns to an earlier state of its disk"},
	"deleted":     {underRunning(deleteFile), sec / 2, 2 * sec, 2, processLayer, "a file deleted under a running member"},
	"deleted-all": {underRunning(deleteFile), sec / 2, 2 * sec, everyone, processLayer, "a file deleted under all running members at once"},
	"shortened":   {underRunning(shortenFile), sec / 2, 2 * sec, 2, processLayer, "a file shortened under a running member"},
	"bit-rot":     {underRunning(flipBit), sec / 2, 2 * sec, 2, processLayer, "a flipped bit in a file of a running member"},
	"partition":   {partition, 2 * sec, 6 * sec, 2, networkLayer, "no traffic with the other members; clients reach both sides"},
	"one-way":     {cutOneWay, 2 * sec, 6 * sec, 2, networkLayer, "no traffic in one direction"},
	"delay":       {delay, 2 * sec, 6 * sec, 2, networkLayer, "delayed messages, in order"},
	"disorder":    {disorder, 2 * sec, 6 * sec, 2, networkLayer, "lost, duplicated and reordered messages"},
	"flapping":    {flap, 2 * sec, 4 * sec, 1, networkLayer, "connections that break and return every 100 ms"},
	"disconnect":  {disconnect, sec, 4 * sec, 2, networkLayer, "reset and refused connections"},
	"power":       {cutPower, 0, 2 * sec, 2, deviceLayer, "a power cut, which loses some or all data without an fsync"},
	"power-all":   {cutPower, 0, sec, everyone, deviceLayer, "a power cut of all members at once"},
	"sync-error":  {failSync, sec, 3 * sec, 1, deviceLayer, "a failed fsync of the log (EIO), which must end the process"},
	"io-error":    {failOperations, sec, 3 * sec, 1, deviceLayer, "failed operations on any file (EIO)"},
	"short-write": {shortenWrite, sec, 3 * sec, 1, deviceLayer, "an interrupted write to the log (EIO, ENOSPC)"},
	"no-space":    {fillDisks, sec, 4 * sec, 2, deviceLayer, "a full disk (ENOSPC)"},
	"slow-disk":   {slowDisks, 2 * sec, 5 * sec, 2, deviceLayer, "fsyncs that take up to 3 s each"},
	"added":       {addThenRemove, 0, 2 * sec, 1, membersLayer, "a new member joins, and then an old one is removed"},
	"removed":     {removeThenAdd, 0, 2 * sec, 1, membersLayer, "a member is removed, and then a new one joins"},
	"replaced":    {replaceMachine, 0, 2 * sec, 1, membersLayer, "a new machine replaces a dead or paused one, which then returns"},
	"misaddress":  {misaddress, sec / 2, 2 * sec, 1, membersLayer, "a member gets an address at which nobody answers"},
	"repeated":    {repeatRemoval, 0, 0, 1, membersLayer, "a removal is interrupted, and repeated after a member has joined"},
	"leader":      {moveLeader, sec / 2, 2 * sec, 1, membersLayer, "the leadership moves by command or by priority"},
	"drained":     {maintain, 0, sec, 1, membersLayer, "a member is drained, stopped and started again"},
}

// Scenario selects the kinds of faults in a run and their frequency.
type Scenario struct {
	Name, Text string
	// kinds are injected in rounds, each in a random order. A repeated kind is more frequent.
	kinds   []string
	gap     time.Duration   // mean interval between the starts of two faults
	network process.Network // Proxies by default
	groups  int             // number of sharded groups; 0 means one plain group
}

var changesUnderFaults = []string{
	"added", "added", "removed", "removed", "replaced", "replaced", "leader", "leader", "drained", "misaddress", "repeated", "rolled-back", "options",
	"kill", "kill-all", "pause", "lost", "old", "damaged", "partition", "disorder", "power",
}

// Scenarios lists all scenarios.
var Scenarios = []Scenario{
	{Name: "calm", Text: "only the load and the checks, without faults"},
	{
		Name: "kills", Text: "processes are killed: at random, at selected moments, all at once",
		kinds: []string{"kill", "kill-at", "kill", "kill-at", "kill-all"}, gap: sec,
	}, {
		Name: "pauses", Text: "processes are paused for longer than an election",
		kinds: []string{"pause", "pause", "kill"}, gap: 3 * sec / 2,
	}, {
		Name: "partitions", Text: "the network cuts links, and delays, loses and reorders messages",
		kinds: []string{"partition", "one-way", "delay", "disorder", "flapping", "disconnect"}, gap: 3 * sec / 2,
	}, {
		Name: "disks", Text: "data directories are lost, damaged, swapped or old",
		kinds: []string{"lost", "damaged", "old", "swapped", "damaged", "rolled-back"}, gap: sec,
	}, {
		Name: "files", Text: "files are deleted, shortened and damaged under running members",
		kinds: []string{"deleted", "shortened", "bit-rot", "deleted-all", "kill"}, gap: sec,
	}, {
		Name: "namespaces", Text: "the kernel cuts links between network namespaces; needs root", network: process.Namespaces,
		kinds: []string{"partition", "one-way", "disconnect", "partition", "one-way", "kill"}, gap: 3 * sec / 2,
	}, {
		Name: "power", Text: "power cuts lose data without an fsync",
		kinds: []string{"power", "power-all", "power", "kill"}, gap: sec,
	}, {
		Name: "io-errors", Text: "disks fail, fill up and slow down",
		kinds: []string{"sync-error", "io-error", "short-write", "no-space", "slow-disk"}, gap: 3 * sec / 2,
	}, {
		Name: "sharded", Text: "shards move between two groups under faults", groups: 2,
		kinds: []string{"kill", "kill-at", "kill-all", "pause", "lost", "partition", "disorder", "power", "power-all", "flapping"}, gap: sec,
	}, {
		Name: "members", Text: "members and leaders change under faults", kinds: changesUnderFaults, gap: sec,
	}, {
		Name: "sharded-members", Text: "members and leaders change under faults, while shards move", groups: 2,
		kinds: changesUnderFaults, gap: sec,
	},
	{Name: "mixed", Text: "every kind of fault", kinds: slices.Sorted(maps.Keys(Kinds)), gap: sec},
}

// find returns the scenario with the given name.
func find(name string) (Scenario, error) {
	var names []string
	for _, s := range Scenarios {
		if s.Name == name {
			return s, nil
		}
		names = append(names, s.Name)
	}
	return Scenario{}, fmt.Errorf("--scenario %q: must be one of %s", name, strings.Join(names, ", "))
}
