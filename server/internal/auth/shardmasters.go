package auth

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/sys/iolock"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// The shardmasters can move shards and forfeit a group, so a password that the cluster has revoked must not open them. Their
// state has no users. Instead each keeps the newest login of the default user that it has heard of, in a file.
//
//  1. A revocation succeeds only when a majority of the shardmasters has stored it.
//  2. A shardmaster asks the others before it checks a password. So one that reaches a majority knows each such revocation.
//  3. The leader of each group repeats its login. That covers config files, lost disks, restores and upgrades.

// login is the part of the default user that decides on AUTH. At a shardmaster that user may always do everything.
type login struct {
	rank  [3]int64 // in the cluster's order of changes; zero: nobody has changed it, so --password-file holds
	rules []string // on or off, and nopass or the hashes
}

// String returns the form in messages and on disk, such as "0 1767366245000 1 on #5e88".
func (l login) String() string {
	return fmt.Sprint(l.rank[0], l.rank[1], l.rank[2]) + " " + strings.Join(l.rules, " ")
}

func parseLogin(text string) (l login, _ error) {
	if _, err := fmt.Sscan(text, &l.rank[0], &l.rank[1], &l.rank[2]); err != nil {
		return l, fmt.Errorf("invalid login: %w", err)
	}
	l.rules = slices.DeleteFunc(strings.Fields(text), isNoLoginRule)
	return l, nil
}

func isNoLoginRule(rule string) bool {
	return rule != "on" && rule != "off" && rule != "nopass" && rule[0] != '#'
}

// learnedLogin is the newest login that a shardmaster knows.
type learnedLogin struct {
	mu iolock.Mutex
	login
}

// users returns the users of a shardmaster with this login.
func (l login) users() (*acl.Users, error) {
	if l.rules == nil {
		return acl.New(), nil
	}
	users, refusal := acl.New().Set(acl.Default, append([]string{"resetpass"}, l.rules...), nil)
	if refusal != "" {
		return nil, errors.New("invalid login: " + refusal)
	}
	return users, nil
}

// recallLogin loads the login of a starting shardmaster, and returns its users.
func (u *Users) recallLogin() *acl.Users {
	text, inherited, err := u.node.Dir().Login()
	if text != "" {
		u.learned.login, err = parseLogin(text)
	}
	users, invalid := u.learned.users()
	if err := errors.Join(err, invalid); err != nil {
		u.node.Logger().Warn("the cluster's password is unreadable, so this shardmaster admits nobody until it has learned it again", "error", err)
		u.learned.login = login{rules: []string{"off"}}
		users, _ = u.learned.users()
		inherited = true
	}
	if inherited { // it holds until a group speaks, which may have gone back to older users
		u.learned.rank = [3]int64{-1}
	}
	return users
}

// ExchangeLogin takes the newest of some logins at a shardmaster, and returns the present one.
func (u *Users) ExchangeLogin(offers [][]byte) (string, error) {
	if !u.opts.Shardmaster() || u.opts.ClusterSecret == "" {
		return "", errors.New("only a shardmaster with a cluster secret takes a login")
	}
	u.learned.mu.Lock()
	defer u.learned.mu.Unlock()
	for _, offer := range offers {
		if err := u.learn(string(offer)); err != nil {
			return "", err
		}
	}
	return u.learned.String(), nil
}

// learn stores and publishes a login if it is newer. The caller holds the mutex.
func (u *Users) learn(text string) error {
	l, err := parseLogin(text)
	if err != nil || l.rules == nil || slices.Compare(l.rank[:], u.learned.rank[:]) <= 0 {
		return err
	}
	users, err := l.users()
	if err != nil {
		return err
	}
	u.publish(users, true) // also if the disk fails
	if err := u.node.Dir().StoreLogin(l.String()); err != nil {
		return err
	}
	u.learned.login = l
	return nil
}

// askForLogin learns the logins of the other shardmasters.
func (u *Users) askForLogin() (answered bool) {
	for _, reply := range u.router.AskSiblings(resp.Words("DISKV.MEMBER LOGIN")) {
		if reply.Kind == resp.KindBulk {
			_, _ = u.ExchangeLogin([][]byte{reply.Str}) // the groups report a failure
		}
	}
	return true
}

// tellShardmasters sends the group's login to the shardmasters, and reports whether a majority has it.
func (u *Users) tellShardmasters() (confirmed bool) {
	var l login
	var user *acl.User
	if u.node.DoBetweenCommands(func(r *replica.Replica) { user, l.rank = node.StoreOf(r).Logins().Default() }) != nil {
		return false
	}
	l.rules = slices.DeleteFunc(strings.Fields(user.Line()), isNoLoginRule)
	if !slices.Contains(l.rules, "off") && !isOperator(user) {
		return true
	}
	masters := u.router.Shardmasters()
	replies := u.router.AskMembers(masters, resp.Words("DISKV.MEMBER LOGIN ?", l.String()))
	replies = slices.DeleteFunc(replies, func(v resp.Value) bool { return v.Kind != resp.KindBulk })
	return len(replies) > len(masters)/2
}

// isOperator reports whether a user could give itself any right. The password of another user must not open the shardmasters.
func isOperator(user *acl.User) bool {
	return kv.ForSetUser.Check(user, nil, kv.NewMatcher(math.MaxInt32)).Reason == acl.Allowed
}

// spreadLogin gives the shardmasters the result of DISKV.ACL with these arguments. It returns false if they may lack it.
func (u *Users) spreadLogin(args [][]byte) bool {
	ofDefault := bytes.EqualFold(args[0], []byte("LOAD")) || bytes.EqualFold(args[0], []byte("SETUSER")) && string(args[1]) == acl.Default
	if !ofDefault || u.opts.ClusterSecret == "" {
		return true
	}
	deadline := time.Now().Add(u.Patience())
	for !u.tellShardmasters() {
		if time.Now().After(deadline) || u.stopping() {
			return false
		}
		time.Sleep(Interval)
	}
	return true
}

// remindInterval is the time between two repetitions of a group's login.
const remindInterval = 2 * time.Second

// RemindShardmasters repeats the login whenever this member leads a group of a cluster. It returns when the node has ended.
func (u *Users) RemindShardmasters() {
	if u.opts.Shardmaster() || u.opts.ClusterSecret == "" {
		return
	}
	for {
		select {
		case <-u.ended:
			return
		case <-u.closed:
			return
		case <-time.After(time.Until(time.Now().Truncate(remindInterval).Add(remindInterval))): // with the monitor, so an idle process wakes once
		}
		if u.leading.Load() && u.router.View().InCluster() {
			u.tellShardmasters()
		}
	}
}
