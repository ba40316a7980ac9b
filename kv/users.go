package kv

import (
	"hash/crc32"

	"diskv/internal/acl"
	"diskv/internal/resp"
	"diskv/internal/wire"
)

// workUsers is the work of the largest edit of the users, beside its arguments.
const workUsers = 16 << 20

// Users returns the users of the group.
func (s *Store) Users() *acl.Users { return s.users }

// EditUsers returns the users after DISKV.ACL with these arguments, of which there are at
// least two:
//
//	SETUSER name [rule ...]
//	DELUSER name ...
//	CHANNELS allchannels | resetchannels
//	FIRST hash
func EditUsers(users *acl.Users, args [][]byte, known acl.Catalog) (_ *acl.Users, refusal string) {
	words := make([]string, len(args)-1)
	for i, arg := range args[1:] {
		words[i] = string(arg)
	}
	switch {
	case is(args[0], "SETUSER"):
		return users.Set(words[0], words[1:], known)
	case is(args[0], "DELUSER"):
		return users.Delete(words)
	case is(args[0], "CHANNELS"):
		return users.WithAllChannels(is(args[1], "ALLCHANNELS")), ""
	case is(args[0], "FIRST"):
		return users.WithFirstPassword(words[0]), ""
	}
	return nil, errSyntax
}

// editUsers implements DISKV.ACL. It replies with the new version and the number of deleted
// users. No transaction or script contains it, so it needs no journal.
func editUsers(c *call) {
	work := workUsers
	for _, arg := range c.args {
		work += workVisit + workHash*len(arg)
	}
	if c.checking() || !c.spend(work) {
		return
	}
	next, refusal := EditUsers(c.s.users, c.args[1:], nil)
	if refusal != "" {
		c.fail(refusal)
		return
	}
	deleted := max(len(c.s.users.All())-len(next.All()), 0)
	c.s.users = next
	c.s.noteEffect(next.Version<<32 ^ uint64(next.Bytes()) ^ uint64(crc32.Checksum(c.args[2], castagnoli)))
	c.out = resp.AppendInt(resp.AppendInt(resp.AppendArray(c.out, 2), int64(next.Version)), int64(deleted))
}

// users adds the record of the users, unless nobody has edited them.
func (w *recordWriter) users(users *acl.Users) {
	if users.Version != 0 {
		w.begin(recordUsers)
		w.buf = users.Append(w.buf)
		w.flush()
	}
}

func (r *restorer) users(in *wire.Reader, count uint32) {
	if r.s.users = acl.Decode(in); count != 0 || r.s.users.Version == 0 {
		in.Fail(errEntry)
	}
}
