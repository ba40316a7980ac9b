package monitor

import (
	"time"

	"diskv/internal/health"
)

// earlierFacts returns the facts in the report of a release before 0.4, which sends no fields of INFO.
func (r *report) earlierFacts() *health.Facts {
	d := &r.Disk
	f := &health.Facts{
		Version: r.Version, Level: r.Level, Now: time.UnixMilli(r.Time), Uptime: time.Duration(r.Uptime) * time.Second,
		Applied: int64(r.Slots.Applied), Last: int64(r.Slots.Last), HasLeader: r.Leader != nil,
		Detached: r.Shards != nil && r.Shards.Detached, StateDiffers: r.StateDiffers,
		Disk:    health.Disk{Free: d.FreeBytes, MinFree: d.MinFreeBytes, Low: d.Low, SnapshotFailed: d.SnapshotFailed, SlowSyncs: d.SlowSyncs},
		Memory:  health.Memory{Used: r.Memory.UsedBytes, Limit: r.Memory.LimitBytes, Own: r.Memory.MaxBytes, Full: r.Memory.Full, Evicts: !r.Memory.Full},
		Clients: health.Clients{OverLimit: r.OverLimit},
	}
	if c := r.Certificate; c != nil {
		f.Certificate = health.Certificate(*c)
	}
	if a := r.Archive; a != nil {
		f.Archive = health.Archive{Enabled: true, Lag: time.Duration(a.Lag) * time.Second, Failing: a.Failing, Unwritable: a.Unwritable}
	}
	if s := r.Source; s != nil {
		f.Source = health.Source{Address: s.Address, State: s.State, Problem: s.Problem, CopyCause: s.CopyCause}
	}
	if m := r.Migration; m != nil {
		f.Move = health.Move{Phase: m.Phase, Source: m.Source}
	}
	for _, replica := range r.Replicas {
		if replica.Refused {
			f.Move.Refused = replica.Address
		} else {
			f.Move.Replicas++
		}
	}
	return f
}
