// Package demo shows with real processes that a group loses no acknowledged write. It uses only what any
// client and operator has: the Redis protocol, the proxy, the health check, kill -9 and rm.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"diskv/cmd/diskvd/internal/sidecar"
	"diskv/internal/sys/sockets"
)

// writingTime is how long the writer goes on after each event, so that the next one meets new data.
const writingTime = 700 * time.Millisecond

// demo is one run.
type demo struct {
	out    io.Writer
	group  *group
	writer *writer
	leader *member // the first one
}

// Run starts three members of a program, and prints what happens to them. With keep, they go on until ctx ends.
// It returns an error if an acknowledged write is missing.
func Run(ctx context.Context, program string, out io.Writer, keep bool) error {
	g, err := newGroup(program)
	if err != nil {
		return err
	}
	defer g.remove()
	proxy, stopProxy, err := startProxy(g.addresses())
	if err != nil {
		return err
	}
	defer stopProxy()
	d := &demo{out: out, group: g, writer: newWriter(proxy)}
	defer d.writer.stop()
	for _, step := range []func(context.Context) error{d.start, d.killLeader, d.deleteDisk, d.killAll, d.verify} {
		err := step(ctx)
		if ctx.Err() != nil {
			return errors.New("the demo was interrupted, and has removed its processes and files")
		}
		if err != nil {
			return err
		}
	}
	if keep {
		_, port, _ := net.SplitHostPort(proxy)
		d.printf("\nThe group runs until Ctrl-C, with its data in %s.", g.dir)
		d.printf("  client:       redis-cli -p %s", port)
		d.printf("  status page:  http://%s/", g.members[0].http)
		<-ctx.Done()
	}
	return nil
}

// startProxy runs diskvd proxy in this process, and returns its address.
func startProxy(members []string) (address string, stop func(), _ error) {
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, fmt.Errorf("find a free port: %w", err)
	}
	s := sidecar.New(sidecar.Options{Members: members, Patience: patience, ShutdownTimeout: time.Millisecond, Logger: slog.New(slog.DiscardHandler)})
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(ctx, l) }) // it fails only for a sharded cluster
	return l.Addr().String(), func() {
		cancel()
		serving.Wait()
	}, nil
}

func (d *demo) printf(format string, args ...any) { _, _ = fmt.Fprintf(d.out, format+"\n", args...) }

func (d *demo) start(ctx context.Context) error {
	d.printf("Starting three members, and one client that writes through diskvd proxy without a break.")
	if err := d.group.start(ctx, "--bootstrap"); err != nil {
		return err
	}
	d.writer.start(ctx)
	return d.reportWrites(ctx)
}

// reportWrites lets the writer go on for a while, and prints what it has seen since the last report.
func (d *demo) reportWrites(ctx context.Context) error {
	if err := d.writer.awaitWrite(ctx, time.Now().Add(writingTime)); err != nil {
		return err
	}
	writes, longest := d.writer.takeRound()
	d.printf("  %d writes acknowledged; the slowest one waited %v", writes, longest.Round(time.Millisecond))
	return nil
}

func (d *demo) killLeader(ctx context.Context) (err error) {
	d.leader, err = d.group.leader(ctx)
	if err != nil {
		return err
	}
	d.printf("Killing the leader, member %d, with kill -9.", d.leader.index)
	d.leader.kill()
	next, err := d.group.leader(ctx)
	if err != nil {
		return err
	}
	d.printf("  member %d is the new leader", next.index)
	if err := d.reportWrites(ctx); err != nil {
		return err
	}
	if err := d.group.start(ctx); err != nil {
		return err
	}
	d.printf("  member %d has restarted, and caught up", d.leader.index)
	return nil
}

// deleteDisk takes the disk of a member whose vote every write has needed while the first leader was down.
func (d *demo) deleteDisk(ctx context.Context) error {
	m := d.group.members[(d.leader.index+1)%len(d.group.members)]
	d.printf("Killing member %d, and deleting its disk.", m.index)
	m.kill()
	if err := os.RemoveAll(m.dir); err != nil {
		return err
	}
	if err := d.group.start(ctx); err != nil {
		return err
	}
	info, err := m.info(ctx)
	if err != nil {
		return err
	}
	d.printf("  member %d has copied the data from the others, and votes again in epoch %s", m.index, info["epoch"])
	return d.reportWrites(ctx)
}

func (d *demo) killAll(ctx context.Context) error {
	d.printf("Killing all three members with kill -9, and starting them again.")
	d.group.kill()
	if err := d.group.start(ctx); err != nil {
		return err
	}
	return d.reportWrites(ctx)
}

func (d *demo) verify(ctx context.Context) error {
	d.writer.stop()
	for _, m := range d.group.members {
		found, err := d.writer.verify(ctx, m.address)
		if err != nil {
			return fmt.Errorf("member %d: %w", m.index, err)
		}
		d.printf("  member %d returns all %d acknowledged writes", m.index, found)
	}
	d.printf("No acknowledged write was lost. The client saw %d errors, and %d writes ran twice.", d.writer.errors, d.writer.doubled)
	return nil
}

// patience limits each wait. Only a machine that is far overloaded needs more than a few seconds.
const patience = time.Minute

// await repeats an attempt until it succeeds. Its error has the last failure.
func await(ctx context.Context, what string, attempt func() error) error {
	end := time.Now().Add(patience)
	for {
		err := attempt()
		switch {
		case err == nil || errors.Is(err, errEnded) || ctx.Err() != nil:
			return err
		case time.Now().After(end):
			return fmt.Errorf("waited %v for %s: %w", patience, what, err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}
