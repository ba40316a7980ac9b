package main

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/cmd/diskvctl/internal/kube"
	"diskv/cmd/internal/cli"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

const (
	firstPod      = "diskv-0.diskv-members.shop.svc.cluster.local:7379"
	podsSecret    = "the-secret-of-the-pods"
	firstPassword = "the-first-password"
)

// asPods gives members the settings of the chart.
func asPods(o *server.Options) { o.ClusterSecret, o.Password = podsSecret, firstPassword }

// chartJob has the environment of a job of the chart.
type chartJob struct {
	t         *testing.T
	dir       string
	variables map[string]string
}

func newChartJob(t *testing.T, g *inproc.Group) *chartJob {
	t.Helper()
	j := &chartJob{t: t, dir: t.TempDir()}
	j.variables = map[string]string{
		"DISKV_ADDR": strings.Join(g.Addrs, ","), "DISKV_TIMEOUT": patience.String(),
		"DISKV_PASSWORD_FILE": j.write("password", firstPassword), "DISKV_CLUSTER_SECRET_FILE": j.write("secret", podsSecret),
	}
	return j
}

// write changes a key of the Secret.
func (j *chartJob) write(key, value string) (path string) {
	path = filepath.Join(j.dir, key)
	require.NoError(j.t, os.WriteFile(path, []byte(value), 0o600))
	return path
}

func (j *chartJob) env(name string) (string, bool) {
	value, ok := j.variables[name]
	return value, ok
}

func (j *chartJob) app() *app {
	a := &app{env: j.env, Out: io.Discard, Err: io.Discard}
	root := a.root()
	require.NoError(j.t, a.environment(root))
	return a
}

func eventually(t *testing.T, check func(*assert.CollectT)) {
	t.Helper()
	require.EventuallyWithT(t, check, patience, 20*time.Millisecond)
}

func TestChartFormsEvenASingleNodeOnlyOnOrder(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		bubble.Test(t, func(t *testing.T) {
			location := t.TempDir()
			g := inproc.New(t, size, asPods, func(o *server.Options) { o.Bootstrap, o.AwaitInit, o.Archive = false, true, location })
			group := &foundingGroup{app: newChartJob(t, g).app()}
			startEmpty := func() {
				for i := range size {
					seen := group.Look(t.Context())
					require.False(t, seen.Exists)
					require.NotEmpty(t, seen.Obstacle)
					g.Run(i)
				}
				eventually(t, func(c *assert.CollectT) { assert.Zero(c, group.Look(t.Context())) })
			}
			history := func() string {
				found, err := group.History(t.Context())
				require.NoError(t, err)
				return found
			}
			startEmpty()
			require.Empty(t, history())
			description, err := group.Form(t.Context())
			require.NoError(t, err)
			require.Contains(t, description, cli.Count(size, "member")+", cluster ")
			eventually(t, func(c *assert.CollectT) { assert.True(c, group.Look(t.Context()).Exists) })
			require.Eventually(t, func() bool { return history() != "" }, patience, 20*time.Millisecond)

			t.Log("without its volumes, only the archive knows of the group")
			for i := range size {
				g.Stop(i)
				require.NoError(t, os.RemoveAll(g.Options[i].Dir))
			}
			group.retryConnect = false
			startEmpty()
			require.Contains(t, history(), "plain-1-")
		})
	}
}

func TestChartRotatesThePasswordToThatOfTheSecret(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, asPods)
		j := newChartJob(t, g)
		accepts := func(password string, want bool) {
			t.Helper()
			eventually(t, func(c *assert.CollectT) {
				opened, err := client.Options{Password: password, FailFast: true}.Open(t.Context(), g.Addrs...)
				if err == nil {
					opened.Close()
				}
				if want {
					assert.NoError(c, err)
				} else {
					assert.ErrorIs(c, err, client.ErrLogin)
				}
			})
		}
		rotate := func(args ...string) outcome {
			return ctlWith(t, j.env, "", append([]string{"kubernetes", "job", "rotate"}, args...)...)
		}
		j.write("password", "the-second-password")
		accepts("the-second-password", false)

		t.Log("the cluster secret replaces the login")
		a := j.app()
		a.retryConnect = true
		opened, err := a.openAsMember(t.Context())
		require.NoError(t, err)
		_, err = opened.Ask(t.Context(), g.Addrs[0], "ACL", "LIST")
		require.NoError(t, err)
		opened.Close()

		t.Log("both passwords work during the grace period")
		ctx, interrupt := context.WithCancel(t.Context())
		ended := make(chan int)
		go func() {
			ended <- run(ctx, []string{"kubernetes", "job", "rotate", "--grace=1h"}, j.env, nil, io.Discard, io.Discard)
		}()
		accepts("the-second-password", true)
		accepts(firstPassword, true)
		interrupt()
		require.NotZero(t, <-ended)

		j.write("next-password", "the-third-password")
		retried(t, "accepts TWO passwords", rotate)
		accepts(firstPassword, false)
		accepts("the-second-password", true)
		accepts("the-third-password", true)

		j.write("password", "the-third-password")
		retried(t, "accepts only the password of the Secret", rotate)
		accepts("the-second-password", false)
	})
}

