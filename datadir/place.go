package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
)

// placeFile has the [Place] as JSON, and a checksum. Every release tolerates a name with this prefix.
const placeFile = "IDENTITY.place"

// Place replaces the flags that describe the group, once the member has joined it or its members
// have changed. It outlasts a damaged log or IDENTITY. No vote depends on it.
type Place struct {
	Cluster paxos.ClusterID `json:"cluster,string"`
	Group   uint64          `json:"group,string"`
	Service paxos.Service   `json:"service"`
	Size    int             `json:"size"` // members with which the group formed
	Index   int             `json:"index"`
	Since   uint64          `json:"since"` // see [paxos.Place]
	// Addresses are those of the membership with this Number, by index. Vacant places have none.
	Number       uint64        `json:"number"`
	Addresses    []string      `json:"addresses"`
	Voters       paxos.Members `json:"voters"` // of that membership; empty while unknown
	Shardmasters []string      `json:"shardmasters,omitempty"`
	// Founders belongs to a restored group whose members had changed. It has the addresses of the old
	// group's founders that kept their machines, by their old ids; see [Place.Outdates].
	Founders []string `json:"founders,omitempty"`
	// Joined is the time at which the member got the place, in ns since the Unix epoch. It is 0 for a
	// founder, and if an earlier release has written the file.
	Joined int64 `json:"joined,omitempty,string"`
	// Forked tells how a single node has found out that it is an old copy. It is empty until then.
	Forked string `json:"forked,omitempty"`
	// Retired tells how the member has lost the place. It is empty until then.
	Retired string `json:"retired,omitempty"`
}

// Check returns an error if no member can have the place.
func (p *Place) Check() error {
	if p.Cluster == 0 || p.Service > paxos.ServiceShardmaster || p.Size < 1 || p.Size > paxos.MaxReplicas ||
		p.Index < 0 || p.Index >= paxos.MaxReplicas || len(p.Addresses) > paxos.MaxReplicas {
		return fmt.Errorf("member %d of a group with %d founders and %d addresses, in cluster %v, is impossible", p.Index, p.Size, len(p.Addresses), p.Cluster)
	}
	return nil
}

// Outdates reports whether a list is the --peers with which the group before a restore had formed.
// One equal address proves nothing, because a single node may have grown.
func (p *Place) Outdates(peers []string) bool {
	equal := 0
	for id, address := range p.Founders {
		if address == "" {
			continue
		}
		if id >= len(peers) || peers[id] != address {
			return false
		}
		equal++
	}
	return equal > 1
}

func (p *Place) encode() []byte {
	content, _ := json.Marshal(p) // numbers and strings never fail
	return seal(append(content, '\n'))
}

func decodePlace(content []byte) (*Place, error) {
	text, err := unseal(content)
	if err != nil {
		return nil, err
	}
	p := new(Place)
	if err := json.Unmarshal(text, p); err != nil {
		return nil, err
	}
	return p, p.Check()
}

func placeOf(id replica.Identity) *Place {
	return &Place{Cluster: id.Cluster, Group: uint64(id.Group), Service: id.Service, Size: id.Size, Index: int(id.Index), Since: id.Since}
}

// ReadPlace returns the place of a directory. It is nil for a founder of an unchanged group, and for
// an empty directory. fsys may be nil.
func ReadPlace(fsys vfs.FS, dir string) *Place {
	fsys = cmp.Or(fsys, vfs.OS)
	content, _ := vfs.ReadFile(fsys, filepath.Join(dir, placeFile)) // the members tell its content again
	p, err := decodePlace(content)
	id, known := ReadIdentity(fsys, dir)
	switch {
	case err == nil && (!known || id.Cluster == p.Cluster && int(id.Index) == p.Index && id.Size == p.Size):
		return p
	case known && id.Shared:
		p = placeOf(id)
		if id.Size == 1 && id.Index == 0 && id.Since == 0 && id.Phase == replica.PhaseMember {
			p.Voters = paxos.FirstMembers(1) // the first change may not be chosen
		}
		content, _ = vfs.ReadFile(fsys, filepath.Join(dir, shardmastersName))
		if s, err := decodeShardmasters(content); err == nil {
			p.Shardmasters = s.Given
		}
		return p
	}
	return nil
}

// ReadIdentity returns the identity of a directory, if it is readable. fsys may be nil.
func ReadIdentity(fsys vfs.FS, dir string) (id replica.Identity, ok bool) {
	content, _ := vfs.ReadFile(cmp.Or(fsys, vfs.OS), filepath.Join(dir, "IDENTITY")) // Open reports errors
	id, err := replica.DecodeIdentity(content)
	return id, err == nil
}

