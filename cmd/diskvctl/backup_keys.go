package main

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/envelope"
	"diskv/internal/sys/vfs"
)

// generatedKey is the JSON output of backup keygen.
type generatedKey struct {
	File      string              `json:"file"`
	PublicKey envelope.PublicKeys `json:"public_key"`
}

func (a *app) keygen() *cobra.Command {
	return &cobra.Command{
		Use: "keygen FILE", Short: "Create a key for encrypted backups", Args: cli.Arguments(1, 1),
		Long: `Write a new private key to FILE, and print the command that gives its public key to a group.
The file has the format of age-keygen. An existing file is never overwritten.`,
		RunE: func(_ *cobra.Command, args []string) error {
			if err := checkSecretFile(args[0]); err != nil {
				return err
			}
			content, public, err := envelope.NewKey()
			if err != nil {
				return err
			}
			if err := writeNewKey(args[0], content); err != nil {
				return err
			}
			return a.Result(generatedKey{args[0], public}, func() {
				a.Printf("%s has the private key. Keep a copy away from the members: no restore works without it.\n", args[0])
				a.Printf("To encrypt the backups of a group, run:\n  diskvctl option set %v %s\n", groupopt.BackupKey, public)
			})
		},
	}
}

// writeNewKey creates a durable file that only its owner can read.
func writeNewKey(path string, content []byte) error {
	err := vfs.Export(path, 0o600, false, vfs.Content(content))
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists, and backups may need its key: name a new file", path)
	}
	return err
}

func (c capture) encrypted() bool { return strings.HasSuffix(c.key, envelope.Extension) }

// checkEncryption refuses the backup of a cluster that would be only partly encrypted.
func checkEncryption(captures []capture) error {
	if !slices.ContainsFunc(captures, capture.encrypted) {
		return nil
	}
	for _, c := range captures {
		if !c.encrypted() {
			return fmt.Errorf("no backup was made, because only some groups encrypt theirs: run diskvctl --addr %s option set %v KEY", c.leader.address, groupopt.BackupKey)
		}
	}
	return nil
}

// assurance describes a new backup.
func (b *backedUp) assurance() string {
	if b.Encrypted {
		return "encrypted, checksum verified"
	}
	return "verified"
}
