package handlers

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/server/internal/clientlist"
	"diskv/server/internal/command"
)

// This file has the commands that describe and close connections.

func clientInfo(c *Client, _ [][]byte) {
	c.session.Show()
	c.reply(resp.AppendVerbatim(nil, "txt", c.session.Info().String()+"\n"))
}

// clientList implements CLIENT LIST [filter ...].
func clientList(c *Client, args [][]byte) {
	if len(args) == 3 {
		c.fail(errSyntax)
		return
	}
	filter, ok := parseFilter(c, args[2:])
	if !ok {
		return
	}
	var w strings.Builder
	for _, info := range neighbours(c, filter) {
		w.WriteString(info.String())
		w.WriteByte('\n')
	}
	for _, reply := range askOthers(c, args) {
		if reply.Kind == resp.KindVerbatim {
			w.Write(reply.Str)
		}
	}
	c.reply(resp.AppendVerbatim(nil, "txt", w.String()))
}

// clientKill implements CLIENT KILL address, and CLIENT KILL filter [filter ...].
func clientKill(c *Client, args [][]byte) {
	old := len(args) == 3
	options := slices.Concat(command.Args("SKIPME", "yes"), args[2:])
	if old {
		options = append(command.Args("ADDR"), args[2])
	}
	filter, ok := parseFilter(c, options)
	if !ok {
		return
	}
	var n int64
	var killed []*Client
	for o := range neighbours(c, filter) {
		n++
		if o == c {
			c.conn.Dismiss()
			c.conn.Quit() // after the reply
		} else {
			o.conn.HangUp()
			killed = append(killed, o)
		}
	}
	awaitEnd(killed)
	var failure string
	if !filter.HasAllIDs(n) {
		var more int64
		more, failure = killAtOthers(c, args, filter)
		n += more
	}
	switch {
	case failure != "" && !filter.HasAllIDs(n) && !filter.HasAddress(n):
		c.fail(fmt.Sprintf("ERR CLIENT KILL has closed %d connections, but others may stay open %s", n, failure))
	case !old:
		c.integer(n)
	case n == 0:
		c.fail("ERR No such client")
	default:
		c.ok()
	}
}

// killAtOthers passes CLIENT KILL on to the other members, and counts the connections that they close. An operator who
// has revoked a password relies on the reply, so failure tells where the command has had no effect, and what to do.
func killAtOthers(c *Client, args [][]byte, filter clientlist.Filter) (closed int64, failure string) {
	router := c.member.Router
	if !c.session.HasGroup() || !c.session.CountsAll() {
		return 0, ""
	}
	siblings := router.Siblings()
	var strangers []string
	if !filter.NamesIDs() { // an id is unique only in its group
		strangers = router.OtherGroups()
	}
	others := slices.Concat(siblings, strangers)
	if len(others) > 0 && !c.session.MayAskGroup() {
		return 0, "at the other members, because no leader has confirmed this login: repeat the command when the group has a leader"
	}
	var missing []string
	for i, reply := range append(router.AskMembers(siblings, delegated(c, args)), router.AskMembers(strangers, delegatedTo(c, 0, args))...) {
		foundNobody := reply.Err() != nil && strings.HasPrefix(string(reply.Str), "ERR No such ") // client, or user
		if reply.Kind == resp.KindInt || reply.Kind == resp.KindSimple || foundNobody {
			closed += reply.Int + int64(boolInt(reply.Kind == resp.KindSimple))
		} else {
			missing = append(missing, others[i])
		}
	}
	if len(missing) > 0 {
		failure = "at " + strings.Join(missing, ", ") + ", which has not confirmed it: see diskvctl status, and repeat the command when all members are up"
	}
	return closed, failure
}

// parseFilter reads the filter of a command, or answers with an error.
func parseFilter(c *Client, args [][]byte) (_ clientlist.Filter, ok bool) {
	hasUser := func(name string) bool { return c.member.Users.Roster().Named(name) != nil }
	filter, refusal := clientlist.Parse(&clientlist.Asker{ID: c.session.ID, Databases: c.member.Cluster.Databases(), HasUser: hasUser}, args)
	if refusal != "" {
		c.fail(refusal)
	}
	return filter, refusal == ""
}

// neighbours yields the connections that CLIENT LIST and KILL cover at this member: those of
// clients at the same port that pass the filter.
func neighbours(c *Client, filter clientlist.Filter) iter.Seq2[*Client, *clientlist.Info] {
	c.session.Show()
	return func(yield func(*Client, *clientlist.Info) bool) {
		for _, o := range c.member.clients.all() {
			if o.session.Sentinel != c.session.Sentinel || o.session.FromMember() || o.conn.Closed() {
				continue
			}
			if info := o.session.Info(); filter.Includes(info) && !yield(o, info) {
				return
			}
		}
	}
}

// killPatience limits the wait of CLIENT KILL for commands that have begun. A group without a leader cannot end them.
const killPatience = 200 * time.Millisecond

// awaitEnd waits for killed clients, so that no write of theirs appears after the reply to CLIENT KILL.
func awaitEnd(killed []*Client) {
	late := time.After(killPatience)
	for _, c := range killed {
		select {
		case <-c.conn.Released():
		case <-late:
			return
		}
	}
}
