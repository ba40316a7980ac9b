package main

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvctl/internal/kube"
	"diskv/internal/health"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/sys/certs"
)

// repairHint ends the refusals that a broken group gives to its own repair. Only the hook changes the members.
const repairHint = "; if this change repairs a broken group, keep the value members and add --no-hooks"

// rollbackHint ends each refusal. The job cannot tell a rollback from an upgrade, and Helm leaves a refused rollback pending.
const rollbackHint = "after a refused rollback, also that of --atomic, Helm says that another operation is in progress: end it with" +
	" kubectl delete secret -n %s -l owner=helm,name=%s,status=pending-rollback"

// checkCommand returns the command of the hook that precedes an upgrade or a rollback. The job has the
// settings and files that the members will have. Its failure stops Helm before any pod stops.
func (j *chartJobs) checkCommand() *cobra.Command {
	var c kube.Change
	var helmRelease string
	cmd := &cobra.Command{
		Use: "check -- WORD...", Short: "Refuse a change that cannot work, and change the members", Args: cobra.MinimumNArgs(1),
		// Argo CD also runs the hook before the first installation, when the Secret may not exist yet.
		PersistentPreRunE: func(*cobra.Command, []string) error { return nil },
		RunE: func(cmd *cobra.Command, diskvd []string) error {
			r, err := j.inCluster()
			if err != nil {
				return err
			}
			now, err := r.Installed(cmd.Context())
			if err != nil || now == nil {
				return err
			}
			if err := j.checkChange(cmd, &c, r, now, diskvd); err != nil {
				return fmt.Errorf("refused, and no pod has stopped: %v\n"+rollbackHint, err, r.API.Namespace, helmRelease) //nolint:errorlint // it is no error in the usage of this command
			}
			j.Printf("the change can work\n")
			return nil
		},
	}
	f := cmd.Flags()
	f.IntVar(&c.Members, "members", 3, "the value `members`")
	f.BoolVar(&c.MaySwitchTLS, "switch-tls", false, "the value switchTLS permits a stop")
	f.StringVar(&c.StorageSize, "storage-size", "", "the value storage.size")
	f.StringVar(&c.StorageClass, "storage-class", "", "the value storage.className")
	f.StringVar(&c.SpreadBy, "spread-by", "", "the value spreadBy")
	f.StringVar(&c.MemoryLimit, "memory-limit", "", "the value resources.limits.memory")
	f.StringVar(&c.Requests.Memory, "memory-request", "", "the value resources.requests.memory")
	f.StringVar(&c.Requests.CPU, "cpu-request", "", "the value resources.requests.cpu")
	f.StringVar(&c.PodRules, "pod-rules", "", "a hash of the rules of placement that refer to other pods")
	f.StringVar(&helmRelease, "release", "diskv", "`name` of the Helm release")
	f.DurationVar(&c.PlacementWait, "placement-wait", 0, "the value checks.placementSeconds")
	return cmd
}

// checkChange runs all checks. The change of the members comes last, because it alone has an effect.
func (j *chartJobs) checkChange(cmd *cobra.Command, c *kube.Change, r *kube.Release, now *kube.Installed, diskvd []string) error {
	ctx := cmd.Context()
	if err := j.environment(cmd); err != nil {
		return fmt.Errorf("%w: the Secret must exist, with the keys password and secret", err)
	}
	wanted := j.addressesOfPods(c.Members)
	c.Suffix = strings.TrimPrefix(wanted[0], j.name+"-0")
	c.TLS = j.tlsFiles.Cert != ""
	c.Shardmaster = slices.Contains(diskvd, "shardmaster")
	if err := c.Check(now); err != nil {
		return err
	}
	if c.TLS {
		if err := checkCertificate(j.tlsFiles, wanted); err != nil {
			return fmt.Errorf("tlsSecret: %w%s", err, repairHint)
		}
	}
	if out, err := exec.CommandContext(ctx, diskvd[0], append(diskvd[1:], "--check")...).CombinedOutput(); err != nil {
		return fmt.Errorf("diskvd would not start with these values (%w):\n%s", err, strings.TrimSpace(string(out)))
	}
	if c.SwitchesTLS(now) { // this job cannot talk to the members
		return c.CheckPlacement(ctx, r, now)
	}
	now.AwaitNames(ctx, j.addressesOfPods(now.Members), net.DefaultResolver.LookupHost)
	if err := checkReleases(ctx, j.addressesOfPods(now.Members), j.infoAsMember); err != nil {
		return err
	}
	if err := j.checkAdmission(ctx); err != nil {
		return err
	}
	if c.LowersMemory(now) {
		if err := c.CheckData(j.dataInMemory(ctx)); err != nil {
			return err
		}
	}
	if j.isUnformed(ctx, j.addressesOfPods(now.Members), now.Unscheduled) { // it has no members to change
		return c.CheckPlacement(ctx, r, now)
	}
	resizes, err := j.needsResize(ctx, wanted, now.Members)
	if err != nil {
		return err
	}
	if err := c.CheckPlacement(ctx, r, now); err != nil || !resizes {
		return err
	}
	// New members get their pods only after this job, so it does not wait for them.
	if err := (&chosenGroup{app: j.app}).set(cmd, wanted); err != nil {
		return fmt.Errorf("%w%s", err, repairHint)
	}
	return nil
}