func TestOnlyTheLoginOfTheChartFallsBackOnTheClusterSecret(t *testing.T) {
	j := newChartJob(t, new(inproc.Group))
	j.variables["DISKV_ADDR"] = firstPod
	require.True(t, j.app().usesSecretOfPods())
	require.Equal(t, []string{firstPod, strings.Replace(firstPod, "-0.", "-1.", 1)}, j.app().addressesOfPods(2))
	for _, edit := range []func(*app){
		func(a *app) { a.addr = "10.0.0.1:7379" },
		func(a *app) { a.passwordFile = "other" },
		func(a *app) { a.options.User = "shop" },
	} {
		a := j.app()
		edit(a)
		require.False(t, a.usesSecretOfPods())
	}
}

func TestChartRefusesWhatTheGroupCannotTake(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, asPods)
		j := newChartJob(t, g)
		eventually(t, func(c *assert.CollectT) {
			_, err := j.app().needsResize(t.Context(), g.Addrs[:1], 1)
			require.ErrorContains(c, err, "a group of 3 cannot shrink to one member")
			resizes, err := j.app().needsResize(t.Context(), g.Addrs, 3)
			require.NoError(c, err)
			assert.False(c, resizes)
			resizes, _ = j.app().needsResize(t.Context(), append(g.Addrs[:3:3], "a:1", "b:1"), 5)
			assert.True(c, resizes, "the group counts, whatever the StatefulSet says")
		})

		do := func(args ...string) outcome { return ctlWith(t, j.env, "", args...) }
		retried(t, "^OK", do, "set", "large", strings.Repeat("x", 10_000))
		eventually(t, func(c *assert.CollectT) { assert.Greater(c, j.app().dataInMemory(t.Context()), int64(10_000)) })

		require.NoError(t, j.app().checkAdmission(t.Context()))
		j.write("secret", "another-secret-of-the-pods")
		eventually(t, func(c *assert.CollectT) {
			require.ErrorContains(c, j.app().checkAdmission(t.Context()), "a restarted member could not talk to")
			assert.ErrorContains(c, j.app().checkAdmission(t.Context()), "--no-hooks")
		})
		for i := range 3 {
			g.Stop(i)
		}
		require.NoError(t, j.app().checkAdmission(t.Context()), "the change may be the repair")
	})
}

func TestChartRefusesAGroupBelowTheFloor(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ version, level, refusal string }{
		{"0.6.0", "0.6", "runs release 0.6.0"},
		{"0.7.0", "0.6", "has feature level 0.6"},
		{"0.7.0", "0.7", ""},
	} {
		bubble.Test(t, func(t *testing.T) {
			g := inproc.Start(t, 1, asPods)
			a := newChartJob(t, g).app()
			older := func(ctx context.Context, address string) map[string]string {
				info := a.infoAsMember(ctx, address)
				if info != nil {
					info["diskv_version"], info["feature_level"] = c.version, c.level
				}
				return info
			}
			err := checkReleases(t.Context(), []string{g.Addrs[0] + "-down", g.Addrs[0]}, older)
			if c.refusal == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.refusal)
			require.ErrorContains(t, err, "diskvctl upgrade finish")
		})
	}
}

func TestChartChecksTheCertificate(t *testing.T) {
	own, other := filepath.Join(t.TempDir(), "own"), filepath.Join(t.TempDir(), "other")
	require.NoError(t, certs.Generate(own, "*.diskv-members.shop.svc.cluster.local"))
	require.NoError(t, certs.Generate(other, "diskv"))
	files, addresses := certs.In(own, "member"), []string{firstPod}
	require.NoError(t, checkCertificate(files, addresses))
	require.ErrorContains(t, checkCertificate(certs.In(other, "member"), addresses), "certificate for *.diskv-members.shop.svc.cluster.local")
	files.CA = certs.In(other, "member").CA
	require.ErrorContains(t, checkCertificate(files, addresses), "unknown authority")
	require.ErrorContains(t, checkCertificate(certs.In(t.TempDir(), "member"), addresses), "the Secret must exist")
}

