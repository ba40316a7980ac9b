// Package site describes the installations whose files tests/releases keeps, and observes
// them. The recorder stores the observations of a release, and the tests repeat them with
// today's programs. Everything happens in the working directory.
package site

import (
	"fmt"
	"strings"

	"diskv/tests/support/process"
)

// Every site has these logins, this key, and these locations of backups.
const (
	Password = "the-password-of-the-default-user"
	Reader   = "reader" // a user who may read the keys with the tag {a}
	ReaderPW = "the-password-of-the-reader"
	SourcePW = "the-password-of-the-source"
	Later    = "{a}later"   // a counter at 0, for the writes of the tests
	Archive  = "archive"    // of diskvd --archive
	Backup   = "backup"     // of diskvctl backup
	KeyFile  = "backup.key" // the private key of an [Encrypted] site
)

// Source is the address of the server that a site follows. The state stores it, so it is fixed.
const Source = "127.75.0.1:11379"

// maxMemory is the --max-memory of every recording. The recorded setting maxmemory follows from it.
const maxMemory = "18955152384"

// History tells what has happened to a site since its first start.
type History int

// The histories.
const (
	Founded   History = iota // it has its first members and groups
	Grown                    // two members have joined a single node
	Converted                // a single node has become a cluster, which a second group has joined
	Following                // it follows [Source]
	Spilled                  // its values have moved into value files
	Encrypted                // it has got a public key for its backups
)

// Site is one kind of installation.
type Site struct {
	Name    string
	History History
	options process.Options // of its first start
}

var alone = process.Options{Size: 1, Alone: true}

// All lists the sites. A release has those that it was able to make.
var All = []Site{
	{"single", Founded, alone},
	{"group", Founded, process.Options{Size: 3}},
	{"cluster", Founded, process.Options{Size: 1, Shardmasters: 1, Groups: 2, StoreArgs: []string{"--forward"}}},
	{"grown", Grown, alone},
	{"converted", Converted, process.Options{Size: 1, Alone: true, StoreArgs: []string{"--forward"}}},
	{"following", Following, process.Options{Size: 3}},
	{"values", Spilled, process.Options{Size: 3, StoreArgs: []string{"--snapshot-min-bytes", "131072"}}}, // little data spills too
	{"encrypted", Encrypted, alone},
}

// Resumed returns the options that start the recorded directories, each with its first command line.
// A converted site then needs [process.Cluster.Extend].
func (s Site) Resumed(p process.Programs) process.Options {
	o := s.Options(p)
	o.Formed = true
	if s.History == Grown {
		o.Size = 3
		o.Prepare = func(m *process.Member) error {
			if m.Index > 0 {
				m.Name = fmt.Sprint("joiner-", m.Index)
				m.Dir, m.Join = m.Name, []string{"--join", socket("member-0")}
			}
			m.Addr = socket(m.Name)
			return nil
		}
	}
	return o
}

// workingDirectory begins the absolute paths that a group stores: its addresses and its archive.
// They lead into each copy of the site, and never to the servers or files of another test.
const workingDirectory = "/proc/self/cwd/"

// socket returns the address of a member.
func socket(name string) string {
	return "unix:" + workingDirectory + strings.ReplaceAll(name, "/", "-") + ".sock"
}

// Options returns the options that found the site with these programs.
func (s Site) Options(p process.Programs) process.Options {
	o := s.options
	o.Dir, o.Binary, o.Password, o.BootstrapOnce = ".", p.Server(), Password, true
	o.Args = []string{"--archive", workingDirectory + Archive, "--pprof", "--max-memory", maxMemory}
	o.Prepare = func(m *process.Member) error {
		m.Addr = socket(m.Name)
		return nil
	}
	return o
}

// KeyFlag returns the flag that a tool needs to read the backups of the site, after a space. Most sites need none.
func (s Site) KeyFlag() string {
	if s.History != Encrypted {
		return ""
	}
	return " --private-key " + KeyFile
}

// Control returns the start of a command line of diskvctl for a group.
func Control(g *process.Group) string {
	return "diskvctl --password-file password --addr " + strings.Join(g.Public, ",")
}
