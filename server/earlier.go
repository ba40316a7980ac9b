package server

import (
	"diskv/datadir"
	"diskv/internal/release"
	"diskv/paxos"
	"diskv/server/node"
)

// Programs for the release before 0.1 use the names in this file.

// Version is the version of diskv.
const Version = release.Version

type (
	// Status describes a member for its operator.
	Status = node.Status
	// Repair is [datadir.Repair].
	Repair = datadir.Repair
	// Finding is [datadir.Finding].
	Finding = datadir.Finding
	// Survivor is [datadir.Survivor].
	Survivor = datadir.Survivor
)

// The findings of a [Repair].
const (
	FoundWell    = datadir.FoundOK
	FoundNothing = datadir.FoundNothing
	FoundTorn    = datadir.FoundTorn
	FoundSuspect = datadir.FoundSuspect
	FoundDamaged = datadir.FoundDamaged
)

// OpenRepair is [datadir.OpenRepair].
func OpenRepair(dir string, read func(bytes int)) (*Repair, error) {
	return datadir.OpenRepair(dir, read)
}

// OpenSurvivor is [datadir.OpenSurvivor].
func OpenSurvivor(dir string) (*Survivor, error) { return datadir.OpenSurvivor(dir) }

// OpenPutAside is [datadir.OpenQuarantined].
func OpenPutAside(dir, aside string) (*Survivor, error) { return datadir.OpenQuarantined(dir, aside) }

// NewGenesis is [datadir.NewGenesis].
func NewGenesis(size int, slot paxos.Slot) (cluster uint64, state []byte) {
	return datadir.NewGenesis(size, slot)
}

// InstallGenesis is [datadir.InstallGenesis]. It ignores the last argument, which chose reads
// by lease.
func InstallGenesis(file, dir string, index int, _ bool) error {
	return datadir.InstallGenesis(file, dir, index)
}
