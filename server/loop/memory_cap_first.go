package loop

import (
	"strconv"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
)

// memoryCap carries maxmemory across an upgrade. At feature level 0.1 only the process has that setting, and a restart
// forgets it. When the level has risen, the leader moves it into the state.
type memoryCap struct {
	unlogged int64 // bytes; 0: none
}

func (c *memoryCap) set(r *replica.Replica, bytes int64) {
	c.unlogged = bytes
	r.CapMemory(bytes)
}

func (c *memoryCap) run(rd *round) {
	if c.unlogged == 0 || rd.replica.Level() < release.SharedMaxMemory {
		return
	}
	args := [][]byte{[]byte("diskv.settings"), []byte("maxmemory"), strconv.AppendInt(nil, c.unlogged, 10)}
	cmd := kv.Command{User: kv.Member, Args: args}
	c.set(rd.replica, 0)
	rd.replica.Propose(unheeded{}, cmd.Append(nil)) // only the leader's proposal has an effect
}
