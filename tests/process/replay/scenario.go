package replay

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Kind is a kind of fault. Saved schedules contain the kinds, so do not rename them.
type Kind string

// The kinds of faults.
const (
	Kill       Kind = "kill"        // SIGKILL and a later restart
	KillAt     Kind = "kill-at"     // SIGKILL at a selected moment: a reply, a snapshot, a start, or a leadership transfer
	KillAll    Kind = "kill-all"    // SIGKILL of all members at once
	Pause      Kind = "pause"       // SIGSTOP for longer than an election
	Lost       Kind = "lost"        // loss of the data directory
	Damaged    Kind = "damaged"     // flipped bits in a file of the data directory
	Old        Kind = "old"         // an old copy of the data directory from before its loss
	Swapped    Kind = "swapped"     // exchanged data directories
	Partition  Kind = "partition"   // no traffic between a minority and the others
	OneWay     Kind = "one-way"     // no traffic in one direction
	Delay      Kind = "delay"       // delayed messages, in order
	Disorder   Kind = "disorder"    // lost, duplicated and reordered messages
	Flapping   Kind = "flapping"    // connections that break every 100 ms
	Disconnect Kind = "disconnect"  // connections that are reset and refused
	Power      Kind = "power"       // a power cut, which may lose unsynced data
	PowerAll   Kind = "power-all"   // a power cut of all members at once
	SyncError  Kind = "sync-error"  // a failed sync of the log
	IOError    Kind = "io-error"    // a failed operation on any file
	ShortWrite Kind = "short-write" // an interrupted write, and then a failed one
	NoSpace    Kind = "no-space"    // a full disk
	SlowDisk   Kind = "slow-disk"   // slow syncs
)

// planned has the parameters of a kind of fault.
type planned struct {
	least, most time.Duration // range of the duration, without the recovery
	members     int           // maximum number of members
	text        string
}

// everyone selects all members.
const everyone = 99

var kinds = map[Kind]planned{
	Kill:       {0, 3 * time.Second, 2, "killed, and started later"},
	KillAt:     {0, time.Second, 1, "killed at an answer, in a snapshot, in its start, or in a hand-over"},
	KillAll:    {0, time.Second, everyone, "all killed at once"},
	Pause:      {2 * time.Second, 5 * time.Second, 2, "stopped (SIGSTOP) for longer than an election takes"},
	Lost:       {0, 2 * time.Second, 2, "its data directory is deleted"},
	Damaged:    {0, time.Second, 1, "bits are flipped in any file of its data directory"},
	Old:        {500 * time.Millisecond, 2 * time.Second, 1, "a copy of its data directory from before a loss is put back"},
	Swapped:    {0, time.Second, 2, "two members get each other's data directories (in a group of 3, one gets another's IDENTITY)"},
	Partition:  {2 * time.Second, 6 * time.Second, 2, "cut off from the others; clients reach both sides"},
	OneWay:     {2 * time.Second, 6 * time.Second, 2, "cut off in one direction"},
	Delay:      {2 * time.Second, 6 * time.Second, 2, "all messages from and to it are late, in order"},
	Disorder:   {2 * time.Second, 6 * time.Second, 2, "messages from and to it are lost, doubled, and overtake each other"},
	Flapping:   {2 * time.Second, 4 * time.Second, 1, "its connections break and come back every 100 ms"},
	Disconnect: {time.Second, 4 * time.Second, 2, "its connections to the others are reset and refused"},
	Power:      {0, 2 * time.Second, 2, "power cut: what was not synced is gone, or a part of it"},
	PowerAll:   {0, time.Second, everyone, "power cut of all at once"},
	SyncError:  {time.Second, 3 * time.Second, 1, "a sync of its log fails (EIO): it ends, and is started again"},
	IOError:    {time.Second, 3 * time.Second, 1, "operations on its files fail (EIO)"},
	ShortWrite: {time.Second, 3 * time.Second, 1, "a write to its log ends in the middle (EIO, ENOSPC)"},
	NoSpace:    {time.Second, 4 * time.Second, 2, "its disk is full (ENOSPC)"},
	SlowDisk:   {2 * time.Second, 5 * time.Second, 2, "its syncs take up to 3 s each"},
}

