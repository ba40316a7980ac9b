package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/internal/sys/input"
	"diskv/replica"
	"diskv/server"
	"diskv/server/transport"
)

// Release 0.1 took the cluster secret, the password and the archive literally, with every byte order mark, comment and quote.
// Releases up to 0.7 went on with that in the groups that it had formed. Such a member would silently get another secret, or
// an empty archive. So it starts only when both readings agree.

// literalFile has the name of each setting that a release up to 0.7 took literally, one in each line.
const literalFile = "IDENTITY.literal"

// readShared puts the secret, the password and the archive into the options.
func (o *serveOptions) readShared(opts *server.Options) error {
	secret, err := cli.ClusterSecret(opts.ClusterSecretFile, o.env)
	if err != nil {
		return err
	}
	password, err := cli.Password(opts.PasswordFile, o.env)
	if err != nil {
		return err
	}
	if o.password != "" {
		password = input.Secret{Source: "requirepass", Meant: o.password, Literal: o.password}
	}
	if slices.Equal(transport.Secret(secret.Literal).Lines(), transport.Secret(secret.Meant).Lines()) {
		secret.Literal = secret.Meant // release 0.1 also ignored the line ends of Windows
	}
	archive := input.Secret{Source: fmt.Sprintf("--archive %q", opts.Archive), Literal: opts.Archive}
	archive.Meant, err = input.Location(opts.Archive)
	if err != nil {
		archive.Err = fmt.Errorf("%s: %w", archive.Source, err)
	}
	opts.ClusterSecret = transport.Secret(secret.Meant)
	opts.Password = password.Meant
	opts.Archive = archive.Meant

	literal := literalSettings(opts.Dir)
	if input.InUse(archive.Literal) {
		literal = append(literal, "archive")
	}
	for i, s := range []input.Secret{secret, password, archive} {
		if s.Meant != s.Literal && slices.Contains(literal, sharedSettings[i]) {
			return fmt.Errorf("%s was taken literally since release 0.1, with any quotes, spaces, comments, ~ and byte order marks, and would now mean another value: "+
				"correct it at all members, as in CHANGELOG.md#groups-formed-by-release-01", s.Source)
		}
	}
	return cmp.Or(secret.Err, password.Err, archive.Err)
}

// sharedSettings has the names in literalFile.
var sharedSettings = []string{"cluster-secret", "password", "archive"}

// literalSettings returns the settings that the last user of a directory may have taken literally.
func literalSettings(dir string) []string {
	id, _ := identityOf(dir)
	content, err := os.ReadFile(filepath.Join(dir, literalFile))
	if id.Release == release.First || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return slices.Clone(sharedSettings)
	}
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
