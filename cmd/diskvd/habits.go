package main

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/input"
	"diskv/server/redis"
)

// redisFlags has the way to the effect of each usual flag of redis-server.
var redisFlags = map[string]string{
	"port":             "give --listen HOST:PORT, such as --listen 127.0.0.1:6379",
	"bind":             "give --listen HOST:PORT, such as --listen 0.0.0.0:6379",
	"unixsocket":       "give --listen unix:/PATH",
	"requirepass":      "give --password-file, or set DISKV_PASSWORD",
	"tls-port":         "give --listen HOST:PORT with --tls-cert-file and --tls-key-file",
	"tls-ca-cert-file": "give --tls-ca-file",
	"logfile":          "give --log-file",
	"maxclients":       "give --max-clients",
	"maxmemory":        "give --max-memory for the process, or write maxmemory into the file of --config",
	"appendonly":       "omit it, because every write is on disk before its reply",
	"save":             "omit it, because every write is on disk before its reply",
	"replicaof":        "use diskvctl migrate start, or --join for a further member",
	"sentinel":         "every member answers Sentinel clients; see --sentinel-listen",
}

// adviseOnHabits makes the errors for a command line of redis-server name the flags of diskvd.
func adviseOnHabits(root *cobra.Command) {
	flagError, checkArgs := root.FlagErrorFunc(), root.Args
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		unknown, ok := errors.AsType[*pflag.NotExistError](err)
		switch {
		case !ok || cmd != root || unknown.GetSpecifiedShortnames() != "":
			return flagError(cmd, err)
		case redisFlags[unknown.GetSpecifiedName()] != "":
			return cli.Usage("%w: %s", err, redisFlags[unknown.GetSpecifiedName()])
		case redis.IsSetting(unknown.GetSpecifiedName()):
			return cli.Usage("%w: write this directive into the file of --config", err)
		}
		return flagError(cmd, err)
	})
	root.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && strings.ContainsAny(args[0], "./") {
			return cli.Usage("a config file needs its flag: diskvd --config %s", input.ShellWord(input.WithoutLogin(args[0])))
		}
		if len(args) > 0 && (args[0] == "yes" || args[0] == "no") {
			return cli.Usage("a switch takes its value after =, as in --protected-mode=%s", args[0])
		}
		return checkArgs(cmd, args)
	}
}

// looksLikeAddress matches an argument that the shell may have split off a list.
var looksLikeAddress = regexp.MustCompile(`^,|^unix:|:\d+(,|$)`)

// adviseOnSplitLists makes the error for --members A, B, C name the space.
func adviseOnSplitLists(commands ...*cobra.Command) {
	for _, cmd := range commands {
		checkArgs := cmd.Args
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if slices.ContainsFunc(args, looksLikeAddress.MatchString) {
				return cli.Usage("an address stands outside its flag: write the list behind the flag with commas and no spaces, or put it in quotes")
			}
			return checkArgs(cmd, args)
		}
	}
}
