package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"diskv/client"
	"diskv/cmd/diskvctl/internal/compare"
	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/health"
	"diskv/internal/redis/ingest"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
	"diskv/internal/sys/iolock"
	"diskv/kv"
)

// Target is the cluster that gets the data. The client writes, exactly once and through failovers.
// The reader fetches existing keys, which may be too large for a reply in memory.
type Target struct {
	client  *client.Client
	timeout time.Duration
	limits  ingest.Options
	sharded bool
	marks   bool // transactions begin with markCommand

	listSpillBytes int64 // the setting; 0 without values-on-disk

	mu     iolock.Mutex
	reader *remote.Server
}

// NewTarget learns the limits of a cluster. The timeout holds for each request.
func NewTarget(ctx context.Context, c *client.Client, reader *remote.Server, timeout time.Duration) (*Target, error) {
	t := &Target{client: c, reader: reader, timeout: timeout}
	ctx, cancel := t.limited(ctx)
	defer cancel()
	info, err := c.Do(ctx, client.Command{Args: words("INFO", "diskv")})
	if err != nil {
		return nil, err
	}
	settings, err := c.Do(ctx, client.Command{Args: words("CONFIG", "GET", "max-value-bytes", "databases", "values-on-disk", "list-spill-bytes")})
	if err != nil && !verdict.Forbids(err) { // without them, the target refuses key by key
		return nil, err
	}
	t.limits.MaxValue, _ = strconv.Atoi(remote.Pairs(settings)["max-value-bytes"])
	t.limits.Databases, _ = strconv.Atoi(remote.Pairs(settings)["databases"])
	if remote.Pairs(settings)["values-on-disk"] == "yes" {
		t.listSpillBytes, _ = strconv.ParseInt(remote.Pairs(settings)["list-spill-bytes"], 10, 64)
	}
	level := resp.InfoFields(info.Str)["feature_level"]
	t.limits.Lacks = func(l release.Level) bool { return release.Lacks(level, l) }
	t.sharded = resp.InfoFields(info.Str)["service"] == "sharded"
	if t.sharded {
		t.limits.Databases = 1
		return t, nil
	}
	_, err = c.Do(ctx, client.Command{Args: markCommand, Key: 1})
	t.marks = err == nil
	if verdict.Forbids(err) {
		err = nil
	}
	return t, err
}

// TurnOnSealing lets long lists move to disk. advisedSpillBytes is its size.
const TurnOnSealing, advisedSpillBytes = health.TurnOnValues + " list-spill-bytes 8mb", 8 << 20

// SealsLists reports whether the middle of a long list moves to disk in the target.
func (t *Target) SealsLists() bool { return t != nil && t.listSpillBytes > 0 }

// markCommand tells a plain group that a transaction does not stand against its conversion.
var markCommand = words("EXISTS", kv.ImportPrefix)

func words(texts ...string) [][]byte {
	args := make([][]byte, len(texts))
	for i, text := range texts {
		args[i] = []byte(text)
	}
	return args
}

func (t *Target) limited(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, t.timeout, fmt.Errorf("timed out after %v (--timeout)", t.timeout))
}

// Memory describes the groups of a target.
type Memory struct {
	Groups  []*health.Facts
	Evicted int64 // keys
}

// Free returns the bytes of such data for which the groups have memory.
func (m Memory) Free(data *Report) (free int64) {
	for _, g := range m.Groups {
		free += g.FreeFor(data.Memory, data.Sparable)
	}
	return max(free, 0)
}

// LackingDisk returns the further disk space that the data needs in the groups with values-on-disk, if each gets an equal share.
func (m Memory) LackingDisk(data *Report) (lacking int64) {
	for _, g := range m.Groups {
		if g.Values.On && g.Disk.Free > 0 {
			share := sizing.DiskFor(data.Memory, data.Sparable) / int64(len(m.Groups))
			lacking += max(g.NeededSpace()+share-g.Disk.Free, 0)
		}
	}
	return lacking
}

