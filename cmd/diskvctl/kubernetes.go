package main

import (
	"context"
	"fmt"
	"math"
	"os/signal"
	"regexp"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvctl/internal/kube"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/survivor"
	"diskv/paxos"
)

// kubernetesCommands has the common flags of the commands for a group of the Helm chart.
type kubernetesCommands struct {
	*app
	name, namespace, context string
	keySecret, memory        string
	wait                     time.Duration
}

func (a *app) kubernetes() *cobra.Command {
	k := &kubernetesCommands{app: a}
	cmd := cli.Parent(&cobra.Command{
		Use: "kubernetes", Short: "Operate a group of the Helm chart, through kubectl",
		Long: `Operate a group of the Helm chart. Run these commands on your workstation: they reach the
cluster through kubectl, with your rights. docs/kubernetes.md has the procedures.`,
	}, k.withMemoryFlag(k.runCommand()), k.withMemoryFlag(k.rotateCommand()), k.withMemoryFlag(k.replaceCommand()),
		k.withMemoryFlag(k.restoreCommand()), k.recoverCommand(), k.withMemoryFlag(k.startCommand()), (&chartJobs{k}).root())
	f := cmd.PersistentFlags()
	f.StringVar(&k.name, "name", "diskv", "`name` of the StatefulSet")
	f.StringVarP(&k.namespace, "namespace", "n", "", "its `namespace` (default: that of the context)")
	f.StringVar(&k.context, "context", "", "`context` of kubectl (default: the current one)")
	f.DurationVar(&k.wait, "wait", 5*time.Minute, "how long to wait for a pod to start or stop; 0 has no limit")
	return cmd
}

// objectName matches the names that Kubernetes allows, and an empty one.
var objectName = regexp.MustCompile(`^([a-z0-9]([a-z0-9.-]*[a-z0-9])?)?$`)

// memoryQuantity matches a size of memory, and an empty string.
var memoryQuantity = regexp.MustCompile(`^([1-9][0-9]*[MGT]i?)?$`)

// withTools returns the action of a command that needs the cluster.
func (k *kubernetesCommands) withTools(f func(context.Context, *kube.Tools, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		for _, name := range []string{k.name, k.namespace, k.keySecret} {
			if !objectName.MatchString(name) {
				return cli.Usage("%q is no name in Kubernetes: use lower-case letters, digits and hyphens", name)
			}
		}
		switch {
		case k.name == "":
			return cli.Usage("--name: give the name of the StatefulSet")
		case k.wait < 0:
			return cli.Usage("--wait %v: must not be negative", k.wait)
		case !memoryQuantity.MatchString(k.memory):
			return cli.Usage("--memory %q: give a whole number with a unit of Kubernetes, such as 512Mi or 8Gi", k.memory)
		case k.JSON:
			return cli.Usage("--json: this command prints only text; for a tool in a job, give the flag after --")
		}
		ctx, release := untilHangUp(cmd.Context())
		defer release()
		api, stop, err := kube.ThroughKubectl(ctx, k.context, k.namespace, k.Err)
		if err != nil {
			return err
		}
		defer stop()
		return f(ctx, &kube.Tools{Release: k.release(api), KeySecret: k.keySecret, Memory: k.memory, Wait: k.wait}, args)
	}
}

// untilHangUp lets a command end in order when its terminal or the reader of its output has gone. If the signals killed it,
// kubectl proxy would live on with the operator's rights. A command under nohup goes on.
func untilHangUp(ctx context.Context) (context.Context, context.CancelFunc) {
	signal.Ignore(syscall.SIGPIPE)
	if signal.Ignored(syscall.SIGHUP) {
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}

func (k *kubernetesCommands) release(api *kube.API) *kube.Release {
	return &kube.Release{API: api, Name: k.name, Printf: k.Printf}
}

// progressToStderr keeps the output of a tool apart from the reports about its job.
func (k *kubernetesCommands) progressToStderr(t *kube.Tools) {
	t.Printf = func(format string, args ...any) { _, _ = fmt.Fprintf(cli.TextOnly(k.Err), format, args...) }
}

func (k *kubernetesCommands) withKeyFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&k.keySecret, "key-secret", "", "`name` of a Secret whose backup.key the job gets as --private-key")
	return cmd
}

func (k *kubernetesCommands) withMemoryFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&k.memory, "memory", "", "memory limit of each job, a `size` such as 8Gi (default: the chart's tools.resources)")
	return cmd
}

func (k *kubernetesCommands) runCommand() *cobra.Command {
	return k.withKeyFlag(&cobra.Command{
		Use: "run -- WORD...", Short: "Run diskvctl or diskvlog in a job of its own", Args: cli.Arguments(1, math.MaxInt),
		Long: `Run diskvctl or diskvlog in a job with its own memory, and pass on its output and exit status.
The job can log in to the group, and reaches its archive.`,
		Example: "  diskvctl kubernetes run --key-secret backup-key -- diskvctl backup verify /backups",
		PreRunE: func(_ *cobra.Command, args []string) error {
			if args[0] != "diskvctl" && args[0] != "diskvlog" {
				return cli.Usage("%q: the command must begin with diskvctl or diskvlog", args[0])
			}
			return nil
		},
		RunE: k.withTools(func(ctx context.Context, t *kube.Tools, args []string) error {
			k.progressToStderr(t)
			return t.Run(ctx, args, cli.TextOnly(k.Out))
		}),
	})
}

