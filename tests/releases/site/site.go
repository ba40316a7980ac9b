// Package site describes the installations whose files tests/releases keeps, and observes
// them. The recorder stores the observations of a release, and the tests repeat them with
// today's programs. Everything happens in the working directory.
package site

import (
	"strings"

	"diskv/tests/process"
)

// Every site has these logins, this key, and these locations of backups.
const (
	Password = "the-password-of-the-default-user"
	Reader   = "reader" // a user who may read the keys with the tag {a}
	ReaderPW = "the-password-of-the-reader"
	Later    = "{a}later" // a counter at 0, for the writes of the tests
	Archive  = "archive"  // of diskvd --archive
	Backup   = "backup"   // of diskvctl backup
)

// Site is one kind of installation.
type Site struct {
	Name    string
	options process.Options
}

// All lists the sites.
var All = []Site{
	{"single", process.Options{Size: 1, Alone: true}},
	{"group", process.Options{Size: 3}},
	{"cluster", process.Options{Size: 1, Shardmasters: 1, Groups: 2, StoreArgs: []string{"--forward"}}},
}

// Options returns the options that start the site with these programs.
func (s Site) Options(p process.Programs) process.Options {
	o := s.options
	o.Dir, o.Binary, o.Password, o.BootstrapOnce = ".", p.Server(), Password, true
	o.Args = []string{"--archive", Archive, "--pprof"}
	o.Prepare = func(m *process.Member) error {
		// The stored configs have these addresses. They always lead into the working directory,
		// and so never to a server of another test.
		m.Addr = "unix:/proc/self/cwd/" + strings.ReplaceAll(m.Name, "/", "-") + ".sock"
		return nil
	}
	return o
}

// Control returns the start of a command line of diskvctl for a group.
func Control(g *process.Group) string {
	return "diskvctl --password-file password --addr " + strings.Join(g.Public, ",")
}
