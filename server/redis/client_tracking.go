package redis

import (
	"strings"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
)

// trackingMode holds a client's options from CLIENT TRACKING and CLIENT CACHING.
type trackingMode struct {
	on, optIn, optOut, noLoop bool
	caching                   bool // CLIENT CACHING applies to the next command
}

const (
	errTrackingProtocol = "ERR CLIENT TRACKING needs RESP3 here: say HELLO 3 first (invalidations are sent on the connection itself, there is no REDIRECT)"
	errTrackingRedirect = "ERR CLIENT TRACKING with REDIRECT is not supported: use RESP3, which needs none"
	errTrackingBroad    = "ERR CLIENT TRACKING with BCAST is not supported: leave it out, and what the connection reads is tracked"
	errTrackingPrefix   = "ERR PREFIX option requires BCAST mode to be enabled"
	errTrackingBoth     = "ERR You can't specify both OPTIN mode and OPTOUT mode"
	errTrackingSwitch   = "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode."
	errCaching          = "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"
	errCachingYes       = "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."
	errCachingNo        = "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode."
)

// clientTracking implements CLIENT TRACKING ON | OFF [OPTIN] [OPTOUT] [NOLOOP].
func clientTracking(c *client, args [][]byte) {
	m := trackingMode{}
	for _, arg := range args[3:] {
		switch word := strings.ToUpper(string(arg)); word {
		case "OPTIN":
			m.optIn = true
		case "OPTOUT":
			m.optOut = true
		case "NOLOOP":
			m.noLoop = true
		case "REDIRECT", "BCAST", "PREFIX":
			c.fail(map[string]string{"REDIRECT": errTrackingRedirect, "BCAST": errTrackingBroad, "PREFIX": errTrackingPrefix}[word])
			return
		default:
			c.fail(errSyntax)
			return
		}
	}
	on, ok := onOff(args[2])
	old := c.state.tracking
	m.on = on
	switch {
	case !ok:
		c.fail(errSyntax)
	case !on:
		c.untrack()
		c.ok()
	case c.server.opts.Shardmaster():
		c.fail("ERR CLIENT TRACKING: this is a shardmaster, which holds no keys")
	case !c.state.resp3:
		c.fail(errTrackingProtocol)
	case m.optIn && m.optOut:
		c.fail(errTrackingBoth)
	case old.on && (m.optIn && old.optOut || m.optOut && old.optIn):
		c.fail(errTrackingSwitch)
	default:
		if !c.track(m) {
			c.stopped()
			return
		}
		c.ok()
	}
}

// clientCaching implements CLIENT CACHING YES | NO. It applies to the next command or
// transaction.
func clientCaching(c *client, args [][]byte) {
	m := &c.state.tracking
	word := strings.ToUpper(string(args[2]))
	switch {
	case !m.optIn && !m.optOut:
		c.fail(errCaching)
	case word != "YES" && word != "NO":
		c.fail(errSyntax)
	case word == "YES" && !m.optIn:
		c.fail(errCachingYes)
	case word == "NO" && !m.optOut:
		c.fail(errCachingNo)
	default:
		m.caching = true
		c.ok()
	}
}

func clientTrackingInfo(c *client, _ [][]byte) {
	m := c.state.tracking
	flags := []string{"off"}
	if m.on {
		flags[0] = "on"
	}
	for _, f := range []struct {
		on   bool
		flag string
	}{{m.optIn, "optin"}, {m.caching && m.optIn, "caching-yes"}, {m.optOut, "optout"}, {m.caching && m.optOut, "caching-no"}, {m.noLoop, "noloop"}} {
		if f.on {
			flags = append(flags, f.flag)
		}
	}
	out := resp.AppendMap(nil, 3)
	out = resp.AppendBulkString(out, "flags")
	out = resp.AppendSet(out, len(flags))
	for _, f := range flags {
		out = resp.AppendBulkString(out, f)
	}
	out = resp.AppendBulkString(out, "redirect")
	out = resp.AppendInt(out, m.redirect())
	out = resp.AppendBulkString(out, "prefixes")
	c.reply(resp.AppendArray(out, 0))
}

