package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/deeppaths"
	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/state/upstream"
	"diskv/paxos"
	"diskv/server/node"
)

const (
	// stepBytes is the size after which a step is full, and the most that one read takes.
	stepBytes = 256 << 10
	// unitSlack is the size that a unit may have beside its largest value, like a client's command.
	unitSlack = 1 << 20
	// dialect is the release of Valkey whose RDB and commands the group understands. A source aborts each copy
	// with a key that this release cannot hold, and does not tell which.
	dialect = "9.2.0"
)

// connection is one attempt to follow the source.
type connection struct {
	link     *link
	state    upstream.State // before the attempt
	address  string
	received *atomic.Int64 // see [New]

	socket   *socket
	info     info   // of the source before PSYNC; empty if it has refused INFO
	copied   bool   // the source has begun a full copy
	streamed bool   // the attempt has reached the stream
	met      string // the siblings that the log has
	indexes  sourceIndexes
	edits    edits
	deep     deeppaths.Setting

	// The goroutines beside the reader use these.
	loading atomic.Bool            // a full copy is under way
	flowing atomic.Bool            // a unit of the stream has arrived
	ahead   atomic.Int64           // see [upstream.State.Ahead]
	heard   atomic.Pointer[string] // see [upstream.State.Siblings]
}

// run follows the source until the connection fails.
func (c *connection) run() (err error) {
	var beside sync.WaitGroup
	defer beside.Wait()
	ctx, cancel := context.WithCancel(c.link.ctx)
	defer cancel()
	if err := lacksDisk(c.link.node); err != nil {
		return err
	}
	c.socket, err = dial(ctx, c.link.node.Options(), c.address, &c.state, stepBytes)
	if err != nil {
		return err
	}
	defer c.socket.close()
	if err := c.introduce(); err != nil {
		return err
	}
	c.prepareIndexes(ctx)
	at, full, err := c.psync()
	if err != nil {
		return err
	}
	c.ahead.Store(c.info.offsetOf(at.ID))
	c.link.chosen.Store(at.Offset)
	c.loading.Store(full)
	c.copied = full
	beside.Go(func() { c.acknowledge(ctx) })
	logger := c.link.node.Logger().With("source", c.address, "id", at.ID, "offset", at.Offset)
	if full {
		logger.Info("copying all data of the source")
		err = c.copy(at)
	} else {
		c.link.log(upstream.Step{Kind: upstream.Continue, Text: at.ID, Size: c.ahead.Load()}, progress{asked: true})
	}
	if err != nil {
		return err
	}
	logger.Info("following the source", "full copy", full)
	beside.Go(func() { c.measure(ctx, at.ID) })
	c.streamed = true
	return c.stream(at)
}

// lacksDisk returns an error while the group refuses growing writes.
func lacksDisk(n *node.Node) error {
	if member, low := n.LowDisk(); low {
		return fmt.Errorf("%w: the import waits for free space", lowDiskError(member))
	}
	return nil
}

// lowDiskError names the member that lacks disk space.
type lowDiskError paxos.ReplicaID

func (e lowDiskError) Error() string {
	return fmt.Sprintf("the disk of member %d has less than --min-free-bytes", paxos.ReplicaID(e))
}

// introduce learns who the source is, and tells it what the group understands.
//
// It announces no listening port. A Sentinel that watches the source therefore never connects to the
// group, so it can neither promote it nor make it a replica again after REPLICAOF NO ONE.
func (c *connection) introduce() (err error) {
	c.info, err = c.socket.info()
	if reply, ok := errors.AsType[resp.ErrorReply](err); ok && reply.Code() == "NOAUTH" {
		return fmt.Errorf("the source demands a login: %s", loginRemedy)
	}
	if err != nil && !refused(err) {
		return advised{err, portRemedy}
	}
	if err := c.identify(); err != nil {
		return err
	}
	if err := c.checkWhole(); err != nil {
		return err
	}
	if err := c.rememberAge(); err != nil {
		return err
	}
	capabilities := []string{"REPLCONF", "capa", "eof", "capa", "psync2"}
	if c.info["cluster_id"] != "" {
		capabilities = append(capabilities, "capa", "diskv-0.3")
	}
	if _, err := c.socket.ask(capabilities...); err != nil && !refused(err) {
		return err
	}
	_, err = c.socket.ask("REPLCONF", "version", dialect)
	if err != nil && !refused(err) { // Redis knows no version
		return err
	}
	c.edits = editsOf(c.info, err == nil)
	c.deep, err = c.askDeepPaths()
	return err
}

