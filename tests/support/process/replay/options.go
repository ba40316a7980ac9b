package replay

import (
	"fmt"
	"io"
	"time"
)

// Options configures a run. Its directory has them in run.json.
type Options struct {
	Scenario string        `json:"scenario"`
	Members  int           `json:"members"`  // of each group
	Duration time.Duration `json:"duration"` // of the faults, without the recovery and the last checks
	Seed     uint64        `json:"seed"`
	Clients  int           `json:"clients"` // Go clients; a run adds plain clients and readers
	// NoLocalReads turns the setting local-reads off, so that every read asks another member.
	NoLocalReads bool `json:"no_local_reads,omitempty"`
	// ValuesOnDisk turns that setting and list-spill-bytes on, and makes the values long enough for them.
	ValuesOnDisk bool `json:"values_on_disk,omitempty"`

	Binary string    `json:"-"` // path of diskvd; a new build by default
	Dir    string    `json:"-"` // a new directory for all files of the run
	Plan   []Fault   `json:"-"` // by default, the plan of the scenario and the seed
	Log    io.Writer `json:"-"` // receives a line for each event

	tamper func(*run) // lets a test cause a violation; runs after each fault
}

// Check returns an error for invalid options. It names them by their flags.
func (o Options) Check() error {
	s, err := find(o.Scenario)
	switch {
	case err != nil:
		return err
	case o.Members < 3 || o.Members > 7:
		return fmt.Errorf("--members %d: must be 3 to 7", o.Members)
	case o.Duration <= 0:
		return fmt.Errorf("--duration %v: must be above 0", o.Duration)
	case o.Clients < 1:
		return fmt.Errorf("--clients %d: must be above 0", o.Clients)
	}
	for _, f := range o.Plan {
		if Kinds[f.Kind].inject == nil || !f.fits(o.Members) || f.Group < 0 || f.Group > s.groups {
			return fmt.Errorf("fault %d of the schedule is unknown, or impossible with %d members: %+v", f.N, o.Members, f)
		}
	}
	return nil
}
