package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"diskv/internal/golden"
	"diskv/tests/process"
	"diskv/tests/releases/site"
)

var ctx = context.Background()

// withPrograms builds the programs, and calls f in an empty working directory.
func withPrograms(f func(process.Programs)) {
	bin, work, root := must(os.MkdirTemp("", "bin")), must(os.MkdirTemp("", "site")), must(os.Getwd())
	p := must(process.BuildPrograms(bin))
	check(os.Chdir(work))
	f(p)
	check(os.Chdir(root))
	check(os.RemoveAll(bin))
	check(os.RemoveAll(work))
}

func writeLines(file string, lines []string) {
	check(os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
}

func recordPrograms(dir string) {
	withPrograms(func(p process.Programs) { writeLines(filepath.Join(dir, "names.txt"), must(site.ProgramNames(ctx, p))) })
}

func recordSites(dir string) {
	for _, s := range site.All {
		to := filepath.Join(dir, s.Name)
		check(os.Mkdir(to, 0o755))
		withPrograms(func(p process.Programs) { recordSite(s, p, to) })
	}
}

func recordSite(s site.Site, p process.Programs, to string) {
	c := must(process.Start(ctx, s.Options(p)))
	defer c.Close()
	if c.Masters != nil {
		check(c.Settled(ctx, must(c.Masters.Join(ctx, 1, c.Group(1).Public))))
	}
	fill(c.Groups[0], "{a}")
	for _, g := range c.All() {
		check(g.Converged(ctx))
		for _, m := range g.Members {
			must(m.Do("SAVE"))
		}
	}

	// The rest is only in the logs.
	fill(c.Groups[0], "{b}")
	if c.Masters != nil {
		check(c.Settled(ctx, must(c.Masters.Join(ctx, 2, c.Group(2).Public))))
	}
	must(p.Run(ctx, site.Control(c.All()[0])+" backup --to "+site.Backup))
	writeLines(filepath.Join(to, "session.txt"), []string{useSession(c.Groups[0])})
	check(os.WriteFile(filepath.Join(to, "content.txt"), []byte(golden.FormatScripts(content(c))), 0o644))
	writeLines(filepath.Join(to, "names.txt"), must(site.ServerNames(c)))

	time.Sleep(10 * time.Second) // the archive gets the last entries, and their mark
	for _, g := range c.All() {
		check(g.Converged(ctx))
		check(g.AwaitField(ctx, "archive_lag_ms", "0"))
	}
	for i, m := range c.Members() {
		if i%2 == 0 {
			must(m.Stop(ctx))
		}
		m.Kill()
	}
	tar := "tar --owner=0 --group=0 --numeric-owner --sort=name --exclude='*.log' --exclude='*.sock' -czf \"$0\" *"
	if out, err := exec.Command("sh", "-c", tar, filepath.Join(to, "files.tar.gz")).CombinedOutput(); err != nil {
		log.Panicf("tar: %v: %s", err, out)
	}
	writeLines(filepath.Join(to, "offline.txt"), must(s.Offline(ctx, p)))
}

// useSession executes an operation in a new session, and returns its command.
func useSession(g *process.Group) string {
	c := must(g.Members[0].Dial())
	defer c.Close()
	line := fmt.Sprintf("DISKV.ONCE {a}once %s 1 INCR {a}once", must(c.Do("DISKV.SESSION")).Str)
	must(site.Do(c, line))
	return line
}