func clientGetRedir(c *client, _ [][]byte) {
	c.out = resp.AppendInt(c.out, c.state.tracking.redirect())
}

// redirect returns the connection that gets the invalidations: 0 for the client's own,
// -1 without tracking.
func (m trackingMode) redirect() int64 {
	if m.on {
		return 0
	}
	return -1
}

// track starts tracking the client's reads. It returns false if the node stops.
func (c *client) track(m trackingMode) bool {
	tr := c.tracker
	if tr == nil {
		tr = newTracker(c.server.tracking)
	}
	err := c.server.node.Do(func(r *replica.Replica) {
		tr.noLoop = m.noLoop
		tr.table.add(r, tr)
	})
	if err != nil {
		return false
	}
	if c.tracker == nil {
		c.tracker = tr
		go c.tell(tr)
	}
	c.state.tracking = m
	return true
}

// untrack ends tracking, and waits until no other goroutine writes to the connection.
// The client must then drop its cache.
func (c *client) untrack() {
	tr := c.tracker
	if tr == nil {
		return
	}
	_ = c.server.node.Do(func(*replica.Replica) { tr.table.remove(tr) })
	c.release()
	close(tr.done)
	<-tr.ended
	c.tracker, c.state.tracking = nil, trackingMode{}
}

// endTracking ends tracking for a client that is gone. It sends nothing more.
func (c *client) endTracking() {
	if c.tracker != nil {
		_ = c.conn.Close()
		c.untrack()
	}
}

// tell sends invalidations while the client's own goroutine has no replies to send.
func (c *client) tell(tr *tracker) {
	defer close(tr.ended)
	for {
		select {
		case <-tr.wake:
		case <-tr.done:
			return
		}
		tr.sending.Lock()
		ok := c.write(appendUntold(nil, tr))
		tr.sending.Unlock()
		if !ok {
			c.hangUp() // the client may have received half a message
			return
		}
	}
}

// hold keeps other goroutines from sending until the next replies have left.
func (c *client) hold() {
	if c.tracker != nil && !c.holding {
		c.tracker.sending.Lock()
		c.holding = true
	}
}

func (c *client) release() {
	if c.holding {
		c.tracker.sending.Unlock()
		c.holding = false
	}
}

// keysPerPush is the maximum number of keys in one invalidation message.
const keysPerPush = 1000

// appendUntold appends the pending invalidations.
func appendUntold(dst []byte, tr *tracker) []byte {
	keys, all := tr.take()
	if all {
		return appendInvalidation(dst, nil)
	}
	for len(keys) > 0 {
		n := min(len(keys), keysPerPush)
		dst = appendInvalidation(dst, keys[:n])
		keys = keys[n:]
	}
	return dst
}

// appendInvalidation appends an invalidation message for keys. Without keys it
// invalidates everything.
func appendInvalidation(dst []byte, keys [][]byte) []byte {
	dst = resp.AppendPush(dst, 2)
	dst = resp.AppendBulkString(dst, "invalidate")
	if len(keys) == 0 {
		return resp.AppendNull(dst)
	}
	dst = resp.AppendArray(dst, len(keys))
	for _, key := range keys {
		dst = resp.AppendBulk(dst, key)
	}
	return dst
}

// cached returns the keys that the client may cache with the reply to a command. loose
// means that tracking them is useless: the reply may be old, or may depend on keys that
// the command does not name.
func (c *client) cached(p *kv.Prepared) (keys [][]byte, loose bool) {
	m := &c.state.tracking
	if !m.on || m.optIn && !m.caching || m.optOut && m.caching {
		return nil, false
	}
	return p.Reads()
}

// untracked invalidates keys directly after a reply that is ready to be sent. The reply
// came from another member, or from this one while it may lag. Neither can report later
// changes of the keys.
func (c *client) untracked(keys [][]byte) {
	if c.tracker == nil || len(keys) == 0 {
		return
	}
	c.hold()
	for _, key := range keys {
		c.tracker.invalidate(key)
	}
}