// checkCertificate returns an error unless members with these files would trust each other at all addresses.
func checkCertificate(files certs.Files, addresses []string) error {
	config, err := files.Load()
	if err != nil {
		return fmt.Errorf("%w: the Secret must exist, with the keys tls.crt, tls.key and ca.crt", err)
	}
	chain, err := x509.ParseCertificates(slices.Concat(config.Certificates[0].Certificate...))
	if err != nil {
		return err
	}
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	for _, address := range addresses {
		host, _, _ := net.SplitHostPort(address)
		if _, err := chain[0].Verify(x509.VerifyOptions{DNSName: host, Roots: config.RootCAs, Intermediates: intermediates}); err != nil {
			_, domain, _ := strings.Cut(host, ".")
			return fmt.Errorf("%w: the members need a valid certificate for *.%s from the CA in ca.crt", err, domain)
		}
	}
	return nil
}

// checkReleases returns an error if a member of this release could not serve beside the running ones, so that
// the rollout would stop at its first pod. Members that do not answer prove nothing.
func checkReleases(ctx context.Context, addresses []string, infoOf func(context.Context, string) map[string]string) error {
	all := parallel(len(addresses), func(i int) map[string]string { return infoOf(ctx, addresses[i]) })
	for i, info := range all {
		if problem, _ := health.ReadInfo(info).BelowFloor(); problem != "" {
			return fmt.Errorf("%s %s: first let all members run %v, and run diskvctl upgrade finish; or upgrade with one stop,"+
				" as in docs/kubernetes.md#from-a-release-before-07", addresses[i], problem, release.Floor)
		}
	}
	return nil
}

// infoAsMember returns the fields of a member's INFO, or nil. It uses no client, because that cannot talk to release 0.1.
func (a *app) infoAsMember(ctx context.Context, address string) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	secret, err := a.secretOfPods()
	if err != nil {
		return nil
	}
	conn, err := a.dialAsMember(ctx, address, secret)
	if err != nil {
		return nil
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	if _, err := conn.Write(resp.AppendCommand(nil, []byte("INFO"))); err != nil {
		return nil
	}
	v, err := resp.NewReplyReader(conn, resp.ReplyOptions{}).ReadReply()
	if err != nil {
		return nil
	}
	return resp.InfoFields(v.Str)
}

// checkAdmission returns an error if the running members would not talk to one with the new cluster secret and CA.
// Members that are down prove nothing, and the change may be their repair.
func (a *app) checkAdmission(ctx context.Context) (refusal error) {
	secret, err := a.secretOfPods()
	if err != nil {
		return err
	}
	for _, address := range a.addrs() {
		attempt, cancel := context.WithTimeout(ctx, probeTimeout)
		conn, err := a.dialAsMember(attempt, address, secret)
		silent := attempt.Err() != nil || errors.As(err, new(net.Error))
		cancel()
		if err == nil {
			return conn.Close()
		}
		if !silent {
			refusal = fmt.Errorf("a restarted member could not talk to %s (%w): change the cluster secret or the CA in the steps of docs/security.md#rotation%s", address, err, repairHint)
		}
	}
	return refusal
}

// dataInMemory returns the bytes of data that a member must hold in memory. It returns 0 if no member answers.
func (a *app) dataInMemory(ctx context.Context) (bytes int64) {
	_ = a.withClient(ctx, func(ctx context.Context) error {
		for _, m := range a.probe(ctx, a.addrs()) {
			if !m.ready() {
				continue
			}
			resident := int64(m.number("used_memory_dataset"))
			if m.number("values_on_disk") != 0 {
				resident -= int64(m.number("values_sparable_bytes"))
			}
			bytes = max(bytes, resident)
		}
		return nil
	})
	return bytes
}

// isUnformed reports whether a first installation is stuck: some members run and know no group, and the others have no node.
func (a *app) isUnformed(ctx context.Context, addresses []string, unscheduled func(ordinal int) bool) (unformed bool) {
	_ = a.withClient(ctx, func(ctx context.Context) error {
		for i, m := range a.probe(ctx, addresses) {
			if m.role() == "unreachable" && unscheduled(i) {
				continue
			}
			unformed = m.role() == "forming"
			if !unformed {
				break
			}
		}
		return nil
	})
	return unformed
}

// needsResize reports whether the group must get other members. It asks the group, because an upgrade that
// has failed may have changed the members, but not the StatefulSet.
func (a *app) needsResize(ctx context.Context, wanted []string, installed int) (bool, error) {
	g := &chosenGroup{app: a}
	differs, voters := len(wanted) != installed, installed
	if g.open(ctx, func(context.Context) error { return nil }) == nil {
		differs = differs || len(g.list.Members) != len(wanted)
		voters = len(slices.DeleteFunc(g.list.Members, func(m listedMember) bool { return m.State == placeJoining }))
	}
	if len(wanted) == 1 && voters > 1 {
		return false, fmt.Errorf("a group of %d cannot shrink to one member, whose volume would be the only copy: keep members=%[1]d, or restore a backup into another release", voters)
	}
	return differs, nil
}
