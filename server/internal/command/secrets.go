package command

import (
	"bytes"
	"slices"

	"diskv/kv"
	"diskv/server/internal/admin"
)

// Shown returns the arguments for MONITOR and the slow log: without the frame of
// DISKV.ONCE, and without credentials.
func (cmd *Command) Shown() [][]byte {
	if cmd.Handler == "" {
		return cmd.Request.Command.Args
	}
	if from := secretsFrom(cmd); from < len(cmd.Args) {
		return slices.Concat(cmd.Args[:from], slices.Repeat(Args("(redacted)"), len(cmd.Args)-from))
	}
	if cmd.Spec == Migrate {
		return redactMigrate(cmd.Args)
	}
	if cmd.Spec.Flags&kv.NoAuth == 0 {
		return cmd.Args
	}
	args, secret := slices.Clone(cmd.Args), false
	for i, arg := range args {
		if secret {
			args[i] = []byte("(redacted)")
		}
		secret = secret || bytes.EqualFold(arg, []byte("AUTH"))
	}
	return args
}

// secretsFrom returns the position from which the slow log hides the arguments of an
// operator's command.
func secretsFrom(cmd *Command) int {
	switch cmd.Handler {
	case "acl|setuser", "acl|dryrun":
		return 2
	case "diskv.migrate":
		return 1
	case "config|set":
		for i, arg := range cmd.Args {
			if admin.IsSecret(string(arg)) {
				return i + 1
			}
		}
	}
	return len(cmd.Args)
}

// redactMigrate returns the arguments without credentials.
func redactMigrate(args [][]byte) [][]byte {
	options, _ := kv.ParseMigrate(args)
	args = slices.Clone(args)
	for _, i := range options.Secrets {
		args[i] = []byte("(redacted)")
	}
	return args
}
