package main

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/internal/sys/blob"
	"diskv/internal/sys/input"
	"diskv/internal/sys/vfs"
	"diskv/replica"
	"diskv/server"
	"diskv/server/transport"
)

// Release 0.1 took the cluster secret, the password and the archive literally, with every byte
// order mark, comment and quote. All members must read them alike, so a group keeps the reading
// with which it began. A member takes a setting literally if
//
//   - release 0.1 was the last to use its directory,
//   - its literalFile names the setting, or
//   - another member takes it literally (literal_peers.go).

// literalFile has the name of each literal setting in a line. Every release tolerates a name with
// this prefix, also in a directory that has lost its IDENTITY.
const literalFile = "IDENTITY.literal"

// setting is a value that all members share, with its two readings.
type setting struct {
	name           string // in literalFile
	source         string // the file, variable or flag, for messages
	meant, literal string
	unclear        error // the reason why there is no meant reading
	set            func(o *server.Options, value string)
	ask            question

	stored   bool // a new group stores it for good, and must agree with its shardmasters
	possible bool // the readings differ, and release 0.1 accepted the literal one
	kept     bool // this member takes it literally
}

func (s *setting) differs() bool { return s.unclear != nil || s.meant != s.literal }

// settings has the secret first, because the questions about the others need it.
type settings []*setting

// sharedSettings reads the settings, and selects the readings as far as the directory tells.
func (o *serveOptions) sharedSettings(opts server.Options) (settings, error) {
	secret, err := cli.ClusterSecret(opts.ClusterSecretFile, o.env)
	if err != nil {
		return nil, err
	}
	password, err := cli.Password(opts.PasswordFile, o.env)
	if err != nil {
		return nil, err
	}
	if o.password != "" {
		password = input.Secret{Source: "requirepass", Meant: o.password, Literal: o.password}
	}
	if slices.Equal(transport.Secret(secret.Literal).Lines(), transport.Secret(secret.Meant).Lines()) {
		secret.Literal = secret.Meant // release 0.1 also ignored the line ends of Windows
	}
	source := fmt.Sprintf("--archive %q", opts.Archive)
	archive, unclear := input.Location(opts.Archive)
	if unclear != nil {
		unclear = fmt.Errorf("%s: %w", source, unclear)
	}
	_, refused := blob.Open(opts.Archive)
	opts.ClusterSecret, opts.Password = transport.Secret(secret.Literal), password.Literal
	all := settings{{
		name: "cluster-secret", source: secret.Source, meant: secret.Meant, literal: secret.Literal, unclear: secret.Err,
		set: func(o *server.Options, v string) { o.ClusterSecret = transport.Secret(v) }, ask: askSecret,
		possible: opts.Validate() == nil,
	}, {
		name: "password", source: password.Source, meant: password.Meant, literal: password.Literal, unclear: password.Err,
		set: func(o *server.Options, v string) { o.Password = v }, ask: askPassword,
		stored: len(opts.Shardmasters) > 0, possible: true,
	}, {
		name: "archive", source: source, meant: archive, literal: opts.Archive, unclear: unclear,
		set: func(o *server.Options, v string) { o.Archive = v }, ask: askArchive,
		possible: refused == nil, kept: input.InUse(opts.Archive),
	}}
	noted, first := notedSettings(opts.Dir), usedByFirstRelease(opts.Dir)
	for _, s := range all {
		s.possible = s.possible && s.differs()
		s.kept = s.possible && (s.kept || first || slices.Contains(noted, s.name))
	}
	return all, nil
}

// apply puts the selected readings into the options. It returns the first setting without one.
func (all settings) apply(o *server.Options) (unclear error) {
	for _, s := range slices.Backward(all) {
		if s.kept {
			s.set(o, s.literal)
			continue
		}
		s.set(o, s.meant)
		if s.unclear != nil {
			unclear = s.unclear
		}
	}
	return unclear
}

func (all settings) warn(logger *slog.Logger) {
	for _, s := range all {
		if s.kept {
			logger.Warn("this group keeps the reading of release 0.1, in which quotes, spaces, comments, ~ and byte order marks are part of a value: "+
				"see CHANGELOG.md#groups-formed-by-release-01", "setting", s.name, "source", s.source)
		}
	}
}

// note brings literalFile up to date. A setting leaves the file when its readings agree.
func (all settings) note(dir string) error {
	before := notedSettings(dir)
	var names []string
	for _, s := range all {
		if s.kept || s.differs() && slices.Contains(before, s.name) {
			names = append(names, s.name)
		}
	}
	switch path := filepath.Join(dir, literalFile); {
	case slices.Equal(names, before):
		return nil
	case len(names) == 0:
		return os.Remove(path)
	default:
		return vfs.WriteFile(vfs.OS, path, []byte(strings.Join(names, "\n")+"\n"))
	}
}

// notedSettings returns the names in literalFile. If it is unreadable, the other members tell.
func notedSettings(dir string) []string {
	content, _ := os.ReadFile(filepath.Join(dir, literalFile))
	return strings.Fields(string(content))
}

// identityOf reports whether a member has used the directory. The identity is zero if it is
// unreadable; server.Open then reports the cause.
func identityOf(dir string) (id replica.Identity, used bool) {
	content, err := os.ReadFile(filepath.Join(dir, "IDENTITY"))
	if err == nil {
		id, _ = replica.DecodeIdentity(content)
	}
	return id, !errors.Is(err, fs.ErrNotExist)
}

func usedByFirstRelease(dir string) bool {
	id, _ := identityOf(dir)
	return id.Release == release.First
}
