package sidecar

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
	"diskv/internal/release"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// hears requires the payloads of the next messages, and that a subscriber has no further ones.
func (a *app) hears(payloads string) {
	a.t.Helper()
	a.send("PING")
	var heard []string
	for {
		m, err := a.in.ReadReply()
		require.NoError(a.t, err, heard)
		if len(m.Elems) < 3 {
			break
		}
		heard = append(heard, string(m.Elems[len(m.Elems)-1].Str))
	}
	a.seen.Reset()
	require.Equal(a.t, payloads, strings.Join(heard, " "))
}

// missing lets the subscribers miss some commands at another member, and then lose their member.
func (r *rig) missing(commands string) {
	r.t.Helper()
	r.gates[0].set(func() { r.gates[0].mute = true })
	require.NotContains(r.t, dial(r.t, r.Addrs[2]).do(commands), "-ERR")
	before := r.proxy.status().Resumed
	r.Stop(0)
	r.await("the move", func(s status) bool { return s.Resumed > before })
}

func TestASubscriberMissesNoKindOfMessage(t *testing.T) {
	for _, hello := range []string{"HELLO 2", "HELLO 3"} {
		t.Run(hello, func(t *testing.T) {
			scenario(t, 3, func(r *rig, admin *app) {
				admin.do("CONFIG SET notify-keyspace-events K$m")
				r.connect().do("SUBSCRIBE c late") // so the members keep the next messages
				a := r.connect()
				admin.do("PUBLISH c before; EVAL \"redis.call('PUBLISH', 'c', 'before')\" 0")
				a.do(hello + "; SUBSCRIBE c; PSUBSCRIBE c*; SSUBSCRIBE s; SUBSCRIBE __keyspace@0__:k")
				admin.do("PUBLISH c 1; PUBLISH late before; GET k")
				a.hears("1 1 keymiss")
				a.do("SUBSCRIBE late")
				r.missing("PUBLISH c 2; EVAL \"redis.call('PUBLISH', 'cx', 3) redis.call('PUBLISH', 'cx', 4)\" 0; PUBLISH other x; SPUBLISH s 5; SET k v; PUBLISH late 6")
				a.hears("2 2 3 4 5 set 6")
				require.Zero(r.t, r.proxy.status().Gaps)
			})
		})
	}
}

func TestACallerOfCeleryMissesNoResultWhileItConnectsAgain(t *testing.T) {
	const first, second = "celery-task-meta-1", "celery-task-meta-2"
	scenario(t, 3, func(r *rig, _ *app) {
		caller := r.connect()
		caller.do("PING")
		r.gates[0].set(func() { r.gates[0].mute = true })
		caller.send("SUBSCRIBE " + first)
		r.Stop(0)
		for err := error(nil); err == nil; { // until the proxy closes it
			_, err = caller.in.ReadReply()
		}

		dial(r.t, r.Addrs[2]).do("PUBLISH " + first + " 1; MULTI; PUBLISH " + second + " 2; EXEC")
		caller = r.connect()
		caller.send("SUBSCRIBE " + first + " " + second)
		caller.hears(" 1 2 ") // between the confirmations
	})
}

func TestAQuietSubscriberResumesAfterOtherMessagesHaveExpired(t *testing.T) {
	virtual(t)
	scenario(t, 3, func(r *rig, admin *app) {
		a := r.connect()
		a.do("SUBSCRIBE c")
		admin.do("PUBLISH other m; MULTI; PUBLISH other m; EXEC")
		time.Sleep(time.Minute)
		r.missing("PUBLISH c 1")
		a.hears("1")
		require.Zero(r.t, r.proxy.status().Gaps)
	})
}

func TestASubscriberCanResumeSoonAfterShortOnes(t *testing.T) {
	virtual(t)
	for _, pause := range []time.Duration{time.Second, 2 * time.Second, 3 * time.Second, 4 * time.Second} {
		t.Run(pause.String(), func(t *testing.T) {
			scenario(t, 3, func(r *rig, _ *app) {
				for _, wait := range []time.Duration{4 * time.Second, pause} {
					short := r.connect()
					short.do("SUBSCRIBE other")
					require.NoError(r.t, short.conn.Close())
					time.Sleep(wait)
				}
				a := r.connect()
				a.do("SUBSCRIBE c")
				r.missing("PUBLISH c 1")
				a.hears("1")
			})
		})
	}
}

