package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvctl/internal/kube"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/memguard"
	"diskv/cmd/internal/survivor"
	"diskv/internal/redis/acl"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/sockets"
)

// chartJobs has the commands that run in the jobs of the Helm chart. They are hidden, because no person types them.
type chartJobs struct{ *kubernetesCommands }

func (j *chartJobs) root() *cobra.Command {
	return cli.Parent(&cobra.Command{Use: "job", Short: "Do the work of a job of the Helm chart", Hidden: true},
		j.formCommand(), j.checkCommand(), j.switchCommand(), j.rotateCommand(), j.surveyCommand(), j.offerCommand(), j.installCommand(), j.runCommand())
}

// inCluster returns the release, with the rights of the job's service account.
func (j *chartJobs) inCluster() (*kube.Release, error) {
	api, err := kube.InCluster(kube.AccountDir, j.env)
	return j.release(api), err
}

// addressesOfPods returns the addresses of the first n pods. --addr begins with the first one.
func (a *app) addressesOfPods(n int) (all []string) {
	first, _, _ := strings.Cut(a.addr, ",")
	set, suffix, _ := strings.Cut(first, "-0.")
	for i := range n {
		all = append(all, set+"-"+strconv.Itoa(i)+"."+suffix)
	}
	return all
}

func (j *chartJobs) formCommand() *cobra.Command {
	var members int
	var allowed bool
	cmd := &cobra.Command{
		Use: "form", Short: "Form the group, unless it has ever existed", Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := j.inCluster()
			if err != nil {
				return err
			}
			j.addr = strings.Join(j.addressesOfPods(members), ",")
			return (&kube.Forming{Release: r, Group: &foundingGroup{app: j.app}, Allowed: allowed, Address: j.addrs()[0]}).Run(cmd.Context())
		},
	}
	cmd.Flags().IntVar(&members, "members", 3, "`number` of members")
	cmd.Flags().BoolVar(&allowed, "form", true, "false only writes the record")
	return cmd
}

func (j *chartJobs) switchCommand() *cobra.Command {
	return &cobra.Command{
		Use: "switch-tls", Short: "Restart the members together whose use of TLS differs from that of this job", Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := j.inCluster()
			if err != nil {
				return err
			}
			return r.SwitchTLS(cmd.Context(), j.tlsFiles.Cert != "")
		},
	}
}

func (j *chartJobs) rotateCommand() *cobra.Command {
	var grace time.Duration
	cmd := &cobra.Command{
		Use: "rotate", Short: "Give the default user the passwords of the Secret", Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			rules, err := j.passwordRules()
			if err != nil {
				return err
			}
			if err := j.editDefaultUser(cmd.Context(), rules); err != nil {
				return err
			}
			j.Printf("the group accepts the password of the Secret; the old one works for %v more\n", grace)
			select {
			case <-time.After(grace):
			case <-cmd.Context().Done():
				return errors.New("interrupted, so the old password still works: repeat the command")
			}
			rules, err = j.passwordRules() // a later rotation may have begun
			if err != nil {
				return err
			}
			if err := j.editDefaultUser(cmd.Context(), "resetpass "+rules); err != nil {
				return fmt.Errorf("the old password may still work: %w", err)
			}
			accepted := "only the password of the Secret"
			if strings.Contains(rules, " ") {
				accepted = "TWO passwords, password and next-password of the Secret: to revoke the second, remove that key and rotate again"
			}
			j.Printf("the group accepts %s; CLIENT KILL USER default ends the open connections\n", accepted)
			return nil
		},
	}
	cmd.Flags().DurationVar(&grace, "grace", 0, "`time` for which the old password still works")
	return cmd
}

// passwordRules returns the rules of ACL SETUSER that add the passwords of the Secret.
func (j *chartJobs) passwordRules() (string, error) {
	password, err := cli.PasswordIn(j.passwordFile)
	if err != nil {
		return "", err
	}
	next, err := cli.PasswordIn(filepath.Join(filepath.Dir(j.passwordFile), "next-password"))
	if errors.Is(err, fs.ErrNotExist) {
		return "#" + acl.Hash(password), nil
	}
	if err == nil && next == password {
		return "#" + acl.Hash(password), nil
	}
	return "#" + acl.Hash(password) + " #" + acl.Hash(next), err
}

