package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"diskv/datadir/internal/legacy"
	"diskv/internal/release"
	"diskv/internal/sys/dirnames"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// identify reads IDENTITY, or formats the directory. A member of a larger group with a
// missing or damaged IDENTITY has lost its disk. With an unreadable one it asks its group first.
func (d *Dir) identify() error {
	b, err := d.readPatiently(d.identityPath())
	old, isOld := legacy.DecodeIdentity(b)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err := d.format(); err != nil {
			return err
		}
	case unreadable(err) && d.hasPeers():
		d.guessIdentity(err)
		return nil
	case unreadable(err):
		return fmt.Errorf("read identity: %w; nothing was changed: start again when the storage works, or see docs/troubleshooting.md#a-bad-sector", err)
	case err != nil:
		return fmt.Errorf("read identity: %w", err)
	case isOld:
		d.id = old
		if err := d.convert(b); err != nil {
			return err
		}
	default:
		d.id, err = replica.DecodeIdentity(b)
		switch {
		case errors.Is(err, replica.ErrIdentity) && d.hasPeers():
			return d.replaceIdentity(b, err)
		case errors.Is(err, replica.ErrIdentity):
			return d.damagedIdentity(err)
		case err != nil:
			return err
		}
		d.kept = d.id
		d.resizeUnformed()
		if err := d.checkOwner(); err != nil {
			return err
		}
	}
	if err := d.finishConversion(); err != nil {
		return err
	}
	d.id.Boot++
	d.id.BootID = randomUint64()
	if d.kept == (replica.Identity{}) {
		return d.store(d.id)
	}
	return nil
}

// resizeUnformed lets a first installation be repeated with another number of members. A member that has never been in a group
// has neither data nor a vote, and its new nonce makes it an empty disk to the others. One that could form by itself keeps its size.
func (d *Dir) resizeUnformed() {
	if d.id.Phase != replica.PhaseForming || !d.o.AwaitInit || d.o.Bootstrap || d.id.Size == d.o.Size {
		return
	}
	d.id.Size = d.o.Size
	d.id.Incarnation = paxos.Incarnation{Nonce: randomUint64()}
}

// countStart records the start in IDENTITY. It runs after loading, so a failed start
// leaves IDENTITY unchanged.
func (d *Dir) countStart() error {
	if d.id == d.kept {
		return nil
	}
	return d.store(d.id)
}

// replaceIdentity quarantines a damaged IDENTITY, and all data with it.
func (d *Dir) replaceIdentity(content []byte, damaged error) error {
	d.id = replica.Identity{Boot: 1} // the number of earlier starts is unknown
	to, err := d.newQuarantine(damaged.Error())
	if err != nil {
		return err
	}
	if err := vfs.WriteFile(d.fs, filepath.Join(to, "IDENTITY"), content); err != nil {
		return fmt.Errorf("quarantine IDENTITY: %w", err)
	}
	return d.Reset(damaged.Error())
}