func TestASubscriberThatReturnsOnItsConnectionHasNoGap(t *testing.T) {
	virtual(t)
	scenario(t, 3, func(r *rig, _ *app) {
		a := r.connect()
		a.do("SUBSCRIBE c; UNSUBSCRIBE c")
		time.Sleep(2 * resume.KeepTime)
		r.Do(2, "PUBLISH", "c", "away")
		a.do("SUBSCRIBE c")
		time.Sleep(time.Second)
		require.Zero(r.t, r.proxy.status().Gaps)
		r.missing("PUBLISH c 1")
		a.hears("1")
		require.Zero(r.t, r.proxy.status().Gaps)
	})
}

func TestASubscriberOutlastsARollingRestart(t *testing.T) {
	scenario(t, 3, func(r *rig, _ *app) {
		a := r.connect()
		a.do("SUBSCRIBE c")
		for i := range 6 {
			r.gates[i%3].set(func() { r.gates[i%3].mute = true })
			r.Do((i+1)%3, "PUBLISH", "c", strconv.Itoa(i))
			r.Stop(i % 3)
			r.gates[i%3].cutNow()
			r.Run(i % 3)
			r.AwaitReady()
			a.hears(strconv.Itoa(i))
			time.Sleep(3 * proxy.ProbeInterval) // the proxy and the other members notice the return
		}
		require.Zero(r.t, r.proxy.status().Gaps)
	})
}

func TestASubscriberOutlastsARollingRestartWithoutPauses(t *testing.T) {
	virtual(t)
	scenario(t, 3, func(r *rig, _ *app) {
		a := r.connect()
		a.do("SUBSCRIBE c")
		var sent []string
		for i := range 9 {
			r.Stop(i % 3)
			sent = append(sent, strconv.Itoa(i))
			r.Do((i+1)%3, "PUBLISH", "c", sent[i])
			time.Sleep(proxy.ProbeInterval + proxy.TickInterval/2) // the proxy notices; a member would still wait for a silent one
			r.Run(i % 3)
			r.AwaitReady()
		}
		a.hears(strings.Join(sent, " "))
		require.Zero(r.t, r.proxy.status().Gaps)
	})
}

// closingRig is a proxy with the default of diskvd, which closes a subscriber at a gap.
func (r *rig) closingRig() *rig { return rigFor(r.t, r.Group, Options{CloseOnGap: true}) }

func TestARestartOfAllMembersIsAGap(t *testing.T) {
	scenario(t, 1, func(r *rig, _ *app) {
		a, celery, closing := r.connect(), r.connect(), r.closingRig().connect()
		a.do("SUBSCRIBE c")
		closing.do("SUBSCRIBE c")
		celery.do("SUBSCRIBE celery-task-meta-1")
		r.Stop(0)
		r.Run(0)
		require.Equal(r.t, "EOF", celery.read(1), "it then reads the result")
		require.Equal(r.t, "EOF", closing.read(1))
		r.await("both gaps", func(s status) bool { return s.Gaps == 2 })
		a.hears("")
		r.Do(0, "PUBLISH", "c", "1")
		a.hears("1")
	})
}

func TestMessagesBeyondTheirMemoryAreAGap(t *testing.T) {
	scenario(t, 3, func(r *rig, _ *app) {
		a, ofChannel := r.connect(), r.connect()
		a.do("PSUBSCRIBE c")
		ofChannel.do("SUBSCRIBE c") // the members know that they have dropped none of its messages
		r.missing(strings.Repeat("PUBLISH other "+strings.Repeat("x", 500_000)+";", 5) + "PUBLISH c 1")
		a.hears("1")
		ofChannel.hears("1")
		require.EqualValues(r.t, 1, r.proxy.status().Gaps)
	}, func(o *server.Options) { o.MaxMemoryBytes = 128 << 20 })
}

func TestAnIdleSubscriberGetsNoBytes(t *testing.T) {
	virtual(t)
	scenario(t, 3, func(r *rig, _ *app) {
		a := r.connect()
		a.do("SUBSCRIBE c")
		passed := func() (bytes int) {
			for range 5 {
				r.Do(0, "INCR", "n")
				r.Do(1, "PUBLISH", "other", "m")
				time.Sleep(resume.TickInterval)
			}
			r.gates[0].set(func() { bytes = r.gates[0].passed[fromMember] })
			return bytes
		}
		settled := passed()
		require.Equal(r.t, settled, passed())
		passed() // the first messages behind its cursor are gone
		r.missing("PUBLISH c 1")
		a.hears("1")
		require.Zero(r.t, r.proxy.status().Gaps)
	})
}