// editDefaultUser applies rules at the first member that takes them. It needs no password, because the Secret may have lost the present one.
func (j *chartJobs) editDefaultUser(ctx context.Context, rules string) error {
	secret, err := j.secretOfPods()
	if err != nil {
		return err
	}
	var failures []error
	for _, address := range j.addrs() {
		err := j.sendAsMember(ctx, address, secret, "ACL SETUSER default "+rules)
		if err == nil {
			return nil
		}
		failures = append(failures, fmt.Errorf("%s: %w", address, err))
	}
	return errors.Join(failures...)
}

func (j *chartJobs) runCommand() *cobra.Command {
	var sumFile string
	cmd := &cobra.Command{
		Use: "run -- WORD...", Short: "Run a tool, and leave the checksum of its output", Args: cli.Arguments(1, math.MaxInt),
		RunE: func(cmd *cobra.Command, args []string) error {
			return kube.RunSummed(cmd.Context(), args, j.Out, sumFile)
		},
	}
	cmd.Flags().StringVar(&sumFile, "sum-file", kube.TerminationLog, "`file` for the checksum")
	return cmd
}

func (j *chartJobs) surveyCommand() *cobra.Command {
	var h kube.Handover
	cmd := &cobra.Command{
		Use: "survey", Short: "Describe the log on a volume, after the loss of a majority", Args: cli.Arguments(0, 0),
		RunE: func(*cobra.Command, []string) error {
			content, err := h.Survey()
			if err != nil {
				return err
			}
			// Indented, it has thousands of lines, and a busy container runtime drops those that it has not logged soon after the exit.
			return json.NewEncoder(j.Out).Encode(content)
		},
	}
	cmd.Flags().StringVar(&h.Dir, "dir", "", "data `directory`")
	return cmd
}

// handover adds the flags of a handover to a command, and returns the function that completes it.
func (j *chartJobs) handover(cmd *cobra.Command) func() (*kube.Handover, error) {
	h := new(kube.Handover)
	cmd.Flags().StringVar(&h.Dir, "dir", "", "data `directory`")
	cmd.Flags().StringVar(&h.Nonce, "nonce", "", "`text` that tells this recovery from others")
	return func() (*kube.Handover, error) {
		secret, err := j.secretOfPods()
		if err != nil {
			return nil, err
		}
		if secret.Literal == "" || h.Dir == "" {
			return nil, cli.Usage("this command needs --dir and the cluster secret")
		}
		h.Secret = secret.Literal
		if j.tlsFiles == (certs.Files{}) {
			return h, nil
		}
		config, err := j.tlsFiles.Load()
		if err != nil {
			return nil, err
		}
		h.TLS = certs.For(config, j.addressesOfPods(1)[0]) // all pods have the same certificate
		return h, nil
	}
}

func (j *chartJobs) offerCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "offer", Short: "Offer the data of a survivor to the other volumes", Args: cli.Arguments(0, 0)}
	members := cmd.Flags().Int("members", 3, "`number` of members")
	var accepted kube.Losses
	addLossFlags(cmd, &accepted)
	open := j.handover(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		h, err := open()
		if err != nil {
			return err
		}
		lost, err := h.Prepare(*members, accepted)
		if err != nil {
			return err
		}
		if accepted.DropDamagedValues {
			j.printLostKeys(lost)
		}
		listener, err := sockets.Listen("tcp", net.JoinHostPort("", strconv.Itoa(kube.HandoverPort)))
		if err != nil {
			return err
		}
		return h.Serve(cmd.Context(), listener)
	}
	return memguard.Protect(cmd)
}

func (j *chartJobs) printLostKeys(lost survivor.LostKeys) {
	j.Printf("damaged value files cost %s\n", lost.Summary())
	for _, key := range lost.Dropped {
		j.Printf("  dropped %s\n", key)
	}
	for _, key := range lost.Doubtful {
		j.Printf("  check   %s\n", key)
	}
}

func (j *chartJobs) installCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "install", Short: "Install the data of a survivor", Args: cli.Arguments(0, 0)}
	index := cmd.Flags().Int("index", 0, "`ordinal` of the pod")
	from := cmd.Flags().String("from", "", "`address` of the job that offers the data (default: this is the survivor's volume)")
	open := j.handover(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		h, err := open()
		if err != nil {
			return err
		}
		if *from != "" {
			if err := h.Fetch(cmd.Context(), *from); err != nil {
				return err
			}
		}
		return h.Install(*index)
	}
	return memguard.Protect(cmd)
}