// remains checks a directory without IDENTITY. Remains of diskv mean a lost disk, and
// remains returns the reason. They are an error for a single node. Any other entry is an
// error, unless it is [foreign].
func (d *Dir) remains() (lost string, err error) {
	entries, _, err := d.content(d.o.Path)
	if err != nil {
		return "", fmt.Errorf("data directory: %w", err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if slices.ContainsFunc(names, dirnames.Remains) {
		lost = "IDENTITY is missing"
	}
	if lost != "" && !d.hasPeers() {
		return "", fmt.Errorf("data directory %s %w", d.o.Path, errNoIdentity)
	}
	if err := dirnames.CheckUnused(d.o.Path, names); err != nil {
		return "", err
	}
	return lost, nil
}

// format initialises a directory without IDENTITY. An empty directory becomes a new
// replica. One with remains or with a place must get its data from the group.
func (d *Dir) format() error {
	lost, err := d.remains()
	if err != nil {
		return err
	}
	if lost != "" {
		return d.Reset(lost)
	}
	if d.place != nil {
		d.id = d.emptyIdentity()
		return nil
	}
	d.id = replica.Identity{
		Group: paxos.GroupID(d.o.Group), Index: paxos.ReplicaID(d.o.Index), Size: d.o.Size, Service: d.o.Service,
		Phase: replica.PhaseForming, Made: d.made, Incarnation: paxos.Incarnation{Nonce: randomUint64()},
	}
	return nil
}

// awaitsInit reports whether an empty member waits for diskvctl init to form its group.
// A plain single node forms by itself, unless it has [Options.AwaitInit]. --bootstrap works only in a directory that
// diskvd created. Otherwise the flag in a unit file could begin a new group while the
// disks are not mounted.
func (d *Dir) awaitsInit() bool {
	formsItself := d.alone() && d.o.Service == paxos.ServicePlain && !d.o.AwaitInit
	return !formsItself && (!d.o.Bootstrap || !d.id.Made)
}

// CheckOwner returns the error of [Open] for the directory of another member, of one that has left its group, or of a single node
// that has lost its IDENTITY or its log. It changes nothing, and leaves other damage to Open.
func CheckOwner(o Options) error {
	d := newDir(o)
	if err := d.readPlace(); err != nil {
		return err
	}
	content, err := vfs.ReadFile(d.fs, d.identityPath())
	_, isOld := legacy.DecodeIdentity(content)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return d.checkRemains()
	case err != nil || isOld:
		return nil
	}
	d.id, err = replica.DecodeIdentity(content)
	switch {
	case errors.Is(err, replica.ErrIdentity) && d.hasPeers():
		return nil
	case errors.Is(err, replica.ErrIdentity):
		return d.damagedIdentity(err)
	case err != nil:
		return err
	}
	d.resizeUnformed()
	if err := d.checkOwner(); err != nil {
		return err
	}
	if _, err := d.fs.Stat(d.LogPath()); errors.Is(err, fs.ErrNotExist) && d.id.HasLog() && !d.hasPeers() {
		return d.noLog()
	}
	return nil
}

// checkRemains returns the error of [Dir.remains] for a lost IDENTITY.
func (d *Dir) checkRemains() error {
	_, err := d.remains()
	if errors.Is(err, errNoIdentity) {
		return err
	}
	return nil
}

var errNoIdentity = errors.New("has lost its IDENTITY: put that file back, or a backup of the whole directory")

func (d *Dir) damagedIdentity(damage error) error {
	return fmt.Errorf("%s: %w; nothing was changed: put the file back as it was", d.identityPath(), damage)
}

// checkOwner returns an error for the directory of another replica.
func (d *Dir) checkOwner() error {
	id, o := d.id, &d.o
	// A plain group may have become a sharded one, even while this member was down.
	converting := id.Service == paxos.ServicePlain && o.Service == paxos.ServiceSharded
	switch {
	case id.Service != o.Service && !converting:
		return fmt.Errorf("data directory %s belongs to %s, not to %s: give the right --dir, or %s",
			o.Path, services[id.Service].who, services[o.Service].who, services[id.Service].remedy)
	case uint64(id.Group) != o.Group:
		return fmt.Errorf("data directory %s belongs to group %d, not to group %d: give the right --dir or --group", o.Path, id.Group, o.Group)
	case int(id.Index) != o.Index:
		return fmt.Errorf("data directory %s belongs to member %d, not to member %d: give the right --dir or --index", o.Path, id.Index, o.Index)
	case id.Size != o.Size && o.Size == 1:
		return fmt.Errorf("data directory %s belongs to a group of %d members, and one without --peers is a single node: give the --peers that it was made with", o.Path, id.Size)
	case id.Size != o.Size:
		return fmt.Errorf("data directory %s belongs to a group of %d members, --peers names %d: give the --peers that it was made with; diskvd --join adds a member", o.Path, id.Size, o.Size)
	}
	return nil
}

// services names the owner of a directory, and the remedy for a wrong service.
var services = map[paxos.Service]struct{ who, remedy string }{
	paxos.ServicePlain:       {"a group that owns every shard", "start it without --shardmasters"},
	paxos.ServiceSharded:     {"a group of a sharded cluster", "start it with --shardmasters"},
	paxos.ServiceShardmaster: {"a shardmaster", "start it with diskvd shardmaster"},
}

// store replaces IDENTITY durably.
func (d *Dir) store(id replica.Identity) error {
	id.Release = max(id.Release, release.Current)
	if err := d.small.identity.write(d.fs, replica.AppendIdentity(nil, id)); err != nil {
		return fmt.Errorf("store identity: %w", err)
	}
	d.mu.Lock()
	d.id, d.kept = id, id
	d.mu.Unlock()
	return nil
}

// Join durably makes the replica a member, or a voter again. It creates a missing log
// first, because the new IDENTITY refers to it. The log is nil if there was one.
func (d *Dir) Join(id *replica.NewIdentity) (*wal.Log, error) {
	var log *wal.Log
	if id.State != nil {
		var err error
		log, err = wal.Create(d.LogPath(), id.Identity.LogID, id.State, d.logOptions())
		if err != nil {
			return nil, err
		}
	}
	return log, d.store(id.Identity)
}

// StorePeers durably stores the known state of the other members' disks.
func (d *Dir) StorePeers(content []byte) error { return d.small.peers.write(d.fs, content) }
