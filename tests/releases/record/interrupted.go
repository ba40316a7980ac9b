package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"diskv/internal/golden"
	"diskv/tests/releases/site"
	"diskv/tests/support/process"
)

// interruptions bring each interrupted site into its state. They return the replies of [acknowledged].
var interruptions = []struct {
	site.Interrupted
	interrupt func(*process.Cluster) golden.Script
}{
	{site.Unchosen, leaveUnchosen},
	{site.Lagging, leaveLagging},
	{site.Moving, leaveMoving},
}

// recordInterrupted records the interrupted sites of a release. They depend on timing, so repeat a run that fails its check.
func recordInterrupted(with func(func(process.Programs))) {
	for _, s := range interruptions {
		recordPart("interrupted/"+s.Name, func(dir string) {
			with(func(p process.Programs) { recordInterruption(s.Interrupted, s.interrupt, p, dir) })
		})
	}
}

// recordInterruption keeps the files of a site, and the content that its own release then finds in them.
func recordInterruption(s site.Interrupted, interrupt func(*process.Cluster) golden.Script, p process.Programs, to string) {
	c := must(process.Start(ctx, s.Options(p)))
	defer c.Close()
	for _, g := range c.All() {
		check(g.AwaitField(ctx, "feature_level", filepath.Base(os.Args[1])))
	}
	before := interrupt(c)
	process.Kill(c.Members()...)
	check(s.Check(ctx, p))
	pack(to)

	for _, g := range c.All() {
		check(g.Start())
	}
	for _, g := range c.All() {
		check(g.Converged(ctx))
	}
	if c.Masters != nil {
		check(c.Settled(ctx, 2))
	}
	m := c.Groups[0].Members[0]
	if after := acknowledged(m); !slices.Equal(before.Steps, after.Steps) {
		log.Panicf("the release itself has changed %v to %v", before, after)
	}
	content := []golden.Script{before, ask(m, "unacknowledged", "EXISTS "+site.Overruled, "LRANGE "+site.Pending+" 0 -1")}
	check(os.WriteFile(filepath.Join(to, "content.txt"), []byte(golden.FormatScripts(content)), 0o644))
}

// tags spread the keys over the shards.
var tags = []string{"{a}", "{b}", "{c}", "{d}", "{e}", "{f}", "{g}", "{h}"}

// write changes keys of each tag in a way that shows a lost, repeated or reordered step.
func write(m *process.Member, step string) {
	c := must(m.Dial())
	defer c.Close()
	for _, tag := range tags {
		must(c.Do("RPUSH", tag+"steps", step))
		must(c.Do("HINCRBY", tag+"hash", "steps", "1"))
	}
}

// acknowledged returns the reads of all acknowledged writes, with their replies.
func acknowledged(m *process.Member) golden.Script {
	var lines []string
	for _, tag := range tags {
		lines = append(lines, "LRANGE "+tag+"steps 0 -1", "HGETALL "+tag+"hash")
	}
	c := must(m.Dial())
	defer c.Close()
	const digest, part = "return redis.sha1hex(table.concat(redis.call('lrange', KEYS[1], ARGV[1], ARGV[2])))", 32 // within the budget of 0.1
	for i := int64(0); i < must(c.Do("LLEN", site.Large)).Int; i += part {
		lines = append(lines, fmt.Sprintf("EVAL_RO %q 1 %s %d %d", digest, site.Large, i, i+part-1))
	}
	lines = append(lines, "LLEN "+site.Large)
	return ask(m, "acknowledged", lines...)
}

func ask(m *process.Member, name string, lines ...string) golden.Script {
	s := golden.Script{Name: name}
	for _, line := range lines {
		s.Steps = append(s.Steps, golden.Step{Line: line})
	}
	s = must(site.Ask(m, s))
	for _, step := range s.Steps {
		if strings.HasPrefix(step.Reply, "-") {
			log.Panicf("%s: %s", step.Line, step.Reply)
		}
	}
	return s
}

// roles returns the leader of a group, and its running followers.
func roles(g *process.Group) (*process.Member, []*process.Member) {
	leader := must(g.Leader(ctx))
	return leader, slices.DeleteFunc(slices.Clone(g.Members), func(m *process.Member) bool { return m == leader || !m.Running() })
}

// byLevel pushes results that depend on the level: HPERSIST came with 0.2, JSON.GET with 0.3, and the microseconds of TIME with 0.6.
const byLevel = `local function known(...)
	local reply = redis.pcall(...)
	return type(reply) == 'table' and reply.err and 'no' or 'yes'
end
return redis.call('rpush', KEYS[1], known('hpersist', KEYS[2], 'fields', 1, 'f'), known('json.get', KEYS[2]), redis.call('time')[2])`

// acceptAlone pauses the followers, lets the leader log a write to a key, and kills the leader. The sockets of the followers keep its messages.
func acceptAlone(g *process.Group, key string) (followers []*process.Member) {
	leader, followers := roles(g)
	c := must(leader.Dial())
	defer c.Close()
	must(c.Do("SET", "{a}leader", leader.Name)) // the first write of a member needs an earlier slot for its session
	must(c.Do("MULTI"))                         // a plain EVAL might be tried as a read first
	must(c.Do("EVAL", byLevel, "2", key, "{a}absent"))
	for _, m := range followers {
		check(m.Pause())
	}
	check(c.Send("EXEC"))
	time.Sleep(time.Second)
	leader.Kill()
	return followers
}

func leaveUnchosen(c *process.Cluster) golden.Script {
	g := c.Groups[0]
	write(g.Members[0], "at all members")
	check(g.Converged(ctx))
	followers := acceptAlone(g, site.Overruled)
	process.Kill(followers...)
	for _, m := range followers {
		check(m.Start())
	}
	for _, m := range followers {
		check(m.Ready(ctx))
	}
	write(followers[0], "without the first leader")
	before := acknowledged(followers[0])
	followers = acceptAlone(g, site.Pending)
	check(followers[0].Resume())
	time.Sleep(time.Second)
	return before
}

func leaveLagging(c *process.Cluster) golden.Script {
	g := c.Groups[0]
	write(g.Members[0], "at all members")
	check(g.Converged(ctx))
	leader, followers := roles(g)
	followers[0].Kill()
	for _, step := range []string{"in the first snapshot", "in the second snapshot"} {
		write(leader, step)
		must(leader.Do("SAVE"))
		must(followers[1].Do("SAVE"))
	}
	write(leader, "in the log")
	return acknowledged(leader)
}

func leaveMoving(c *process.Cluster) golden.Script {
	source, target := c.Group(1).Members[0], c.Group(2).Members[0]
	check(c.Settled(ctx, must(c.Masters.Join(ctx, 1, c.Group(1).Public))))
	write(source, "in the snapshot")
	const element = 16 << 10
	for i := range site.LargeBytes / element {
		must(source.Do("RPUSH", site.Large, fmt.Sprintf("%*d", element, i)))
	}
	must(source.Do("SAVE"))
	write(source, "in the log")
	before := acknowledged(source)

	// The source runs for moments, until the target has logged a quarter of the large shard.
	check(source.Pause())
	must(c.Masters.Join(ctx, 2, c.Group(2).Public))
	for must(target.Number("wal_bytes")) < site.LargeBytes/4 {
		check(source.Resume())
		time.Sleep(time.Millisecond)
		check(source.Pause())
		time.Sleep(30 * time.Millisecond)
	}
	return before
}
