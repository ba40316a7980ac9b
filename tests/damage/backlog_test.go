package damage

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

func markOfJob(n int) string { return fmt.Sprintf("<job %d>", n) }

func jobOf(n int) string { return markOfJob(n) + strings.Repeat(".", 2000) }

// The leader and a follower lose blocks of a sealed list. A worker drains it while a producer goes on, and gets no error.
func TestWorkersDrainADamagedBacklog(t *testing.T) {
	const backlog, jobs = 200, 220
	for _, damage := range variants(t, damages...) {
		t.Run(damage.name, func(t *testing.T) {
			t.Parallel()
			play(t, func(t *testing.T) {
				g := startGroup(t, false)
				g.write("CONFIG", "SET", "list-spill-bytes", "64kb")
				for n := range backlog {
					g.write("LPUSH", "jobs", jobOf(n))
				}
				for i := range members {
					g.Save(i)
				}
				at := g.Leader()
				for role, job := range []int{leader: 50, follower: 120} {
					member := (at + role) % members
					path, offset := valueFile.locate(t, g.Options[member].Dir, markOfJob(job))
					damage.apply(t, g.disks[member], path, offset)
				}
				require.NoError(t, g.try((at+follower)%members, func(c *process.Conn) error {
					c.Timeout = patience
					for n := range jobs {
						if backlog+n < jobs {
							g.write("LPUSH", "jobs", jobOf(backlog+n))
						}
						reply, err := c.Do("BRPOP", "jobs", "0")
						if err != nil {
							return err
						}
						require.Equal(t, []string{"jobs", jobOf(n)}, texts(reply.Elems))
					}
					return nil
				}))
				g.requireRecovery()
				for i := range members {
					require.Equal(t, "0", g.epoch(i))
				}
			})
		})
	}
}
