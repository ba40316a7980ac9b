package follow

import (
	"fmt"

	"diskv/internal/redis/deeppaths"
	"diskv/internal/redis/valkeyjson"
	"diskv/internal/state/upstream"
)

// edits is the meaning that JSON edits have at a source.
type edits uint8

const (
	editsOfRedis edits = iota
	editsOfValkey
	editsUnknown
)

// editsOf takes the INFO of a source, and whether it knows REPLCONF version, as Valkey and diskv do.
func editsOf(i info, knowsVersion bool) edits {
	switch {
	case len(i) == 0 && knowsVersion:
		return editsUnknown
	case i["valkey_version"] != "" && i[redisJSONModule] == "":
		return editsOfValkey
	}
	return editsOfRedis
}

// mark gives the edits of a unit their meaning. It fails at one that the group might apply differently.
func (e edits) mark(u *upstream.Unit) error {
	for i, args := range u.Commands {
		switch {
		case e == editsOfRedis || !valkeyjson.IsEdit(args):
		case e == editsOfValkey:
			u.Commands[i] = valkeyjson.Mark(args)
		case valkeyjson.Agree(args) && len(valkeyjson.Replaced(args)) == 0:
		default:
			return final{fmt.Errorf("%s has another meaning in Valkey, and the source does not say what it is: give the user +info", upstream.Describe(args))}
		}
	}
	return nil
}

// askDeepPaths learns whether the edits of the source create missing objects. That cannot change while it runs.
func (c *connection) askDeepPaths() (deeppaths.Setting, error) {
	anonymous := len(c.info) == 0
	if c.edits != editsOfRedis || !anonymous && !deeppaths.InVersion(c.info["redis_version"]) || c.info["cluster_id"] != "" {
		return deeppaths.Off, nil
	}
	value, err := c.socket.setting(deeppaths.Parameter)
	switch {
	case refused(err) && anonymous:
		return deeppaths.Unknown, nil
	case refused(err):
		return deeppaths.Hidden, nil
	case value == "yes":
		c.link.node.Logger().Warn("the source has " + deeppaths.Parameter + " yes: the group follows its writes, but creates no such paths for its own clients")
		return deeppaths.On, err
	}
	return deeppaths.Off, err
}

// markDeepPaths gives the edits of a unit the setting of their source.
func markDeepPaths(u *upstream.Unit, setting deeppaths.Setting) {
	for i, args := range u.Commands {
		if setting != deeppaths.Off && deeppaths.Concerns(args) {
			u.Commands[i] = setting.Mark(args)
		}
	}
}
