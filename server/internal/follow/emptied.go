package follow

import (
	"errors"
	"strconv"
	"time"

	"diskv/internal/state/upstream"
	"diskv/replica"
	"diskv/server/node"
)

// A source that restarts without its data offers a full copy of a new history. That copy would erase the
// last keys, just when the standby is needed. So the group stops following, and leaves the choice to its operator.

var errEmptied = final{errors.New("the source has begun again without data, or with little of it, and its copy would erase the keys here: " +
	"send REPLICAOF NO ONE to keep them; a REPLICAOF after that replaces them")}

// checkEmptied returns errEmptied if the group has more than some keys, of another history than that of a copy.
func (c *connection) checkEmptied(at upstream.Position, most int64) error {
	if c.state.ID == "" || c.state.ID == at.ID {
		return nil
	}
	var keys int
	if err := c.link.node.Do(func(r *replica.Replica) { keys = node.StoreOf(r).Keys() }); err != nil {
		return err
	}
	if int64(keys) > most {
		return errEmptied
	}
	return nil
}

// checkRestart is checkEmptied for a source that has started since the group has last heard of it. Its clients may have written
// since, so its copy need not be empty. One with an AOF does not tell what it has loaded, so it must have half of the keys.
func (c *connection) checkRestart(at upstream.Position) error {
	uptime, err := strconv.Atoi(c.info["uptime_in_seconds"])
	switch {
	case err != nil || time.Duration(uptime-1)*time.Second >= time.Since(time.UnixMilli(c.state.HeardAt)): // Redis subtracts whole seconds
		return nil
	case c.info.hasLoadedNothing():
		return c.checkEmptied(at, 0)
	}
	return c.checkEmptied(at, 2*c.info.keys())
}

func (i info) hasLoadedNothing() bool {
	newNode := i["boot"] == "1" && i["members"] == "1" // of diskv, which has had no log to replay
	return i["rdb_last_load_keys_loaded"] == "0" && (i["aof_enabled"] == "0" || newNode)
}
