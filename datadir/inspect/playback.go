package inspect

import (
	"fmt"

	"diskv/datadir"
	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// playback applies the chosen entries of a log up to a moment.
type playback struct {
	machine replica.StateMachine
	player  *replica.Player
	log     *datadir.ChosenLog
	to      Target
	stopped bool  // a slot after the moment has arrived, or there is a failure
	failure error // of a read or a write of values
}

func newPlayback(machine replica.StateMachine, base replica.SnapshotHeader, to Target) (*playback, error) {
	player, err := replica.NewPlayer(machine, base)
	return &playback{machine: machine, player: player, log: datadir.NewChosenLog(base.Slot), to: to}, err
}

// slot returns the last applied slot.
func (p *playback) slot() uint64 { return uint64(p.player.Header().Slot) }

// done reports whether the playback has reached its moment.
func (p *playback) done() bool { return p.stopped || p.to.Slot != 0 && p.slot() >= p.to.Slot }

// add takes the next record of the log, and applies the entries that it commits.
func (p *playback) add(rec wal.Record) error {
	if err := p.log.Add(rec); err != nil {
		return err
	}
	return p.advance()
}

// advance applies the chosen entries.
func (p *playback) advance() error {
	for e := range p.log.Take {
		p.stopped = p.done() || p.isLater(e)
		if p.stopped {
			return nil
		}
		err := p.player.Apply(e)
		p.failure = datadir.Relieve(p.machine)
		if p.failure != nil {
			p.stopped = true
			return nil
		}
		if err != nil {
			return fmt.Errorf("slot %d: %w", e.Slot, err)
		}
	}
	return nil
}

// isLater reports whether an entry has a date after the moment.
func (p *playback) isLater(e paxos.Entry) bool {
	if p.to.Time.IsZero() || e.Kind != paxos.KindBatch {
		return false
	}
	b, err := replica.ReadBatch(e.Value) // the player reports the error
	return err == nil && p.to.excludes(uint64(e.Slot), b.WallTime())
}
