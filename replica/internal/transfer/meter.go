package transfer

import (
	"time"

	"diskv/paxos"
)

// Progress describes a copy.
type Progress struct {
	Snapshot   paxos.SnapshotID // zero: there is no copy
	Source     paxos.ReplicaID
	Bytes      int64 // that the receiver has
	Throughput int64 // bytes per second, lately; 0: not known, or none
}

// meter measures the throughput of the last five to ten seconds.
type meter struct {
	older, newer, last sample
	begun              bool
}

type sample struct {
	at     time.Duration
	offset int64
}

const meterPeriod = 5 * time.Second

// note takes the receiver's offset. What it had before the first call does not count.
func (m *meter) note(now time.Duration, offset int64) {
	s := sample{now, offset}
	if !m.begun || offset < m.last.offset {
		*m = meter{older: s, newer: s, begun: true}
	}
	m.last = s
	if now >= m.newer.at+meterPeriod {
		m.older = m.newer
		m.newer = s
	}
}

// throughput returns bytes per second.
func (m *meter) throughput(now time.Duration) int64 {
	took := m.last.at - m.older.at
	if took <= 0 || now >= m.last.at+meterPeriod {
		return 0
	}
	return int64(float64(m.last.offset-m.older.offset) / took.Seconds())
}