// psync asks for the stream. full means that a copy of all data at that position comes first.
func (c *connection) psync() (at upstream.Position, full bool, err error) {
	at, next := c.state.Position, "-1"
	if at == c.link.impassable {
		at = upstream.Position{}
	}
	if at.ID != "" {
		next = strconv.FormatInt(at.Offset+1, 10)
	}
	c.socket.patience, c.socket.received = silenceTime, c.received
	reply, err := c.socket.ask("PSYNC", cmp.Or(at.ID, "?"), next)
	if refusal, ok := errors.AsType[resp.ErrorReply](err); ok {
		remedy := map[string]string{"ERR": "; diskvctl import works without it", "NOPERM": "; give the user +psync +replconf +ping +info"}
		return at, false, fmt.Errorf("the source refuses PSYNC: %w%s", err, remedy[refusal.Code()])
	}
	if err != nil {
		return at, false, err
	}
	switch words := strings.Fields(reply); {
	case len(reply) > 256 || reply != upstream.Line(reply):
	case len(words) == 3 && words[0] == "FULLRESYNC":
		if offset, ok := resp.ParseInt([]byte(words[2])); ok && offset >= 0 {
			return upstream.Position{ID: words[1], Offset: offset}, true, nil
		}
	case len(words) == 2 && words[0] == "CONTINUE" && at.ID != "": // the id is new after a failover of the source
		return upstream.Position{ID: words[1], Offset: at.Offset}, false, nil
	case reply == "CONTINUE" && at.ID != "":
		return at, false, nil
	}
	return at, false, unexpected(reply)
}

// stream logs the commands of the source, from a position on. A step ends when the next read may wait, so
// steps grow with the load.
func (c *connection) stream(from upstream.Position) error {
	l, after := c.link, progress{offset: from.Offset}
	flush := func() error {
		if l.steps.Gathered() > 0 {
			l.log(upstream.Step{Kind: upstream.Apply, Size: c.ahead.Load()}, after)
			after.asked = false
		}
		c.meet()
		return cmp.Or(l.ctx.Err(), lacksDisk(c.link.node))
	}
	c.socket.beforeRead = flush
	units := upstream.NewStream(c.socket.in, int(l.steps.MaxValue)+unitSlack)
	units.Translate = indexdef.FromStream
	for {
		u, asks, err := units.Next()
		if err == nil {
			err = c.edits.mark(u)
		}
		if err == nil {
			markDeepPaths(u, c.deep)
		}
		if errors.Is(err, upstream.ErrTooLarge) && c.info["cluster_id"] != "" { // diskv sends the effects of a script, however large
			l.impassable = upstream.Position{ID: from.ID, Offset: after.offset}
			err = fmt.Errorf("the write at offset %d exceeds --max-value-bytes, so the group takes a full copy", after.offset)
		}
		if isFinal(err) {
			err = fmt.Errorf("at offset %d of the stream, %w", after.offset, err)
		}
		if err != nil {
			_ = flush()
			return err
		}
		c.flowing.Store(true)
		l.steps.Add(u)
		after = progress{after.offset + int64(u.Length), after.asked || asks}
	}
}

// acknowledge tells the source the applied offset each second, and when it asks. During a copy it
// only shows that the group is alive.
func (c *connection) acknowledge(ctx context.Context) {
	for {
		interval := time.Second
		if !c.flowing.Load() && !c.loading.Load() {
			interval /= 10 // after a copy the source starts the stream at an acknowledgement, and may miss the first
		}
		select {
		case <-ctx.Done():
			return
		case <-c.link.asked:
		case <-time.After(interval):
		}
		var err error
		if c.loading.Load() {
			err = c.socket.write([]byte("\n"))
		} else {
			offset := strconv.FormatInt(c.link.chosen.Load(), 10)
			err = c.socket.send("REPLCONF", "ACK", offset, "FACK", offset) // FACK is for WAITAOF
		}
		if err != nil {
			return // the reader notices it too
		}
	}
}

// measure asks the source for its own offset each second. The stream cannot show the lag, because
// most of it waits in the source's buffers.
func (c *connection) measure(ctx context.Context, id string) {
	const buffer, retry = 4 << 10, 10 * time.Second
	for len(c.info) > 0 {
		s, err := dial(ctx, c.link.node.Options(), c.address, &c.state, buffer)
		if err == nil {
			s.setName(relay.MemberName)
			c.poll(ctx, s, id)
			s.close()
		}
		c.ahead.Store(0)
		if !sleep(ctx, retry) {
			return
		}
	}
}

func (c *connection) poll(ctx context.Context, s *socket, id string) {
	sections := []string{"replication"}
	if c.info.siblings() != "" {
		sections = append(sections, "diskv")
	}
	for {
		i, err := s.info(sections...)
		c.hear(i)
		c.ahead.Store(i.offsetOf(id))
		if err != nil || !sleep(ctx, time.Second) {
			return
		}
	}
}
