package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/memguard"
	"diskv/datadir/archive"
	"diskv/internal/bytesize"
	"diskv/internal/redis/resp"
	"diskv/internal/sys/blob"
	"diskv/internal/sys/envelope"
	"diskv/paxos"
)

// backedUp is the JSON output of backup.
type backedUp struct {
	Location string `json:"location"`
	archive.Point
	Bytes     int64 `json:"bytes"`
	Deleted   int   `json:"deleted"` // objects, by --retention
	Encrypted bool  `json:"encrypted,omitempty"`
}

func (a *app) backup() *cobra.Command {
	var to string
	var retention time.Duration
	cmd := &cobra.Command{
		Use: "backup --to DIR|s3://BUCKET/PREFIX", Short: "Make, list and verify backups",
		Long: `Copy the state of a running group to a directory or a bucket, and read it back. The backup
has every write that was acknowledged before the command, with all sessions and users.
In a sharded cluster it has all groups and the shardmasters, at one mark.

S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and outside AWS also AWS_ENDPOINT_URL.
Without those keys, it tries ~/.aws and the role of the pod or machine.
AWS_EC2_METADATA_DISABLED=true skips the machine's role, and AWS_EC2_METADATA_SERVICE_ENDPOINT
sets another address for its metadata service.

For a continuous backup, see diskvd --archive. For encryption, see diskvctl backup keygen.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			store, err := blob.Open(to)
			switch {
			case to == "":
				return cli.Usage("backup: --to is required")
			case err != nil:
				return cli.Usage("--to: %w", err)
			case retention < 0:
				return cli.Usage("--retention %v: must not be negative", retention)
			}
			a.options.Connections = 1 // a backup belongs to its connection
			a.options.DialTimeout, a.options.StallTimeout = a.timeout, a.timeout
			if !cmd.Flags().Changed("timeout") {
				a.options.StallTimeout = max(a.timeout, chunkTimeout)
			}
			return a.withClient(cmd.Context(), func(context.Context) error {
				if masters, err := a.mastersOrNone(cmd.Context()); err != nil {
					return err
				} else if masters != nil {
					return a.backUpCluster(cmd.Context(), masters, store, retention)
				}
				done, err := a.backUpGroup(cmd.Context(), a.addrs(), store, retention)
				if err != nil {
					return err
				}
				return a.Line(done, "%s: backup of %v, %s, %s; %s deleted", done.Location, done.Point, bytesize.Format(done.Bytes), done.assurance(), cli.Count(done.Deleted, "old object"))
			})
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "`location` of the backup: a directory or s3://BUCKET/PREFIX")
	cmd.Flags().DurationVar(&retention, "retention", 0, "afterwards delete the backups that no moment within this age needs (default: keep all)")
	return cli.Parent(cmd, a.listBackups(), a.verifyBackups(), a.keygen())
}

func (a *app) listBackups() *cobra.Command {
	return &cobra.Command{
		Use: "list LOCATION", Short: "Show the moments that can be restored, and the gaps", Args: cli.Arguments(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			histories, err := archive.Outlines(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.describeHistories(histories, "")
		},
	}
}

func (a *app) verifyBackups() *cobra.Command {
	var keyFiles []string
	cmd := &cobra.Command{
		Use: "verify LOCATION", Short: "Restore every moment in memory, and check all checksums and digests", Args: cli.Arguments(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			keys, err := envelope.ReadPrivateKeys(keyFiles)
			if err != nil {
				return err
			}
			histories, err := archive.Outlines(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if err := a.verifyHistories(cmd.Context(), args[0], histories, keys); err != nil {
				return err
			}
			return a.describeHistories(histories, "verified: each of these moments can be restored\n")
		},
	}
	cmd.Flags().StringArrayVar(&keyFiles, "private-key", nil, envelope.FlagUsage)
	return memguard.Protect(cmd)
}

func (a *app) verifyHistories(ctx context.Context, location string, all []*archive.History, keys envelope.PrivateKeys) error {
	found := make(map[paxos.Service]bool)
	for _, h := range all {
		h.SetPrivateKeys(keys)
		draw, remove := a.Progress()
		err := h.Verify(ctx, draw)
		remove()
		if err != nil {
			return err
		}
		found[h.Service] = true
	}
	if found[paxos.ServiceSharded] && !found[paxos.ServiceShardmaster] && !archive.IsHistory(location) {
		return fmt.Errorf("%s has sharded groups but not their shardmasters, so no moment of the cluster can be restored: give the shardmasters the same archive", location)
	}
	return nil
}

func (a *app) describeHistories(histories []*archive.History, conclusion string) error {
	var all []archive.Summary
	for _, h := range histories {
		all = append(all, h.Summary())
	}
	return a.Result(all, func() {
		for _, s := range all {
			a.Printf("%v", s)
		}
		a.Printf("%s", conclusion)
	})
}

// backUpGroup copies the state of the group of some members to a store.
func (a *app) backUpGroup(ctx context.Context, addrs []string, store blob.Store, retention time.Duration) (backedUp, error) {
	leader, key, err := a.beginBackup(ctx, addrs)
	if err == nil {
		err = a.checkPlain(ctx, leader)
	}
	if err != nil {
		return backedUp{}, err
	}
	draw, remove := a.Progress()
	defer remove()
	c := capture{leader, key}
	h, o, err := a.copyCapture(ctx, c, store, draw)
	if err != nil {
		return backedUp{}, err
	}
	done := backedUp{Location: h.Location(), Point: o.Last, Bytes: o.Size, Encrypted: c.encrypted()}
	if retention > 0 {
		done.Deleted, err = h.Prune(ctx, h.RetainedSince(retention))
	}
	return done, err
}

// checkPlain refuses the capture of a converted group, which only a mark could restore. A member that
// lags still calls its group plain.
func (a *app) checkPlain(ctx context.Context, leader member) error {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	v, err := a.client.Ask(ctx, leader.address, "INFO", "diskv")
	if err == nil && resp.InfoFields(v.Str)["service"] == "sharded" {
		err = fmt.Errorf("no backup was made, because the group has become a sharded one: run it again with --addr %s", leader.address)
	}
	return err
}

// chunkTimeout replaces the default of --timeout for the next bytes of a backup. A busy member may need long for them, if
// its data compresses well or lies on a slow disk.
const chunkTimeout = 2 * time.Minute

// copyCapture stores the snapshot that a leader has captured, and verifies it.
func (a *app) copyCapture(ctx context.Context, c capture, store blob.Store, draw archive.Progress) (*archive.History, archive.Object, error) {
	var received int64
	content := &chunks{next: func() ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, a.options.StallTimeout)
		defer cancel()
		v, err := a.client.Ask(ctx, c.leader.address, "DISKV.BACKUP", "READ")
		if err != nil { // not wrapped, because an EOF of the connection is not the end of the backup
			return nil, errors.New("the backup was interrupted, run it again: " + err.Error())
		}
		received += int64(len(v.Str))
		draw(received, max(received, int64(c.leader.number("snapshot_bytes")))) // an estimate
		return v.Str, nil
	}}
	size := c.leader.number("used_memory_dataset") + c.leader.number("values_file_bytes")
	return archive.Import(ctx, store, c.key, blob.Estimated(content, int64(size)), draw)
}

// beginBackup finds the leader of a group, which captures its state.
func (a *app) beginBackup(ctx context.Context, addrs []string) (leader member, key string, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	state, done := a.poll(ctx, "waiting", func() string {
		leader = a.findLeader(ctx, addrs)
		if leader.err != nil {
			return leader.err.Error()
		}
		var v client.Value
		v, err = a.client.Ask(ctx, leader.address, "DISKV.BACKUP", "BEGIN")
		if reply, ok := errors.AsType[client.ErrorReply](err); err != nil && (!ok || reply.Code() == "TRYAGAIN") {
			return err.Error()
		}
		key = string(v.Str)
		return ""
	})
	if !done {
		err = errNoBackup(state)
	}
	if err == nil && leader.stranded() {
		_, _ = fmt.Fprintf(cli.TextOnly(a.Err), "warning: this backup is the memory of %s, whose files are damaged; a member that is unreachable may have later writes\n", leader.address)
	}
	return leader, key, err
}

// findLeader returns the leader of the first member that answers, or else [newestStranded].
func (a *app) findLeader(ctx context.Context, addrs []string) (failed member) {
	for _, m := range a.probe(ctx, addrs) {
		failed = m
		if m.err != nil {
			continue
		}
		peers := a.probe(ctx, m.peers())
		for _, peer := range peers {
			if peer.leads(m) {
				return peer
			}
		}
		if last, ok := newestStranded(peers); ok && last.info["cluster_id"] == m.info["cluster_id"] {
			return last
		}
		return member{err: m.noLeader()}
	}
	return failed
}

// chunks reads the results of next, until one is empty.
type chunks struct {
	next func() ([]byte, error)
	rest []byte
	err  error
}

func (c *chunks) Read(b []byte) (int, error) {
	if len(c.rest) == 0 && c.err == nil {
		c.rest, c.err = c.next()
		if len(c.rest) == 0 && c.err == nil {
			c.err = io.EOF
		}
	}
	n := copy(b, c.rest)
	c.rest = c.rest[n:]
	return n, c.err
}

// stranded reports whether the member has its data only in memory, because the repair of its files fails.
func (m *member) stranded() bool { return m.info["files_repair_error"] != "" }

// newestStranded returns the member to back up in a group that has no leader because repairs fail. Some member has applied
// each acknowledged write, so it is the most advanced one.
func newestStranded(members []member) (best member, ok bool) {
	for _, m := range members {
		ahead := cmp.Compare(m.number("slot_applied"), best.number("slot_applied"))
		if m.err == nil && (ahead > 0 || ahead == 0 && m.stranded()) {
			best = m
		}
	}
	return best, best.stranded()
}