func (k *kubernetesCommands) rotateCommand() *cobra.Command {
	var grace time.Duration
	cmd := &cobra.Command{
		Use: "rotate", Short: "Give the group the password of its Secret", Args: cli.Arguments(0, 0),
		Long: `Let the default user accept the key password of the Secret, and next-password if it has that.
After --grace, revoke all other passwords of that user. Open connections stay logged in.`,
		PreRunE: func(*cobra.Command, []string) error {
			if grace < 0 {
				return cli.Usage("--grace %v: must not be negative", grace)
			}
			return nil
		},
		RunE: k.withTools(func(ctx context.Context, t *kube.Tools, _ []string) error {
			return t.RunSmall(ctx, []string{"diskvctl", "kubernetes", "job", "rotate", "--grace=" + grace.String()}, cli.TextOnly(k.Out))
		}),
	}
	cmd.Flags().DurationVar(&grace, "grace", 10*time.Minute, "`time` for which the old password still works; 0s after a leak")
	return cmd
}

func (k *kubernetesCommands) replaceCommand() *cobra.Command {
	var r kube.Replacement
	cmd := &cobra.Command{
		Use: "replace POD...", Short: "Give a pod a new, empty volume", Args: cli.Arguments(1, paxos.MaxReplicas),
		Long: `Delete the claim and the pod of a member whose volume is gone for good, even on a dead node.
The new pod copies the data from the other members.`,
		RunE: k.withTools(func(ctx context.Context, t *kube.Tools, args []string) error {
			return t.Replace(ctx, args, r)
		}),
	}
	cmd.Flags().BoolVar(&r.Force, "force", false, "also if the pod is ready, or the other members are no majority, but not both")
	cmd.Flags().BoolVar(&r.AcceptUnread, "accept-unread", false, "with --force, also if no job can read the volume, which may have the newest writes")
	return cmd
}

func (k *kubernetesCommands) restoreCommand() *cobra.Command {
	var r kube.Restore
	cmd := &cobra.Command{
		Use: "restore --from LOCATION [-- FLAG...]", Short: "Return the whole group to a moment of a backup", Args: cli.Arguments(0, math.MaxInt),
		Long: `Check the key, the moment and each volume while the group serves. With --yes, then stop the
members, restore each volume in a job, and start them again. That drops all later writes.
The flags after -- go to diskvctl restore.`,
		PreRunE: func(cmd *cobra.Command, args []string) error {
			if r.From == "" || len(args) > 0 && cmd.ArgsLenAtDash() != 0 {
				return cli.Usage("restore: give the location as --from, and further flags after --")
			}
			_, _, err := cli.Moment("at", r.At)
			return err
		},
		RunE: k.withTools(func(ctx context.Context, t *kube.Tools, args []string) error {
			r.Flags = args
			if r.Label == "" {
				r.Label = time.Now().UTC().Format(time.RFC3339)
			}
			return t.Restore(ctx, r)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&r.From, "from", "", "`location` of the backup, as the pods see it")
	cli.Verbatim(f, "from")
	f.StringVar(&r.At, "at", "end", "`moment` to restore: a time such as 2026-01-02T15:04:05Z, a slot, or the number of a mark")
	f.StringVar(&r.Label, "label", "", "any `text` that tells this restore from others of the same moment (default: the time)")
	f.BoolVar(&r.Apply, "yes", false, "carry the restore out")
	return k.withKeyFlag(cmd)
}

func (k *kubernetesCommands) recoverCommand() *cobra.Command {
	var r kube.Recovery
	cmd := &cobra.Command{
		Use: "recover", Short: "Start a new group from a surviving member (last resort)", Args: cli.Arguments(0, 0),
		Long: `After a majority has lost its volumes, read all logs, and name the best survivor. With --yes, then
stop the members, copy its data to all volumes, and start them as a new group. Writes that were
acknowledged without the survivor are lost. After a failure, repeat the command.`,
		RunE: k.withTools(func(ctx context.Context, t *kube.Tools, _ []string) error { return t.Recover(ctx, r) }),
	}
	cmd.Flags().StringVar(&r.Survivor, "survivor", "", "`pod` whose data to take (default: the best one)")
	addLossFlags(cmd, &r.Losses)
	cmd.Flags().BoolVar(&r.Force, "force", false, "go on although a majority of the volumes seems intact")
	cmd.Flags().BoolVar(&r.Apply, "yes", false, "carry the recovery out")
	return k.withMemoryFlag(cmd)
}

func addLossFlags(cmd *cobra.Command, l *kube.Losses) {
	cmd.Flags().BoolVar(&l.AcceptSuspect, "accept-suspect", false, "go on if the survivor's log may lack writes that it acknowledged")
	cmd.Flags().BoolVar(&l.DropDamagedValues, "drop-damaged-values", false, survivor.DropValuesUsage)
}

func (k *kubernetesCommands) startCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: "start", Short: "Start the members after a restore that was given up", Args: cli.Arguments(0, 0),
		Long: `End the jobs of a restore, read the volumes, and say whether they have the old or the restored
data. Then start the members, unless the volumes have different states.`,
		RunE: k.withTools(func(ctx context.Context, t *kube.Tools, _ []string) error { return t.Resume(ctx, force) }),
	}
	cmd.Flags().BoolVar(&force, "force", false, "do not read the volumes, such as when one is lost")
	return cmd
}
