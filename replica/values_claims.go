package replica

import (
	"slices"

	"diskv/replica/internal/fetch"
)

// ValueClaim keeps the values of a command in memory, for a driver that looks at the command outside the log. The zero value has none.
type ValueClaim struct{ claim fetch.Claim }

// ClaimValues begins to load the first values that a command declares, and reports whether each has arrived or failed.
// The driver repeats the call until then, or gives up. In both cases it must call [Replica.ReleaseValues].
func (r *Replica) ClaimValues(c *ValueClaim, command []byte) (ready bool) {
	v := &r.values
	if v.claims.has(c) || !v.active() {
		return c.claim.Ready()
	}
	if missing := v.machine.Needs(nil, command, fetch.Portion); len(missing) > 0 {
		v.claims.add(c)
		v.fetcher.Queue(&c.claim, missing)
	}
	return c.claim.Ready()
}

// ReleaseValues ends a claim.
func (r *Replica) ReleaseValues(c *ValueClaim) { r.values.claims.release(r.values.fetcher, c) }

// valueClaims are the claims that have values of the present machine.
type valueClaims []*ValueClaim

func (cs valueClaims) has(c *ValueClaim) bool { return slices.Contains(cs, c) }

func (cs *valueClaims) add(c *ValueClaim) { *cs = append(*cs, c) }

func (cs *valueClaims) release(f *fetch.Fetcher, c *ValueClaim) {
	if i := slices.Index(*cs, c); i >= 0 {
		*cs = slices.Delete(*cs, i, i+1)
		f.Release(&c.claim)
	}
}

// reset releases the newest claim first, so that none that waits for the window begins to load.
func (cs *valueClaims) reset(f *fetch.Fetcher) {
	for _, c := range slices.Backward(*cs) {
		f.Release(&c.claim)
	}
	*cs = nil
}
