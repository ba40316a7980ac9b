package remote

import (
	"errors"
	"fmt"

	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/resp"
)

// ErrHiddenIndexes means that a server may have search indexes, but refuses to describe them.
var ErrHiddenIndexes = errors.New("the search indexes are unknown")

// Indexes returns the search indexes of the selected databases. All nodes of a cluster have the same ones.
func (s *Server) Indexes() (all []indexdef.Info, _ error) {
	only := s.DB
	if only == AllDatabases {
		only = indexdef.AllDatabases
	}
	err := s.retry(s.nodes[0], 0, func(c *conn) (err error) {
		all, err = indexdef.Server(c.askIn).Indexes(only)
		if errors.Is(err, indexdef.ErrNoSearch) {
			return nil
		}
		if !isRefusal(err) {
			return err
		}
		info, failure := c.ask("INFO", "everything")
		if failure == nil && !mayHaveIndexes(info.Str) {
			return nil
		}
		return fmt.Errorf("%w: %w; give the user %s", ErrHiddenIndexes, err, indexdef.Permissions)
	})
	return all, err
}

func mayHaveIndexes(info []byte) bool {
	return indexdef.HasModule(string(info)) && resp.InfoFields(info)["search_number_of_indexes"] != "0"
}

// askIn is an [indexdef.Server].
func (c *conn) askIn(db int, words ...string) (resp.Value, error) {
	if err := c.use(db); err != nil {
		return resp.Value{}, err
	}
	c.queue(indexdef.Command(words[0], words[1:]...)...)
	if err := c.flush(); err != nil {
		return resp.Value{}, err
	}
	return c.receive()
}
