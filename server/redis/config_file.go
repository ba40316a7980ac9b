package redis

import (
	"bytes"
	"time"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/internal/admin"
	"diskv/server/internal/command"
	"diskv/server/internal/handlers"
)

// CheckFiles reports the faults in the directives and the ACL file of complete options.
func CheckFiles(o *config.Options) error {
	_, err := ExamineFiles(o)
	return err
}

// ExamineFiles is CheckFiles with remarks on valid directives, such as those without effect.
func ExamineFiles(o *config.Options) (remarks []string, _ error) {
	file, err := admin.ReadFile(o, handlers.TableOf(o).Catalog)
	return file.Remarks(), err
}

// IsSetting reports whether a config file may have a setting with a name in lower case.
func IsSetting(name string) bool { return admin.IsSetting(name) }

// adoptFiles applies the member's own settings from its files. It returns the commands that rename-command has removed.
func (srv *Server) adoptFiles() (removed []*kv.Spec, _ error) {
	file, err := admin.ReadFile(srv.opts, srv.commands.Catalog)
	if err != nil {
		return nil, err
	}
	srv.admin.Adopt(file)
	for _, name := range file.Removed() {
		if spec, ok := srv.commands.Lookup([]byte(name)); ok {
			removed = append(removed, spec)
		}
	}
	return removed, nil
}

// shareInterval is the time between two attempts to reach the leader with the member's files.
const shareInterval = 20 * time.Millisecond

// shareFiles gives the group the users and settings that have changed in the member's files. Until
// then the roster is not loaded, so no client gets ahead of them.
func (srv *Server) shareFiles() {
	if !srv.admin.Shares() {
		return
	}
	for waited := time.Duration(0); ; {
		if srv.users.CaughtUp() {
			if srv.knowsLevel(waited) {
				break
			}
			waited += shareInterval
		}
		if !srv.rest(shareInterval) {
			return
		}
	}
	err := srv.users.ShareFiles(func(lost bool) error {
		return srv.admin.Share(lost, func() *acl.Users { return srv.users.Roster().Applied }, srv.executeAsMember)
	})
	if err != nil {
		srv.node.Fail(err)
	}
}

// knowsLevel reports whether a new group has reached its first feature level, which some settings
// need. A sharded one gets it from its shardmasters, and they may be absent.
func (srv *Server) knowsLevel(waited time.Duration) (known bool) {
	v := srv.router.View()
	if srv.router.View().Sharded() {
		return v.Level == release.Current || v.Placed != nil || waited > srv.opts.Replica.RequestTimeout
	}
	_ = srv.node.Do(func(r *replica.Replica) { known = !r.Founding() && r.Levels().Group == v.Level })
	return known
}

// executeAsMember executes a command that may run twice, until it has a final reply and this member
// has applied it. It returns false if the member stops.
func (srv *Server) executeAsMember(args [][]byte) (reply resp.Value, running bool) {
	for {
		p, refusal := kv.Prepare(args)
		if refusal != nil {
			return command.ErrorValue(command.ErrorText(refusal)), true
		}
		p.Command.User = kv.Member
		srv.router.Forward([]*kv.Prepared{&p}, func(_ int, v resp.Value) { reply = v })
		final := bytes.HasPrefix(reply.Str, []byte("ERR "))
		if reply.Err() == nil {
			final = srv.users.CaughtUp()
		}
		if final {
			srv.handlers.CatchUp(srv.users.Patience())
			return reply, !srv.pool.Stopping()
		}
		if !srv.rest(shareInterval) {
			return reply, false
		}
	}
}

// rest waits for a time, and reports whether the member still runs.
func (srv *Server) rest(d time.Duration) bool {
	select {
	case <-time.After(d):
		return !srv.pool.Stopping()
	case <-srv.node.Done():
	case <-srv.pool.Closed():
	}
	return false
}
