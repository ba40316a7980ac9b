package command

import "diskv/internal/redis/acl"

// Permits returns the check of the user's access to a key that the command does not name, or nil if the user has it to all keys.
func (c *Call) Permits(access acl.Access) func(key []byte) bool {
	if !c.Restricted || access == acl.Read && c.MayReadAll() {
		return nil
	}
	r := c.Spec.needs(c.place(), c.Args, c.Spec.ownKeys)
	r.Keys = []acl.Key{{Access: access}}
	return func(key []byte) bool {
		r.Keys[0].Name = key
		return c.User.Check(&r, c.Budget).Reason == acl.Allowed
	}
}

// Follower is a watcher of the space that keeps something for each database, even for one without keys.
type Follower interface {
	// Flushing precedes the flush of a database.
	Flushing(db uint8)
	// Swapping precedes the exchange of two databases.
	Swapping(a, b uint8)
}

// Followers yields the watchers that are followers.
func (c *Call) Followers(yield func(Follower) bool) {
	for _, w := range c.Space.Watchers() {
		if f, ok := w.(Follower); ok && !yield(f) {
			return
		}
	}
}