func TestChartRecoversFromALostMajority(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, asPods)
		j := newChartJob(t, g)
		do := func(args ...string) outcome { return ctlWith(t, j.env, "", args...) }
		survey := func(dir string) (c kube.Content) {
			t.Helper()
			got := do("kubernetes", "job", "survey", "--dir", dir)
			require.NoError(t, json.Unmarshal([]byte(got.stdout), &c), got.stderr)
			return c
		}
		retried(t, "^OK", do, "set", "greeting", "hello")
		g.AwaitEven()
		for _, i := range []int{0, 2} {
			g.Stop(i)
			require.NoError(t, os.RemoveAll(g.Options[i].Dir))
		}
		g.Run(0)
		g.Run(2)
		eventually(t, func(c *assert.CollectT) {
			for i := range 3 {
				content, err := (&kube.Handover{Dir: g.Options[i].Dir}).Survey()
				require.NoError(c, err)
				assert.Equal(c, i == 1, content.Unfit == "", content.Unfit)
			}
		})

		certificates := filepath.Join(t.TempDir(), "tls")
		require.NoError(t, certs.Generate(certificates, "*.diskv-members.shop.svc.cluster.local"))
		config, err := certs.In(certificates, "member").Load()
		require.NoError(t, err)
		handover := func(i int, secret string) *kube.Handover {
			return &kube.Handover{Dir: g.Options[i].Dir, Secret: secret, Nonce: "n", TLS: certs.For(config, firstPod)}
		}
		for i := range 3 {
			g.Stop(i)
		}
		kept := survey(g.Options[1].Dir)
		require.NotEmpty(t, kept.Tail)
		require.Empty(t, kept.Suspect+kept.Pending)
		require.ErrorContains(t, prepare(handover(1, podsSecret), 1, kube.Losses{}), "has 3 voters")
		require.NoError(t, prepare(handover(1, podsSecret), 3, kube.Losses{}))
		require.NoError(t, prepare(handover(1, podsSecret), 3, kube.Losses{}), "after an interruption")
		suspect := &kube.Handover{Dir: t.TempDir()}
		require.NoError(t, os.CopyFS(suspect.Dir, os.DirFS(g.Options[1].Dir)))
		manifests, _ := filepath.Glob(filepath.Join(suspect.Dir, "*", "MANIFEST"))
		require.Len(t, manifests, 1)
		require.NoError(t, os.Remove(manifests[0]))
		require.NotEmpty(t, survey(suspect.Dir).Suspect)
		require.ErrorContains(t, prepare(suspect, 3, kube.Losses{}), "--accept-suspect")
		require.NoError(t, prepare(suspect, 3, kube.Losses{AcceptSuspect: true}))
		listener, err := sockets.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		ended := make(chan error, 1)
		go func() { ended <- handover(1, podsSecret).Serve(ctx, listener) }()
		require.ErrorContains(t, handover(0, "another").Fetch(ctx, listener.Addr().String()), "403")
		for _, i := range []int{0, 2} {
			require.NoError(t, handover(i, podsSecret).Fetch(ctx, listener.Addr().String()))
			require.NoError(t, handover(i, podsSecret).Install(i))
		}
		stop()
		require.NoError(t, <-ended)

		t.Log("the survivor's installation fails after its first step, and is repeated")
		require.NoError(t, os.Remove(filepath.Join(g.Options[1].Dir, "IDENTITY")))
		installed, waiting := survey(g.Options[0].Dir), survey(g.Options[1].Dir)
		require.True(t, installed.Restored)
		require.NotEmpty(t, waiting.Unfit)
		require.Equal(t, installed.Cluster, waiting.Pending)
		require.NoError(t, handover(1, podsSecret).Install(1))
		for i := range 3 {
			g.Run(i)
		}
		retried(t, "^hello", do, "get", "greeting")
	})
}

func TestAStuckFirstInstallationIsNoGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.New(t, 3, asPods, func(o *server.Options) { o.Bootstrap, o.AwaitInit = false, true })
		j, began := newChartJob(t, g), time.Now()
		unformed := func(unscheduled bool) bool {
			return j.app().isUnformed(t.Context(), g.Addrs, func(int) bool { return unscheduled })
		}
		require.False(t, unformed(true), "no member answers")
		g.Run(0)
		g.Run(1)
		require.True(t, unformed(true))
		require.False(t, unformed(false), "the third one may have data")

		t.Log("a person forms it only when no new pod can pass for a first one")
		g.Run(2)
		a := j.app()
		a.timeout = time.Minute
		require.NoError(t, a.withClient(t.Context(), func(ctx context.Context) error {
			a.awaitFormingAge(ctx, g.Addrs[0])
			_, err := a.orderForming(ctx, g.Addrs[0])
			return err
		}))
		require.GreaterOrEqual(t, time.Since(began), kube.FormingAge)
		require.False(t, unformed(true))
	})
}

func TestKubernetesCommandsCheckTheirInputFirst(t *testing.T) {
	for line, want := range map[string]string{
		"run -- sh":                     "must begin with diskvctl or diskvlog",
		"restore":                       "give the location as --from",
		"restore --from /b monday":      "further flags after --",
		"restore --from /b --at monday": "--at",
		"start --name a/b":              `"a/b" is no name in Kubernetes`,
		"start --wait=-1s":              "must not be negative",
		"recover --memory 8GB":          "such as 512Mi or 8Gi",
		"rotate --grace=-1s":            "must not be negative",
	} {
		got := ctl(t, append([]string{"kubernetes"}, strings.Fields(line)...)...)
		require.Equal(t, cli.ExitUsage, got.status, line)
		require.Contains(t, got.stderr, want)
	}
}
