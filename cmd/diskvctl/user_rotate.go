package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvctl/internal/rotation"
	"diskv/cmd/internal/cli"
	"diskv/internal/redis/acl"
	"diskv/internal/sys/input"
)

// rotated is the JSON output of user rotate.
type rotated struct {
	Name      string `json:"user"`
	File      string `json:"password_file"`
	Generated bool   `json:"generated"` // the command has written the file
	Finished  bool   `json:"finished"`  // no other password works
}

func (a *app) rotatePassword() *cobra.Command {
	var finish bool
	var grace time.Duration
	cmd := &cobra.Command{
		Use: "rotate NAME FILE", Short: "Change the password of a user, without errors at clients", Args: cli.Arguments(2, 2),
		Long: `Give a user a new password, and keep the old one valid until the clients have changed over.
If FILE has the present password or does not exist, it gets a new random one. If it has any
other password, that is the new one. FILE never holds a password that does not work yet.

--grace revokes the old password after that time. Otherwise repeat the command with --finish
when all clients have the new one. Open connections stay logged in.`,
		Example: `  diskvctl user rotate app app-password --grace 10m
  diskvctl user rotate app app-password
  diskvctl user rotate app app-password --finish`,
		RunE: func(cmd *cobra.Command, args []string) error {
			r := rotated{Name: args[0], File: args[1]}
			timed := cmd.Flags().Changed("grace")
			switch {
			case grace < 0:
				return cli.Usage("--grace %v: must not be negative", grace)
			case timed && finish:
				return cli.Usage("--grace and --finish are mutually exclusive")
			}
			if err := checkSecretFile(r.File); err != nil {
				return err
			}
			if finish {
				return a.finishRotation(cmd, &r)
			}
			if err := a.beginRotation(cmd, &r); err != nil {
				return err
			}
			if !timed {
				return a.Result(r, func() { a.printRotation(&r) })
			}
			if !a.JSON {
				a.Printf("%s; the old one works for %v more\n", r.news(), grace)
			}
			select {
			case <-time.After(grace):
				return a.finishRotation(cmd, &r)
			case <-cmd.Context().Done():
				return fmt.Errorf("interrupted, so the old password still works: revoke it with %s", r.finishCommand())
			}
		},
	}
	cmd.Flags().DurationVar(&grace, "grace", 0, "wait for this `time`, and then revoke the old password; 0s after a leak")
	cmd.Flags().BoolVar(&finish, "finish", false, "revoke all passwords of the user except that in FILE")
	return cmd
}

// rotate connects to the group, and takes one step of a rotation.
func (a *app) rotate(cmd *cobra.Command, r *rotated, step func(*rotation.Rotation) error) error {
	return a.withGroup(func(ctx context.Context, best member, _ []member) error {
		if best.info["service"] == "shardmaster" {
			return fmt.Errorf("%s is a shardmaster, which stores no users: give --addr a member of any group", best.address)
		}
		return step(&rotation.Rotation{File: r.File, User: remoteUser{ctx, a, best.address, r.Name}})
	})(cmd, nil)
}

func (a *app) beginRotation(cmd *cobra.Command, r *rotated) error {
	return a.rotate(cmd, r, func(step *rotation.Rotation) (err error) {
		r.Generated, err = step.Begin()
		return err
	})
}

func (a *app) finishRotation(cmd *cobra.Command, r *rotated) error {
	if err := a.rotate(cmd, r, (*rotation.Rotation).Finish); err != nil {
		return err
	}
	r.Finished = true
	return a.Line(r, "user %s accepts only the password in %s; CLIENT KILL USER ends its open connections", r.Name, r.File)
}

func (a *app) printRotation(r *rotated) {
	a.Printf("%s; the old one still works\n", r.news())
	receivers := "its clients"
	if r.Name == acl.Default {
		receivers += " and to the --password-file of each member"
	}
	a.Printf("next: give the new one to %s, and then run %s\n", receivers, r.finishCommand())
}

func (r *rotated) news() string {
	if r.Generated {
		return "user " + r.Name + " has a new random password, which is in " + r.File
	}
	return "user " + r.Name + " now accepts the password that was in " + r.File + " already"
}

func (r *rotated) finishCommand() string {
	return "diskvctl user rotate " + input.ShellWord(r.Name) + " " + input.ShellWord(r.File) + " --finish"
}

// remoteUser implements [rotation.User] at one member.
type remoteUser struct {
	ctx           context.Context // of the one command that uses it
	app           *app
	address, name string
}

func (u remoteUser) Hashes() ([]string, error) {
	reply, err := u.app.client.Ask(u.ctx, u.address, "ACL", "GETUSER", u.name)
	hashes := passwordHashes(reply)
	switch {
	case err != nil:
		return nil, err
	case len(reply.Elems) == 0:
		return nil, fmt.Errorf("the group has no user %q: check ACL USERS, or create it with diskvctl user add", u.name)
	case len(hashes) == 0:
		return nil, fmt.Errorf("user %q has no password to rotate: give it one with ACL SETUSER, once its clients send it", u.name)
	}
	return hashes, nil
}

func (u remoteUser) Edit(rules ...string) error {
	_, err := u.app.client.Ask(u.ctx, u.address, slices.Concat([]string{"ACL", "SETUSER", u.name}, rules)...)
	return err
}
