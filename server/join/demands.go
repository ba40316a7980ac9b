package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/blob"
	"diskv/internal/sys/input"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
)

// demands are the names and values in which a group tells what it asks of a new member.
type demands map[string]string

// listingPatience is the time for which a bucket may hide the group's history.
const listingPatience = 20 * time.Second

// errOldGroup refuses a group that a member of this release cannot run beside.
var errOldGroup = fmt.Errorf("the group is below feature level %v: stop all its members and start them with diskv %s, "+
	"or upgrade them to %[1]v and run diskvctl upgrade finish", release.Floor, release.Version)

// checkDemands returns an error if this member would harm the group once it counts.
func (j *joiner) checkDemands(ctx context.Context, group *datadir.Place, d demands) error {
	if level, _ := strconv.ParseUint(d["level"], 10, 16); release.Level(level) < release.Floor {
		return errOldGroup
	}
	if needed, _ := strconv.ParseInt(d["memory-needed"], 10, 64); j.o.MaxMemoryBytes < needed {
		return fmt.Errorf("--max-memory %d would lower the limit of the whole group below its data or its maxmemory:"+
			" give this member --max-memory %d or more, or lower maxmemory first", j.o.MaxMemoryBytes, needed)
	}
	if err := j.checkDisk(d); err != nil {
		return err
	}
	own := j.o.SharedFlags(group.Service)
	for o := range groupopt.Count {
		value, flag, stored := d["option-"+o.String()], own.Values[o], d["stored-"+o.String()] != ""
		switch {
		case !own.Named.Has(o) || flag == value:
		case group.Service == paxos.ServiceShardmaster && !o.OfShardmasters():
		case !stored && o <= groupopt.Retention: // the group takes a first archive; checkArchive compares the others
		default:
			return fmt.Errorf("--%v %s: the group has %s: omit the flag, or change the group first with diskvctl option set %v %s",
				o, groupopt.Show(flag), groupopt.Show(value), o, input.ShellWord(flag))
		}
	}
	location := d["option-archive"]
	switch {
	case location == "":
		return nil
	case d["stored-archive"] != "":
	case j.o.Archive == "":
		return fmt.Errorf("the group does not store its archive, so the backups would end when this member leads: give --archive %s", input.ShellWord(location))
	default:
		location = j.o.Archive
	}
	if d["archive-fails"] == "yes" { // an outage of the store must not prevent a repair
		j.o.Logger.Warn("the archive of the group fails, so this member joins without a test of it", "archive", location)
		return nil
	}
	if d["archived-slot"] == "0" {
		return waitError{errors.New("the group has yet to begin its archive")}
	}
	cluster, _ := strconv.ParseUint(d["cluster"], 16, 64)
	return j.checkArchive(ctx, location, archive.ID{Service: group.Service, Group: paxos.GroupID(group.Group), Cluster: paxos.ClusterID(cluster)})
}

// checkArchive returns an error unless this member sees and can write the history of the group.
func (j *joiner) checkArchive(ctx context.Context, location string, id archive.ID) error {
	store, err := blob.Open(location)
	begun := false
	if err == nil {
		begun, err = archive.Begun(ctx, store, id)
	}
	if err == nil && begun {
		err = archive.Probe(ctx, store, id)
	}
	next := "give this member the credentials and the endpoint of the others"
	if !input.IsBucket(location) {
		next = "mount the shared directory at that path, writable for this user"
	}
	next += ", or move the archive with diskvctl option set archive LOCATION"
	switch {
	case err != nil:
		return fmt.Errorf("this member cannot write the group's archive %s: %s: %s", groupopt.Show(location), strings.TrimSpace(err.Error()), next)
	case begun:
		return nil
	case j.unseenAt.IsZero():
		j.unseenAt = time.Now()
	}
	err = fmt.Errorf("this member does not find the group's history %v in the archive %s: %s", id, groupopt.Show(location), next)
	if input.IsBucket(location) && time.Since(j.unseenAt) < listingPatience {
		return waitError{err}
	}
	return err
}

// checkDisk returns an error if the value files of the group do not fit on this member's disk.
func (j *joiner) checkDisk(d demands) error {
	needed, _ := strconv.ParseInt(d["disk-needed"], 10, 64)
	if needed == 0 {
		return nil
	}
	needed += j.o.MinFreeBytes
	if free, err := cmp.Or(j.o.FS, vfs.OS).FreeBytes(j.o.Dir); err == nil && free < needed {
		return fmt.Errorf("the disk of --dir %s has %d MiB free, but the group's values and --min-free-bytes need %d MiB: free some space, or choose a larger disk",
			j.o.Dir, free>>20, needed>>20+1)
	}
	return nil
}
