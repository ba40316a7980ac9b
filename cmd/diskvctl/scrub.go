package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/internal/bytesize"
	"diskv/internal/redis/resp"
)

// The results of a member's scrub.
const (
	scrubSound    = "sound"
	scrubRepaired = "repaired"
	scrubFailed   = "failed"
)

// scrubSilence is the time for which a scrub prints no progress, so that a short one prints only its results.
const scrubSilence = 2 * time.Second

// memberScrub is the scrub of one member, and its JSON output.
type memberScrub struct {
	Address string `json:"address"`
	Result  string `json:"result"` // empty while it runs
	Bytes   int64  `json:"bytes"`
	Detail  string `json:"detail,omitempty"` // the repaired damage, or the cause of the failure

	before member // its INFO before the request
	number uint64 // the value of scrubs in its INFO at the end
	done   int64
}

func (a *app) scrub() *cobra.Command {
	return &cobra.Command{
		Use: "scrub", Short: "Verify the files of all members now", Args: cli.Arguments(0, 0),
		Long: `Let every member read its snapshot and its log from the disk, and verify all checksums.
A member repairs damaged files from its memory. Run this before you restart members.
Each member also scrubs by itself every 12 hours.

Exit status 6: some member's files could not be verified or repaired.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context) error {
				s, err := a.gather(ctx, a.addrs())
				if err != nil {
					return err
				}
				return a.scrubAll(cmd.Context(), s)
			})
		},
	}
}

func (a *app) scrubAll(ctx context.Context, s *clusterStatus) error {
	var all []*memberScrub
	for _, g := range s.Groups {
		for _, m := range g.probed {
			all = append(all, a.beginScrub(ctx, m))
		}
	}
	if _, done := a.pollAfter(ctx, scrubSilence, "scrubbing", func() string { return a.followScrubs(ctx, all) }); !done {
		return errors.New("interrupted; the members finish their scrubs, and diskvctl status shows any finding")
	}
	err := a.Result(all, func() {
		for _, m := range all {
			a.Printf("%s: %s\n", m.Address, m.outcome())
		}
	})
	switch {
	case err != nil:
		return err
	case s.Groups[0].Standing == "shardmasters" && !s.Groups[0].Serves:
		return cli.ExitError{Status: exitUnhealthy, Err: errors.New("no group was scrubbed, because the shardmasters have no leader to name them: see diskvctl status")}
	case slices.ContainsFunc(all, func(m *memberScrub) bool { return m.Result == scrubFailed }):
		return cli.ExitError{Status: exitUnhealthy}
	}
	return nil
}

func (a *app) beginScrub(ctx context.Context, m member) *memberScrub {
	ctx, cancel := a.limited(ctx)
	defer cancel()
	s := &memberScrub{Address: m.address, before: m}
	switch {
	case m.err != nil:
		s.fail(m.failure())
	case m.info["scrubs"] == "":
		s.fail("diskv " + m.info["diskv_version"] + " cannot scrub: run diskvlog verify on its data directory")
	default:
		v, err := a.client.Ask(ctx, m.address, "DISKV.SCRUB")
		s.number = uint64(v.Int)
		if err != nil {
			s.fail(err.Error())
		}
	}
	return s
}

// followScrubs updates the running scrubs, and describes their progress in steps of 5 %. It returns "" when all have ended.
func (a *app) followScrubs(ctx context.Context, all []*memberScrub) string {
	var running []string
	for _, s := range all {
		if s.Result == "" {
			limited, cancel := a.limited(ctx)
			v, err := a.client.Ask(limited, s.Address, "INFO")
			cancel()
			s.update(&member{address: s.Address, err: err, info: resp.InfoFields(v.Str)})
		}
		if s.Result == "" {
			running = append(running, fmt.Sprintf("%s at %d %% of %s", s.Address, 5*(20*s.done/max(s.Bytes, 1)), bytesize.Format(s.Bytes)))
		}
	}
	return strings.Join(running, ", ")
}

func (s *memberScrub) update(m *member) {
	s.done = int64(m.number("scrub_done_bytes"))
	s.Bytes = int64(m.number("scrub_total_bytes"))
	switch {
	case m.err != nil:
		s.fail(m.failure())
	case m.info["boot"] != s.before.info["boot"]:
		s.fail("it has restarted: run the scrub again")
	case m.stranded():
		s.fail(m.info["files_last_finding"] + "; do not stop this member, because its repair fails: " + m.info["files_repair_error"])
	case m.number("scrubs") < s.number || m.info["files_damaged"] == "1":
	case m.info["scrub_error"] != "":
		s.fail(m.info["scrub_error"])
	case m.number("files_repairs") > s.before.number("files_repairs"):
		s.Result = scrubRepaired
		s.Detail = m.info["files_last_finding"]
	default:
		s.Result = scrubSound
	}
}

func (s *memberScrub) fail(cause string) {
	s.Result = scrubFailed
	s.Detail = cause
}

func (s *memberScrub) outcome() string {
	if s.Result == scrubSound {
		return "sound, " + bytesize.Format(s.Bytes) + " verified"
	}
	return s.Result + ": " + s.Detail
}
