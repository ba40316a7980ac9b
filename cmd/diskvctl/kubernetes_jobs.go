package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvctl/internal/kube"
	"diskv/cmd/internal/memguard"
	"diskv/internal/acl"
	"diskv/internal/certs"
	"diskv/internal/cli"
	"diskv/internal/sockets"
	"diskv/paxos"
)

// chartJobs has the commands that run in the jobs of the Helm chart. They are hidden, because no person types them.
type chartJobs struct{ *kubernetesCommands }

func (j *chartJobs) root() *cobra.Command {
	return cli.Parent(&cobra.Command{Use: "job", Short: "Do the work of a job of the Helm chart", Hidden: true},
		j.formCommand(), j.checkCommand(), j.switchCommand(), j.rotateCommand(), j.survivorCommand(), j.offerCommand(), j.installCommand())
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
			return (&kube.Forming{Release: r, Group: &foundingGroup{app: j.app}, Allowed: allowed}).Run(cmd.Context())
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
			j.Printf("the group accepts only the password of the Secret; CLIENT KILL USER default ends the open connections\n")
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

func (j *chartJobs) survivorCommand() *cobra.Command {
	var members int
	cmd := &cobra.Command{
		Use: "survivor", Short: "Find the member with the most data, after the loss of a majority", Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			const dnsCaches = time.Minute // may still have the addresses of pods that were replaced
			j.addr = strings.Join(j.addressesOfPods(members), ",")
			j.timeout = dnsCaches
			j.retryConnect = true
			return j.withClient(cmd.Context(), func(ctx context.Context) error {
				s, err := bestSurvivor(j.probeUntilAllAnswer(ctx))
				if err != nil {
					return err
				}
				return cli.PrintJSON(j.Out, s)
			})
		},
	}
	cmd.Flags().IntVar(&members, "members", 3, "`number` of members")
	return cmd
}

func isUnreachable(m member) bool { return m.role() == "unreachable" }

// probeUntilAllAnswer returns the last complete probe of --addr before ctx ends, or the first one in which each member answers.
func (a *app) probeUntilAllAnswer(ctx context.Context) []member {
	for {
		all := a.probe(context.WithoutCancel(ctx), a.addrs())
		if !slices.ContainsFunc(all, isUnreachable) || slices.ContainsFunc(all, func(m member) bool { return m.ready() }) {
			return all
		}
		select {
		case <-ctx.Done():
			return all
		case <-time.After(pollInterval):
		}
	}
}

// bestSurvivor returns the member whose data begins the new group. It refuses as long as there is a way without a loss.
func bestSurvivor(all []member) (best kube.Survivor, _ error) {
	if readyCount(all) > 0 {
		return best, errors.New("the group serves, and needs no recovery")
	}
	if i := slices.IndexFunc(all, isUnreachable); i >= 0 {
		// In a group that has changed its members, an empty pod listens only after a leader has given it a place.
		return best, fmt.Errorf("%s does not answer, and may have the newest writes (%s): if its volume is gone for good, run diskvctl kubernetes replace --force first;"+
			" if you have done that, give --survivor with a pod that has kept its volume", all[i].address, all[i].failure())
	}
	var intact []survivorLog
	for i, m := range all {
		if m.err != nil || m.role() == "recovering" || m.role() == "forming" {
			continue
		}
		intact = append(intact, survivorLog{index: i, commit: m.number("slot_commit"), last: m.number("slot_last"), promised: m.info["ballot"]})
	}
	switch {
	case len(intact) == 0:
		return best, errors.New("no member has its data: use diskvctl kubernetes restore")
	case len(intact) >= paxos.Quorum(len(all)):
		return best, errors.New("a majority has its data, so the group needs no recovery: see diskvctl status")
	}
	return coveringSurvivor(intact)
}

// survivorLog is what INFO says about the log of a member that has kept its volume.
type survivorLog struct {
	index        int
	commit, last uint64
	promised     string // a ballot
}

// covers reports whether l knows all slots of other as chosen, or INFO shows no difference between the two.
func (l survivorLog) covers(other survivorLog) bool {
	return l.commit >= other.last || l.commit == other.commit && l.last == other.last && l.promised == other.promised
}

// coveringSurvivor returns a survivor that covers all others. The longest log is not enough: it may end with the stale
// entries of a deposed leader, where a shorter one has acknowledged writes. INFO lacks the ballots that would tell.
func coveringSurvivor(all []survivorLog) (kube.Survivor, error) {
	var logs []string
	for _, l := range all {
		if !slices.ContainsFunc(all, func(other survivorLog) bool { return !l.covers(other) }) {
			return kube.Survivor{Index: l.index, Slot: int64(l.last)}, nil
		}
		logs = append(logs, fmt.Sprintf("pod %d has slot_commit %d, slot_last %d, ballot %s", l.index, l.commit, l.last, l.promised))
	}
	return kube.Survivor{}, fmt.Errorf("the logs of the survivors differ (%s): choose one with --survivor, as in docs/kubernetes.md#a-majority-is-lost", strings.Join(logs, "; "))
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
	open := j.handover(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		h, err := open()
		if err != nil {
			return err
		}
		if err := h.Prepare(*members, j.Out); err != nil {
			return err
		}
		listener, err := sockets.Listen("tcp", net.JoinHostPort("", strconv.Itoa(kube.HandoverPort)))
		if err != nil {
			return err
		}
		return h.Serve(cmd.Context(), listener)
	}
	return memguard.Protect(cmd)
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