// Scenario selects the kinds of faults in a run and their frequency.
type Scenario struct {
	Name string
	Text string
	// Kinds are injected in rounds, each kind once per round in a random order. A repeated
	// kind occurs more often.
	Kinds []Kind
	Gap   time.Duration // approximate interval between the starts of two faults; they overlap if enough members are available
	// Namespaces gives the members kernel networks instead of proxies. It requires root.
	Namespaces bool
	// Groups is the number of groups in a sharded cluster, between which shards move
	// constantly. They have as many members as the group of shardmasters. 0 means one group
	// without a cluster.
	Groups int
}

// parts returns the number of process groups, including the shardmasters.
func (s *Scenario) parts() int { return s.Groups + 1 }

// needsPower reports whether a fault needs a file system with power cuts and faults.
func (k Kind) needsPower() bool {
	switch k {
	case Power, PowerAll, SyncError, IOError, ShortWrite, NoSpace, SlowDisk:
		return true
	}
	return false
}

// flags are the flags of every member. They make snapshots and dropped segments frequent,
// and let a member fill its disk completely.
var flags = []string{"--snapshot-min-bytes", "65536", "--min-free-bytes", "32768"}

// Scenarios lists all scenarios.
var Scenarios = []Scenario{
	{Name: "calm", Text: "no faults: what the load and the checks do by themselves", Kinds: nil, Gap: time.Second},
	{Name: "kills", Text: "processes are killed, at random, at chosen points, all at once", Kinds: []Kind{Kill, KillAt, Kill, KillAt, KillAll}, Gap: time.Second},
	{Name: "pauses", Text: "processes are stopped for longer than an election takes", Kinds: []Kind{Pause, Pause, Kill}, Gap: 1500 * time.Millisecond},
	{Name: "partitions", Text: "the network between members: cuts, one-way cuts, delay, loss, reordering", Kinds: []Kind{Partition, OneWay, Delay, Disorder, Flapping, Disconnect}, Gap: 1500 * time.Millisecond},
	{Name: "disks", Text: "data directories are lost, damaged, swapped, old", Kinds: []Kind{Lost, Damaged, Old, Swapped, Damaged}, Gap: time.Second},
	{Name: "namespaces", Text: "the network of the kernel: members in namespaces, blackhole and unreachable routes; takes root", Kinds: []Kind{Partition, OneWay, Disconnect, Partition, OneWay, Kill}, Gap: 1500 * time.Millisecond, Namespaces: true},
	{Name: "power", Text: "power is cut: what was not synced is gone, or a part of it", Kinds: []Kind{Power, PowerAll, Power, Kill}, Gap: time.Second},
	{Name: "io-errors", Text: "EIO, ENOSPC, short writes, slow syncs", Kinds: []Kind{SyncError, IOError, ShortWrite, NoSpace, SlowDisk}, Gap: 1500 * time.Millisecond},
	{
		Name: "sharded", Text: "a cluster of two groups and shardmasters, between which shards move",
		Kinds: []Kind{Kill, KillAt, KillAll, Pause, Lost, Partition, Disorder, Power, PowerAll, Flapping}, Gap: time.Second, Groups: 2,
	},
	{Name: "mixed", Text: "every kind of fault", Kinds: []Kind{
		Kill, KillAt, KillAll, Pause, Lost, Damaged, Old, Swapped, Partition, OneWay, Delay, Disorder, Flapping, Disconnect,
		Power, PowerAll, SyncError, IOError, ShortWrite, NoSpace, SlowDisk,
	}, Gap: time.Second},
}

// Find returns the scenario with the given name.
func Find(name string) (Scenario, error) {
	i := slices.IndexFunc(Scenarios, func(s Scenario) bool { return s.Name == name })
	if i < 0 {
		var names []string
		for _, s := range Scenarios {
			names = append(names, s.Name)
		}
		return Scenario{}, fmt.Errorf("there is no scenario %q: there are %s", name, strings.Join(names, ", "))
	}
	return Scenarios[i], nil
}

// Kinds returns all kinds of faults, sorted by name.
func Kinds() []Kind { return slices.Sorted(maps.Keys(kinds)) }

// Text describes the effect of a kind of fault on a member.
func (k Kind) Text() string { return kinds[k].text }