// Memory asks a member of each group.
func (t *Target) Memory(ctx context.Context) (m Memory, err error) {
	ctx, cancel := t.limited(ctx)
	defer cancel()
	groups, err := t.client.Groups(ctx)
	for _, g := range groups {
		var info client.Value
		for _, member := range append([]string{g.Leader}, g.Members...) {
			info, err = t.client.Ask(ctx, member, "INFO")
			if err == nil {
				break
			}
		}
		if err != nil {
			break
		}
		fields := resp.InfoFields(info.Str)
		evicted, _ := strconv.ParseInt(fields["evicted_keys"], 10, 64)
		m.Evicted += evicted
		m.Groups = append(m.Groups, health.ReadInfo(fields))
	}
	return m, err
}

// write executes commands as one transaction, in the shard of the first one's first argument.
// A refusal of a command stands in its reply.
func (t *Target) write(ctx context.Context, db int, commands ...[][]byte) ([]client.Value, error) {
	ctx, cancel := t.limited(ctx)
	defer cancel()
	txn, err := t.client.Watch(ctx)
	if err != nil {
		return nil, err
	}
	if t.marks {
		txn.Do(client.Command{Args: markCommand, Key: 1, DB: db})
	}
	for _, args := range commands {
		txn.Do(client.Command{Args: args, Key: 1, Write: true, DB: db})
	}
	replies, _, err := txn.Exec(ctx)
	if t.marks && len(replies) > 0 {
		replies = replies[1:]
	}
	for _, reply := range replies {
		if failure := reply.Err(); failure != nil && !isRefusal(failure) && verdict.CodeOf(failure) != codeBusy {
			err = cmp.Or(err, failure)
		}
	}
	return replies, advised(err)
}

// transactionBytes returns a size of transactions that the target takes.
func (t *Target) transactionBytes() int { return batchBytes + min(t.limits.MaxValue, 768<<10) }

// codeBusy is the refusal of RESTORE for a key that exists.
const codeBusy = "BUSYKEY"

// do executes one command whose first argument selects the group.
func (t *Target) do(ctx context.Context, db int, write bool, args [][]byte) (client.Value, error) {
	ctx, cancel := t.limited(ctx)
	defer cancel()
	v, err := t.client.Do(ctx, client.Command{Args: args, Key: 1, Write: write, DB: db})
	return v, advised(err)
}

// broadcast executes a command on functions or scripts, which the groups pass on to each other.
func (t *Target) broadcast(ctx context.Context, args [][]byte) error {
	_, err := t.do(ctx, 0, true, args)
	return err
}

func advised(err error) error {
	if verdict.LacksCommand(err) {
		return fmt.Errorf("%w; the import needs that command: if rename-command has removed it, restart the members without that line", err)
	}
	if errors.Is(err, resp.ErrorReply(verdict.LongList)) {
		return errors.New("max-list-bytes refuses a list of the source: raise it with CONFIG SET, or set it to 0 until the import is done")
	}
	switch verdict.CodeOf(err) {
	case "OOM":
		return fmt.Errorf("the target is full; raise its --max-memory (import --check tells the need, also with values-on-disk and list-spill-bytes): %w", err)
	case "READONLY":
		return fmt.Errorf("the target follows another server; end that with REPLICAOF NO ONE: %w", err)
	}
	if errors.Is(err, client.ErrUnknownOutcome) {
		return errors.New(err.Error()) // a repeated import makes it known
	}
	return err
}

func (t *Target) summaries(db int, keys [][]byte, now int64) ([]compare.Summary, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return compare.Summaries(t.reader, db, keys, now)
}

func (t *Target) exist(db int, keys [][]byte) ([]bool, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reader.Exist(db, keys)
}

func (t *Target) libraries() (map[string]string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reader.Libraries()
}
