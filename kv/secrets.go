package kv

import (
	"bytes"
	"strings"

	"diskv/internal/release"
	"diskv/internal/state/clienttag"
	"diskv/internal/state/origin"
	"diskv/internal/state/switchover"
	"diskv/kv/internal/command"
)

// WithoutSecrets returns the arguments of a command as logs and tools may show them.
func WithoutSecrets(args [][]byte) [][]byte {
	if spec, ok := Find(args); !ok || spec.Flags&command.Secret == 0 || len(args) < 3 {
		return args
	}
	return append(args[:2:2], []byte("(redacted)"))
}

// A restore forgets the source, so a backup needs neither its password, nor that of its Sentinels, nor the notes of a
// move, which repeat them. Their lengths stay, because the size of the state must be equal in a replay.
func overwrite(secrets ...*string) {
	for _, secret := range secrets {
		*secret = strings.Repeat("x", len(*secret))
	}
}

// HidePasswords overwrites the passwords of the source, for a backup.
func (m *Image) HidePasswords() {
	if r := &m.replicaOf; m.level >= release.BackupsWithoutPasswords {
		overwrite(&r.State.Login.Password, &r.Move.Sentinels.Login.Password, &r.Move.Notes)
	}
}

// MayHavePasswords reports whether [HidePasswords] may change a batch. It does not decode the batch.
func MayHavePasswords(batch []byte, level release.Level) bool {
	return level >= release.BackupsWithoutPasswords && bytes.Contains(batch, []byte("DISKV.S"))
}

// HidePasswords returns a batch of these commands without the passwords of the source, for an archive.
func HidePasswords(batch []byte, commands [][]byte) []byte {
	for _, logged := range commands {
		_, logged, _ = origin.Cut(logged)
		_, logged = clienttag.Cut(logged) // the commands of a pipeline share their head and their tag
		hidden := bytes.Clone(logged)
		c, _ := DecodeCommand(hidden) // another kind of command has no arguments
		if overwritePasswords(c.Args) {
			batch = bytes.ReplaceAll(batch, logged, hidden)
		}
	}
	return batch
}

// overwritePasswords changes the arguments of a command in place, and reports whether it had to.
func overwritePasswords(args [][]byte) bool {
	switch {
	case len(args) != 3:
		return false
	case command.Is(args[0], "DISKV.SOURCELOGIN") && command.Is(args[1], "PASSWORD"):
		password := string(args[2])
		overwrite(&password)
		copy(args[2], password)
		return true
	case command.Is(args[0], "DISKV.SWITCHOVER"):
		e, err := switchover.DecodeEdit(args[2])
		if err != nil {
			return false
		}
		overwrite(&e.Login.Password, &e.Sentinels.Login.Password, &e.Notes)
		copy(args[2], e.Append(nil))
		return true
	}
	return false
}
