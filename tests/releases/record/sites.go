package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"diskv/internal/golden"
	"diskv/tests/releases/site"
	"diskv/tests/support/process"
)

var ctx = context.Background()

// withPrograms builds the programs, and calls f in an empty working directory.
func withPrograms(f func(process.Programs)) {
	bin := must(os.MkdirTemp("", "bin"))
	withBuilt(must(process.BuildPrograms(bin)), f)
	check(os.RemoveAll(bin))
}

// withBuilt calls f in an empty working directory.
func withBuilt(p process.Programs, f func(process.Programs)) {
	work, root := must(os.MkdirTemp("", "site")), must(os.Getwd())
	check(os.Chdir(work))
	f(p)
	check(os.Chdir(root))
	check(os.RemoveAll(work))
}

func writeLines(file string, lines []string) {
	check(os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
}

func recordPrograms(dir string) {
	withPrograms(func(p process.Programs) { writeLines(filepath.Join(dir, "names.txt"), must(site.ProgramNames(ctx, p))) })
}

func recordSite(s site.Site, p process.Programs, to string) {
	c := must(process.Start(ctx, s.Options(p)))
	defer c.Close()
	first, writes := c.Groups[0], c.Groups[0]
	if c.Masters != nil {
		check(c.Settled(ctx, must(c.Masters.Join(ctx, 1, first.Public))))
	}
	fill(first, "{a}")
	var session string
	switch s.History {
	case site.Founded:
	case site.Grown:
		awaitArchive(first)
		must(first.Add(ctx, 1))
		must(first.Add(ctx, 1))
		check(first.Order(ctx, "PRIORITY", "1", "5"))
	case site.Converted:
		convert(c, p)
	case site.Following:
		session = useSession(first)
		source := startSource(p, first)
		defer source.Close()
		writes = source.Groups[0]
	case site.Spilled:
		spill(first)
	case site.Encrypted:
		encrypt(first, p)
	}
	for _, g := range c.All() {
		check(g.Converged(ctx))
		for _, m := range g.Members {
			must(m.Do("SAVE"))
		}
	}

	// The rest is only in the logs.
	fill(writes, "{b}")
	if s.History == site.Spilled {
		editSpilled(first)
	}
	if c.Masters != nil {
		check(c.Settled(ctx, must(c.Masters.Join(ctx, 2, c.Group(2).Public))))
	}
	if writes != first {
		awaitSource(first, writes)
	}
	must(p.Run(ctx, site.Control(c.All()[0])+" backup --to "+site.Backup))
	if session == "" {
		session = useSession(first)
	}
	writeLines(filepath.Join(to, "session.txt"), []string{session})
	time.Sleep(3 * time.Second) // the groups share their programs
	check(os.WriteFile(filepath.Join(to, "content.txt"), []byte(golden.FormatScripts(content(c))), 0o644))
	writeLines(filepath.Join(to, "names.txt"), must(site.ServerNames(c)))

	var history string // of the source
	if writes != first {
		history = must(writes.Members[0].Info())["master_replid"]
		writes.Kill()
		check(os.RemoveAll("source"))
	}
	time.Sleep(10 * time.Second) // the archive gets the last entries, and their mark
	for _, g := range c.All() {
		check(g.Converged(ctx))
		check(g.AwaitField(ctx, "archive_lag_ms", "0"))
	}
	if writes != first {
		writeLines(filepath.Join(to, "source.txt"), []string{history + " " + must(first.Members[0].Info())["slave_repl_offset"]})
	}
	for i, m := range c.Members() {
		if i%2 == 0 {
			must(m.Stop(ctx))
		}
		m.Kill()
	}
	pack(to)
	writeLines(filepath.Join(to, "offline.txt"), must(s.Offline(ctx, p)))
}

// pack stores the files of the working directory in a recording. RESERVE has random bytes, and each start removes it.
func pack(to string) {
	tar := "tar --owner=0 --group=0 --numeric-owner --sort=name --exclude='*.log' --exclude='*.sock' --exclude=RESERVE -czf \"$0\" *"
	if out, err := exec.Command("sh", "-c", tar, filepath.Join(to, "files.tar.gz")).CombinedOutput(); err != nil {
		log.Panicf("tar: %v: %s", err, out)
	}
}

// awaitArchive waits until a single node has begun its archive, which a joining member must find.
func awaitArchive(g *process.Group) {
	check(process.Await(ctx, "the archive", func() error {
		slot, err := g.Members[0].Number("archive_slot")
		if err == nil && slot == 0 {
			return errors.New("it has no entry")
		}
		return err
	}))
}

// convert makes a plain group the first group of a new cluster, and starts a second group.
func convert(c *process.Cluster, p process.Programs) {
	conn := must(c.Groups[0].Members[0].Dial())
	defer conn.Close()
	must(conn.Do("FT.DROPINDEX", "index-a"))
	must(conn.Do("SELECT", "3"))
	must(conn.Do("FLUSHDB"))
	check(c.Extend(ctx, 1))
	must(p.Run(ctx, site.Control(c.Groups[0])+" cluster create --force "+strings.Join(c.Shardmasters.Public, ",")))
}

// spill turns values-on-disk on, and writes enough data that the next snapshot moves the values into files.
// Some of these are the blocks of a sealed list.
func spill(g *process.Group) {
	check(g.Configure(ctx, "values-on-disk", "yes"))
	check(g.Configure(ctx, "maxmemory", "1gb")) // otherwise it would depend on the data
	for i := range 12 {
		must(g.Members[0].Do("SETRANGE", fmt.Sprint("{a}", i, "pages"), "20000", fmt.Sprint("end ", i)))
	}
	check(g.Configure(ctx, "list-spill-bytes", "4kb"))
	must(g.Members[0].Do("EVAL", "for i = 1, 200 do redis.call('rpush', KEYS[1], i .. ('.'):rep(100)) end", "1", "{a}backlog"))
	check(g.Configure(ctx, "list-spill-bytes", "0")) // the other lists stay plain
}

// editSpilled changes values that are in files, so that a replay of the log must read them.
func editSpilled(g *process.Group) {
	for _, m := range g.Members {
		if must(m.Number("values_files")) == 0 {
			log.Panicf("%s has no value file", m.Name)
		}
	}
	lines := []string{
		"APPEND {a}0pages more", "DEL {a}1pages", "RENAME {a}2pages {a}renamedpages", "HSET {a}bighash 1 edited", "LPOP {a}biglist",
		"LPOP {a}backlog 30",
	}
	for _, line := range lines {
		must(g.Members[0].Do(strings.Fields(line)...))
	}
}

// encrypt gives a group a public key. Its archive then has plain objects, and encrypted ones after them.
func encrypt(g *process.Group, p process.Programs) {
	awaitArchive(g)
	must(p.Run(ctx, "diskvctl backup keygen", site.KeyFile))
	key := publicKey.Find(must(os.ReadFile(site.KeyFile)))
	must(p.Run(ctx, site.Control(g)+" option set backup-public-key", string(key)))
}

var publicKey = regexp.MustCompile(`age1\w+`)

// startSource starts a single node with data, and waits until a group has a full copy of it.
func startSource(p process.Programs, follower *process.Group) *process.Cluster {
	check(os.Mkdir("source", 0o700))
	source := must(process.Start(ctx, process.Options{
		Dir: "source", Binary: p.Server(), Size: 1, Alone: true, Password: site.SourcePW,
		Prepare: func(m *process.Member) error { m.Addr = site.Source; return nil },
	}))
	fill(source.Groups[0], "{a}")
	host, port, _ := strings.Cut(site.Source, ":")
	must(follower.Members[0].Do("CONFIG", "SET", "masterauth", site.SourcePW))
	must(follower.Members[0].Do("REPLICAOF", host, port))
	check(follower.AwaitField(ctx, "master_link_status", "up"))
	return source
}

// awaitSource waits until a group has applied the writes of its source.
func awaitSource(follower, source *process.Group) {
	want := must(source.Members[0].Number("master_repl_offset"))
	check(process.Await(ctx, "the offset of the source", func() error {
		if offset := must(follower.Members[0].Number("slave_repl_offset")); offset < want {
			return fmt.Errorf("the group has %d of %d", offset, want)
		}
		return nil
	}))
}

// useSession executes an operation in a new session, and returns its command.
func useSession(g *process.Group) string {
	c := must(g.Members[0].Dial())
	defer c.Close()
	line := fmt.Sprintf("DISKV.ONCE {a}once %s 1 INCR {a}once", must(c.Do("DISKV.SESSION")).Str)
	must(site.Do(c, line))
	return line
}
