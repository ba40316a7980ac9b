package powercut

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"diskv/cmd/crashreplay/internal/volume"
	"diskv/tests/support/process"
)

// machine is a member with its disk.
type machine struct {
	*process.Member
	volume *volume.Volume
	epoch  uint64 // at its last check; it rises when the member counts its disk as lost
}

// site is a group or a single node, with a volume for each member.
type site struct {
	dir      string // for the output of the processes
	cluster  *process.Cluster
	group    *process.Group
	machines []*machine
}

// open formats the volumes and starts the members. The caller must call close, also after an error.
func (s *site) open(ctx context.Context, system volume.System, l layout, o *Options) (err error) {
	args := []string{"--min-free-bytes", "16777216"}
	if !o.Control {
		args = append(args, "--snapshot-min-bytes", "65536") // for frequent snapshots, value files and new segments
	}
	s.cluster, err = process.Start(ctx, process.Options{
		Dir: s.dir, Binary: o.server, Args: args, Size: l.members, Alone: l.members == 1, BootstrapOnce: true,
		Prepare: func(m *process.Member) error {
			v, err := volume.New(system)
			if err != nil {
				return err
			}
			m.Dir = filepath.Join(v.Path(), "data")
			s.machines = append(s.machines, &machine{Member: m, volume: v})
			return nil
		},
	})
	if err != nil {
		return err
	}
	s.group = s.cluster.Groups[0]
	for _, m := range s.machines {
		m.epoch, err = m.Number("epoch")
		if err == nil && o.Control {
			// The control is to lose writes silently. Without the header of its segment, it would refuse to start.
			err = m.volume.Sync()
		}
		if err != nil {
			return err
		}
	}
	if l.valuesOnDisk {
		return s.group.UseValueFiles(ctx)
	}
	return nil
}

// kill ends the processes of some machines. One that waits for a hung flush can end only after that flush. So all
// get the signal first, and can acknowledge nothing when their drives resume.
func kill(machines ...*machine) {
	running := slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool { return !m.Running() })
	for _, m := range running {
		_ = m.Signal(os.Kill) // fails only if the process has just ended
	}
	for _, m := range machines {
		m.volume.Drive.Resume()
	}
	for _, m := range running {
		m.Kill()
	}
}

// saveDisks ends the processes, and copies their files next to their output.
func (s *site) saveDisks() (err error) {
	kill(s.machines...)
	for _, m := range s.machines {
		m.volume.Drive.Repair()
		err = errors.Join(err, m.volume.CopyTo(filepath.Join(s.dir, m.Name)))
	}
	return err
}

func (s *site) close() (err error) {
	kill(s.machines...)
	if s.cluster != nil {
		s.cluster.Close()
	}
	for _, m := range s.machines {
		err = errors.Join(err, m.volume.Close())
	}
	return err
}