func TestAResumeNeedsThePresentRights(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		admin.check("ACL SETUSER app on >secret +@all &c", "+OK")
		a := r.connect()
		a.do("AUTH app secret; SUBSCRIBE c")
		r.gates[0].set(func() { r.gates[0].mute = true })
		admin.check("ACL SETUSER app -subscribe; PUBLISH c secret", "+OK :1")
		r.gates[0].cutNow()
		require.Equal(r.t, "EOF", a.read(1))
	})
}

func TestOnlyASubscriberMakesMembersKeepMessages(t *testing.T) {
	virtual(t)
	scenario(t, 3, func(r *rig, admin *app) {
		kept := func() int {
			admin.do("PUBLISH c m")
			return dial(r.t, r.Addrs[2]).number("INFO stats", "pubsub_kept_bytes")
		}
		for _, a := range []*app{dial(r.t, r.Addrs[1]), r.connect()} {
			require.Zero(r.t, kept())
			a.do("SUBSCRIBE c")
			require.Positive(r.t, kept())
			require.NoError(r.t, a.conn.Close())
			time.Sleep(15 * time.Second)
		}
		require.Zero(r.t, kept())
		r.connect().do("SUBSCRIBE c")
		r.Stop(1)
		time.Sleep(5 * time.Second)
		require.Zero(r.t, admin.number("INFO stats", "pubsub_dropped_messages"), "a notice is no message")
	})
}

func TestAMemberDropsAMessageThatItsProxyHasGivenUp(t *testing.T) {
	scenario(t, 1, func(r *rig, admin *app) {
		subscriber, stale := dial(r.t, r.Addrs[0]), dial(r.t, r.Addrs[0])
		subscriber.do("SUBSCRIBE c")
		stale.do("DISKV.RELAY stale")
		admin.do("CLIENT PAUSE 300 WRITE")
		prefix := relay.Prefix{Turn: resume.Turn{Publisher: 1, Number: 1}}
		_, err := stale.conn.Write(prefix.Append(nil, resp.Words("PUBLISH c old")))
		require.NoError(r.t, err)
		closeWrite(stale.conn)
		require.NotContains(r.t, stale.read(1), ":1")
		r.connect().check("PUBLISH c new", ":1")
		subscriber.hears("new")
	})
}

func TestAnUnansweredMessageArrivesOnceAndInOrder(t *testing.T) {
	virtual(t)
	for name, direction := range map[string]int{"the request is late": toMember, "the reply is lost": fromMember} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 3, func(r *rig, _ *app) {
				other := rigFor(r.t, &inproc.Group{Addrs: r.Addrs[2:]}, Options{})
				subscribers, publisher := []*app{other.connect(), dial(r.t, r.Addrs[0]), dial(r.t, r.Addrs[1])}, r.connect()
				for _, s := range subscribers {
					s.do("SUBSCRIBE c")
				}
				publisher.check("PUBLISH c 1; SET n 0", ":3 +OK") // the proxy has its sessions, so the cut meets the next round
				r.gates[0].set(func() { r.gates[0].cuts = []cut{{direction, 0}} })
				publisher.check("PUBLISH c 2; INCR n; PUBLISH c 3; INCR n", ":3 :1 :3 :2")
				publisher.check("PUBLISH c 4", ":3")
				r.gates[0].deliverLate()
				publisher.check("PUBLISH c 5", ":3")
				for _, s := range subscribers {
					s.hears("1 2 3 4 5")
				}
				require.Zero(r.t, other.proxy.status().Gaps)
			})
		})
	}
}

func TestBelowTheLevelAnUnansweredMessageHasAnUnknownResultAndFollowsNoLaterOne(t *testing.T) {
	virtual(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, 3, inproc.Supporting(release.Seventh))
		other := rigFor(t, &inproc.Group{Addrs: r.Addrs[2:]}, Options{})
		subscriber, publisher := other.connect(), r.connect()
		subscriber.do("SUBSCRIBE c")
		publisher.check("PUBLISH c 1", ":1")
		r.gates[0].set(func() { r.gates[0].cuts = []cut{{toMember, 0}} })
		require.Equal(t, 2, strings.Count(publisher.do("PUBLISH c 2; PUBLISH c 3"), "-UNKNOWNRESULT"))
		publisher.check("PUBLISH c 4", ":1")
		r.gates[0].deliverLate()
		publisher.check("PUBLISH c 5", ":1")
		subscriber.hears("1 4 5")
		require.Zero(t, other.proxy.status().Gaps)
	})
}
