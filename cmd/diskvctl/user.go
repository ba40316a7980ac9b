package main

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvctl/internal/site"
	"diskv/cmd/internal/cli"
	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
)

var (
	applicationCommands = append([]string{"+@all", "-@dangerous"}, acl.DiscoveryCommands...)
	globCharacter       = regexp.MustCompile(`[?\[\]\\]`)
)

// newUser is the input of user add, and its JSON output.
type newUser struct {
	Name     string   `json:"user"`
	File     string   `json:"password_file"`
	Monitor  bool     `json:"monitor"`
	Prefixes []string `json:"prefixes,omitempty"`
}

func (a *app) user() *cobra.Command {
	var u newUser
	add := &cobra.Command{
		Use: "add NAME FILE", Short: "Create a user for an application or for monitoring", Args: cli.Arguments(2, 2),
		Long: `Create a user with the password in FILE. If FILE does not exist, it gets a random password.

An application may use INFO, find the leader as a Sentinel client, and send all commands
outside the ACL category @dangerous, which has FLUSHALL, KEYS, SORT and CONFIG, for example.

If you repeat the command with the same password, it replaces the user's permissions. It refuses
a user who has another password. Use the ACL commands for all other changes.`,
		Example: `  diskvctl user add app app-password
  diskvctl user add shop shop-password --prefix shop:
  diskvctl user add monitor monitor-password --monitor`,
		RunE: func(cmd *cobra.Command, args []string) error {
			u.Name, u.File = args[0], args[1]
			if err := u.check(); err != nil {
				return err
			}
			return a.withGroup(func(ctx context.Context, best member, _ []member) error {
				ask := func(words ...string) (resp.Value, error) { return a.client.Ask(ctx, best.address, words...) }
				if err := u.create(ask); err != nil {
					return err
				}
				return a.Line(u, "user %s may %s; its password is in %s", u.Name, u.purpose(), u.File)
			})(cmd, args)
		},
	}
	add.Flags().BoolVar(&u.Monitor, "monitor", false, "allow only INFO, the metrics and the status page")
	add.Flags().StringArrayVar(&u.Prefixes, "prefix", nil, "allow only keys and channels with this `prefix`; may be repeated (default: all)")
	return cli.Parent(&cobra.Command{Use: "user", Short: "Create users, and rotate their passwords"}, add, a.rotatePassword())
}

func (u *newUser) check() error {
	switch {
	case u.Name == acl.Default:
		return cli.Usage("the default user is for operators, and would lose its permissions: choose another name")
	case u.Name == "" || !acl.ValidName(u.Name):
		return cli.Usage("NAME %q: give a short name without spaces", u.Name)
	case u.Monitor && len(u.Prefixes) > 0:
		return cli.Usage("--monitor allows no keys: omit it or --prefix")
	}
	for _, prefix := range u.Prefixes {
		if prefix == "" || strings.Contains(prefix, "*") || strings.ContainsFunc(prefix, unicode.IsSpace) {
			return cli.Usage("--prefix %q: give the beginning of the keys without * and spaces, such as app:", prefix)
		}
	}
	return checkSecretFile(u.File)
}

// checkSecretFile refuses an argument FILE that would put a new secret where nobody expects it.
func checkSecretFile(path string) error {
	if path == "" || path == "-" {
		return cli.Usage("FILE %q: name a file, because diskvctl prints no secret", path)
	}
	if strings.HasSuffix(path, "/") {
		return cli.Usage("FILE %q is a directory: name a file in it", path)
	}
	return nil
}

// create stores the password before the group learns it, so that an interruption cannot lose it.
func (u *newUser) create(ask func(...string) (resp.Value, error)) error {
	old, err := ask("ACL", "GETUSER", u.Name)
	if err != nil {
		return err
	}
	exists := len(old.Elems) > 0
	taken := fmt.Errorf("user %s exists, and %s does not hold its only password: choose another name, or change the user with ACL SETUSER", u.Name, u.File)
	if _, err := os.Stat(u.File); exists && err != nil {
		return taken
	}
	hash, err := u.ensurePassword()
	if err != nil {
		return err
	}
	if exists && !slices.Equal(passwordHashes(old), []string{hash}) {
		return taken
	}
	_, err = ask(append([]string{"ACL", "SETUSER", u.Name, "reset", "resetchannels", "on", "#" + hash}, u.rules()...)...)
	return err
}

// ensurePassword creates the password file unless it exists, and returns the hash of the password.
func (u *newUser) ensurePassword() (string, error) {
	if err := site.EnsurePassword(u.File); err != nil {
		return "", err
	}
	password, err := cli.PasswordIn(u.File)
	return acl.Hash(password), err
}

// passwordHashes returns the passwords in a reply of ACL GETUSER.
func passwordHashes(user resp.Value) (hashes []string) {
	for i := 0; i+1 < len(user.Elems); i += 2 {
		if string(user.Elems[i].Str) == "passwords" {
			for _, hash := range user.Elems[i+1].Elems {
				hashes = append(hashes, string(hash.Str))
			}
		}
	}
	return hashes
}

func (u *newUser) rules() []string {
	switch {
	case u.Monitor:
		return []string{"+info"}
	case len(u.Prefixes) == 0:
		return append([]string{"~*", "&*"}, applicationCommands...)
	}
	rules := slices.Concat(applicationCommands, acl.DiscoveryChannels)
	for _, prefix := range u.Prefixes {
		pattern := globCharacter.ReplaceAllString(prefix, `\$0`) + "*"
		rules = append(rules, "~"+pattern, "&"+pattern)
	}
	return rules
}

func (u *newUser) purpose() string {
	switch {
	case u.Monitor:
		return "read INFO, the metrics and the status page"
	case len(u.Prefixes) == 0:
		return "use all keys and channels"
	}
	return `use the keys and channels that begin with "` + strings.Join(u.Prefixes, `" or "`) + `"`
}
