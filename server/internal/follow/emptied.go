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

var errEmptied = final{errors.New("the source has begun again without data, and its copy would erase the keys here: " +
	"send REPLICAOF NO ONE to keep them; a REPLICAOF after that replaces them")}

// checkEmptied returns errEmptied if the group has keys of another history than that of an empty copy.
func (c *connection) checkEmptied(at upstream.Position) error {
	if c.state.ID == "" || c.state.ID == at.ID {
		return nil
	}
	var keys int
	if err := c.link.node.Do(func(r *replica.Replica) { keys = node.StoreOf(r).Keys() }); err != nil {
		return err
	}
	if keys > 0 {
		return errEmptied
	}
	return nil
}

// startedEmptyAfter reports whether the server has started after a moment, and has loaded nothing. Its clients may have
// written since, so its copy need not be empty.
func (i info) startedEmptyAfter(moment time.Time) bool {
	uptime, err := strconv.Atoi(i["uptime_in_seconds"])
	newNode := i["boot"] == "1" && i["members"] == "1" // of diskv, which has had no log to replay
	if err != nil || i["rdb_last_load_keys_loaded"] != "0" || i["aof_enabled"] != "0" && !newNode {
		return false
	}
	return time.Duration(uptime-1)*time.Second < time.Since(moment) // Redis subtracts whole seconds
}
