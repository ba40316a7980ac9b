package client

import "time"

// SetSessionTimes changes the age limits of sessions.
func (c *Client) SetSessionTimes(use, stop time.Duration) {
	c.sessions.use, c.sessions.stop = use, stop
}

// IdleSessions returns the number of sessions without a pending write.
func (c *Client) IdleSessions() int {
	c.sessions.mu.Lock()
	defer c.sessions.mu.Unlock()
	return len(c.sessions.idle)
}

// Writes lists the commands that the client refuses as reads.
var Writes = writes

// ParseSlots returns the members that a reply of DISKV.ROUTES names.
func ParseSlots(v Value, asked string) ([]string, error) {
	ranges, err := parseSlots(v, asked)
	var all []string
	for _, r := range ranges {
		all = append(all, r.members...)
	}
	return all, err
}

// ParseMoved returns the address that a redirect names.
var ParseMoved = parseMoved