// Unplaced reports whether a directory has never belonged to a group. fsys may be nil.
func Unplaced(fsys vfs.FS, dir string) bool {
	if id, ok := ReadIdentity(fsys, dir); ok {
		return id.Phase == replica.PhaseForming
	}
	_, err := cmp.Or(fsys, vfs.OS).Stat(filepath.Join(dir, "IDENTITY"))
	return errors.Is(err, fs.ErrNotExist) && ReadPlace(fsys, dir) == nil
}

// TakePlace makes an [Unplaced] directory that of a member which must get all data from its group. It
// calls ask while it holds the lock. fsys may be nil.
func TakePlace(fsys vfs.FS, dir string, ask func() (*Place, error)) error {
	d := newDir(Options{Path: dir, FS: fsys})
	if err := d.makeAndLock(); err != nil {
		return d.explain(err)
	}
	defer func() { _ = d.Close() }()
	if !Unplaced(fsys, dir) {
		return nil // another process was first
	}
	p, err := ask()
	if err != nil {
		return err
	}
	if err := d.remove(d.identityPath()); err != nil { // a forming replica has never voted
		return err
	}
	return d.explain(d.enterPlace(p))
}

// enterPlace stores the place that a group has given to an empty member.
func (d *Dir) enterPlace(p *Place) error {
	p.Joined = time.Now().UnixNano()
	if len(p.Shardmasters) > 0 { // no flag names them, so they must outlast a damaged place
		if err := d.StoreShardmasters(&Shardmasters{Given: p.Shardmasters, Addresses: p.Shardmasters}); err != nil {
			return err
		}
	}
	return d.storePlace(p)
}

// Place returns the place of the member, or nil; see [ReadPlace]. The caller must not change it.
func (d *Dir) Place() *Place {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.place
}

// NoteMembers brings the place up to date with a changed membership. The member must have a log.
func (d *Dir) NoteMembers(m *paxos.Membership, shardmasters []string) error {
	p := placeOf(d.Identity())
	p.Number = m.Number
	p.Voters = m.Voters
	p.Shardmasters = shardmasters
	for _, place := range m.Places[:m.All().Span()] {
		p.Addresses = append(p.Addresses, place.Address)
	}
	if old := d.Place(); old != nil {
		p.Since, p.Joined = max(p.Since, old.Since), old.Joined
		if old.Number > p.Number || slices.Equal(old.encode(), p.encode()) {
			return nil
		}
	}
	return d.storePlace(p)
}

func (d *Dir) storePlace(p *Place) error {
	if err := d.small.place.write(d.fs, p.encode()); err != nil {
		return fmt.Errorf("store the place of the member: %w", err)
	}
	d.mu.Lock()
	d.place = p
	d.mu.Unlock()
	return nil
}

// remove durably removes a file of the directory, if it exists.
func (d *Dir) remove(path string) error {
	if err := d.fs.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("data directory: %w", err)
	}
	return d.fs.SyncDir(d.o.Path)
}

// RetiredError reports a member that was removed or replaced. Another start cannot help.
type RetiredError struct {
	Dir    string
	Reason string // such as "member 2 was removed from its group"
}

func (e *RetiredError) Error() string {
	return fmt.Sprintf("%s, so its data directory %s is never used again: switch this service off;"+
		" to add the machine as a new member, start it with --join and an empty directory", e.Reason, e.Dir)
}

// Retire marks the directory of a member that has lost its place. It returns the [RetiredError] of
// all later starts.
func (d *Dir) Retire(reason string) error {
	p := *cmp.Or(d.Place(), placeOf(d.Identity()))
	p.Retired = reason
	if p.Cluster != 0 { // an empty directory may serve another member
		if err := d.storePlace(&p); err != nil {
			d.o.Logger.Warn("the next start must learn from the group that this member is retired", "error", err)
		}
	}
	return &RetiredError{d.o.Path, reason}
}

// alone reports whether no other member can have held the log. Unlike [replica.Identity.Alone], it
// needs no readable IDENTITY.
func (d *Dir) alone() bool { return d.o.Size == 1 && !d.id.Shared && d.place == nil }

// Last reports whether the member is the only voter, so that nobody could readmit it. p may be nil.
func (p *Place) Last() bool {
	return p != nil && p.Voters == paxos.Only(paxos.ReplicaID(p.Index))
}
