package datadir

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"
	"time"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/record"
	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
)

// Genesis is the first state of a group that begins with restored data.
type Genesis struct {
	header  snapshot.Header
	image   replica.Image
	service paxos.Service
	place   *Place        // without an index; nil: the flags describe the group
	spilled *spilledImage // replaces image, unless it is nil
	err     error         // a value of image was unreadable
}

// DeriveGenesis returns the genesis of a new group with the given state. old has the cluster,
// group and service of that state, and the size of the new group.
//
// The cluster id is a hash of the label and of every byte of the state. So members can derive
// their genesis separately: unless they have the same one, they refuse each other.
func DeriveGenesis(old replica.Identity, state *replica.SnapshotTask, label string) *Genesis {
	h := FileHeader(old, state)
	var readErr error
	digest := record.Digest(func(add func([]byte) error) error {
		readErr = state.Image.Records(add)
		return nil
	})
	seed := fmt.Appendf(nil, "%d %d %d %d %d %d %d %x %q", h.Cluster, h.Group, old.Size, h.Slot, h.LogTime, h.WallOffset, h.Level,
		digest, label)
	cluster, hardState := drawGenesis(old.Size, state.Header.Slot, func() uint64 {
		sum := sha256.Sum256(seed)
		seed = sum[:]
		return max(binary.LittleEndian.Uint64(seed), 1)
	})
	h.Cluster = cluster
	h.State = hardState
	h.StateDigest = 1
	return &Genesis{header: h, image: state.Image, service: old.Service, err: readErr}
}

// KeepValueFiles gives the new member the values of a tool's machine in value files, if the state has that setting.
// The machine must have the state of the genesis.
func (g *Genesis) KeepValueFiles(m Machine) (err error) {
	if s, ok := m.(Store); !ok || !s.Values().Stats().On {
		return nil
	}
	g.spilled, err = spillAll(m)
	return err
}

func (g *Genesis) writeSnapshot(to valuefile.Folder) error {
	if g.spilled != nil {
		return g.spilled.write(to, g.header)
	}
	_, err := snapshot.Create(to.FS, to.Dir, g.header, g.image.Records)
	return err
}

// Cluster returns the id of the new group.
func (g *Genesis) Cluster() paxos.ClusterID { return paxos.ClusterID(g.header.Cluster) }

// SetCluster replaces the id of the new group by one that also determines its state.
func (g *Genesis) SetCluster(id paxos.ClusterID) { g.header.Cluster = uint64(id) }

// DigestState puts the hash of the state into its digest, before [Genesis.SetCluster] gives the group an id that does not
// cover the whole state. Restored members with different digests form no group.
func (g *Genesis) DigestState() { g.header.StateDigest = g.header.Cluster }

// KeepAddresses gives the new group the addresses of the old one's voters, in the order of their ids, and
// returns them. The flags of a group whose members have changed do not tell them.
func (g *Genesis) KeepAddresses(old *paxos.Membership, shardmasters []string) []string {
	p := &Place{Group: g.header.Group, Service: g.service, Size: old.Voters.Size(), Shardmasters: shardmasters, Founders: make([]string, old.Voters.Span())}
	p.Voters = paxos.FirstMembers(p.Size)
	for id := range old.Voters.All() {
		place := old.Places[id]
		p.Addresses = append(p.Addresses, place.Address)
		if place.Since == 0 && !place.Moved {
			p.Founders[id] = place.Address
		}
	}
	g.place = p
	return p.Addresses
}

// ErrInstalled reports a genesis that a directory has received before.
var ErrInstalled = errors.New("already belongs to the group of this snapshot")

// Claim creates and locks a directory for [Dir.Install]. It refuses one with unknown files.
func Claim(path string) (*Dir, error) {
	d := newDir(Options{Path: path})
	return d, d.makeAndLock()
}

// CheckClaim returns the error that [Claim] would return once the member has stopped, and the free disk space.
// It changes nothing, and takes no lock.
func CheckClaim(path string) (free int64, err error) {
	d := newDir(Options{Path: path})
	existing := nearestDir(d.o.Path)
	if info, err := d.fs.Stat(existing); err != nil || !info.IsDir() {
		return 0, fmt.Errorf("data directory %s: %s is no directory: give another --dir", path, existing)
	}
	const writeAndSearch = 2 | 1
	if err := syscall.Access(existing, writeAndSearch); err != nil {
		return 0, fmt.Errorf("data directory %s cannot be written to: %w; run the restore as the user of diskvd", path, err)
	}
	if _, err := d.fs.Stat(d.identityPath()); err != nil && existing == d.o.Path {
		if _, err := d.remains(); err != nil {
			return 0, err
		}
	}
	return d.fs.FreeBytes(existing)
}

// Install is [InstallGenesis] for a genesis in memory. It also refuses the group of a
// quarantined IDENTITY, in which the member may have voted.
func (d *Dir) Install(g *Genesis, index int) error {
	if g.err != nil {
		return g.err
	}
	if _, left := LeftAt(d.fs, d.o.Path, g.Cluster()); left {
		return ErrInstalled
	}
	return d.install(g.header, g.service, index, func() error {
		err := g.writeSnapshot(d.values.Folder)
		if err != nil || g.place == nil {
			return err
		}
		p := *g.place
		p.Cluster, p.Index = g.Cluster(), index
		return d.storePlace(&p)
	})
}

// LeftAt returns the time at which a restore or a recovery has taken a directory from a group, if one has.
func LeftAt(fsys vfs.FS, path string, cluster paxos.ClusterID) (at time.Time, left bool) {
	aside := newDir(Options{Path: path}).quarantinePath()
	earlier, _ := fsys.ReadDir(aside) // most directories have none
	for _, e := range earlier {
		b, _ := vfs.ReadFile(fsys, filepath.Join(aside, e.Name(), "IDENTITY"))
		if id, err := replica.DecodeIdentity(b); err != nil || id.Cluster != cluster {
			continue
		}
		if note, err := fsys.Stat(filepath.Join(aside, e.Name(), quarantine.WhyFile)); err == nil {
			at = note.ModTime()
		}
		return at, true
	}
	return at, false
}

// Members returns the number of voters of the group in which the hard state of a snapshot was written.
func Members(h paxos.HardState) (size int) {
	if h.Members != nil {
		return h.Members.Voters.Size()
	}
	for size < len(h.Vector) && h.Vector[size].Nonce != 0 {
		size++
	}
	return size
}

// AfterChange returns the membership after a chosen change. Both are nil until a change has an effect.
func AfterChange(m *paxos.Membership, ch *paxos.Change) *paxos.Membership {
	if next := ch.ApplyTo(cmp.Or(m, &paxos.Membership{Voters: ch.Before})); next.Number > 0 {
		return next
	}
	return nil
}
