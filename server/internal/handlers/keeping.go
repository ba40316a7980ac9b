package handlers

import (
	"diskv/internal/redis/resp"
	"diskv/internal/redis/resume"
	"diskv/internal/sys/iolock"
	"diskv/server/internal/command"
	"diskv/server/route"
)

// The members keep their messages only while one of them has a subscriber (package resume). This file has their commands for that.

var keepCommand = command.Args("DISKV.MEMBER", "KEEP")

// keeping starts that for the first subscriber of a proxy, at level 0.7.
type keeping struct{ mu iolock.Mutex }

// begin returns when all members that answer keep their messages, and this one knows their sources. So the subscriber can
// resume from its confirmation on.
func (k *keeping) begin(m *Member) {
	if !m.Broker.MustAsk() {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if !m.Broker.MustAsk() {
		return
	}
	for _, reply := range m.Router.AskSiblings(keepCommand) {
		if id, ok := parseProcessID(reply.Str); ok {
			m.Broker.Announced(id)
		}
	}
	m.Broker.Asked()
}

// Announcer returns the function for [pubsub.Broker.OnAnnouncement].
func Announcer(router *route.Router) func(resume.ID, bool) {
	return func(id resume.ID, hasFollowers bool) {
		siblings := router.Siblings()
		if hasFollowers {
			router.RelayNotice(siblings, resp.AppendCommand(nil, keepCommand...))
		}
		router.RelayNotice(siblings, resp.AppendCommand(nil, []byte("DISKV.MEMBER"), []byte("PUBLISHED"), id.Append(nil)))
	}
}

func memberKeep(c *Client, _ [][]byte) { c.replies.Bulk(c.member.Broker.Keep().Append(nil)) }

// memberPublished implements DISKV.MEMBER PUBLISHED. Its reply is that of a message without receivers.
func memberPublished(c *Client, args [][]byte) {
	id, ok := parseProcessID(args[2])
	if !ok {
		c.fail("ERR DISKV.MEMBER PUBLISHED needs the id of a message")
		return
	}
	c.member.Broker.Announced(id)
	c.integer(0)
}

func memberSightings(c *Client, _ [][]byte) { c.replies.Raw(c.member.Recovery.AppendSightings(nil)) }

func memberMessages(c *Client, args [][]byte) {
	id, ok := parseProcessID(args[2])
	if !ok {
		c.fail("ERR DISKV.MEMBER MESSAGES needs the id of a message")
		return
	}
	c.replies.Raw(c.member.Recovery.AppendMessages(nil, id))
}

func parseProcessID(b []byte) (_ resume.ID, ok bool) {
	id, err := resume.ParseID(b)
	return id, err == nil && id.Source >= resume.FirstProcess
}
