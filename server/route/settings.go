package route

import (
	"context"
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
)

// A stateless member serves its clients by forwarding, for as long as its copy takes. Its empty store has the settings of the
// first release, and libraries ask for the version only once. So its view has some of the leader's settings. It lacks standalone-replies:
// a member that cannot know whether its group follows a source must not call itself a master.

// shownSettings are those settings.
type shownSettings struct {
	redisVersion     release.RedisVersion
	replicatePublish bool
	clusterScope     bool
}

// Their names.
const (
	redisVersionName     = "redis-version"
	replicatePublishName = "replicate-publish"
	scopeName            = "keyspace-scope"
)

// settingsPause is the time between two questions for them.
const settingsPause = 200 * time.Millisecond

// leadersSettings are the settings that a stateless member has got from its leader.
type leadersSettings struct {
	shown *shownSettings // nil: none yet; used by the loop only
	known chan struct{}  // closed when the view has them
}

// of returns the settings of a store, or the leader's while the member is stateless.
func (l *leadersSettings) of(store *kv.Store, stateless bool) shownSettings {
	if stateless && l.shown != nil {
		return *l.shown
	}
	return shownSettings{store.Settings().RedisVersion, store.Settings().ReplicatePublish != 0, store.ClusterScope()}
}

// followSettings asks the leader for its settings if this member turns out to be stateless.
func (rt *Router) followSettings() {
	defer close(rt.leadersSettings.known)
	for {
		v := rt.View()
		var again <-chan time.Time
		if v.Stateless && v.following {
			if answered := rt.askForSettings(); answered {
				return
			}
			again = time.After(settingsPause)
		}
		select {
		case <-v.changed:
		case <-again:
		case <-rt.ctx.Done():
			return
		}
	}
}

// askForSettings asks the leader once, and reports whether it has answered.
func (rt *Router) askForSettings() bool {
	reply := rt.QueryLeader(queryTimeout, [][]byte{[]byte("CONFIG"), []byte("GET"), []byte(redisVersionName), []byte(replicatePublishName), []byte(scopeName)})
	if reply.Kind == 0 || reply.Err() != nil {
		return false
	}
	var shown shownSettings
	for pair := range slices.Chunk(reply.Elems, 2) {
		shown.take(pair)
	}
	_ = rt.node.Do(func(r *replica.Replica) { // it fails only if the member stops
		rt.leadersSettings.shown = &shown
		rt.Publish(r)
	})
	return true
}

// AwaitSettings waits until the view of a stateless member has the settings of its group, for at most the time of an election
// since it has had no leader, or has found one. It is not meant for embedding.
func (rt *Router) AwaitSettings() {
	v := rt.View()
	if !v.Stateless {
		return
	}
	since := max(v.leaderless, v.LeaderSince)
	select {
	case <-rt.leadersSettings.known:
	case <-time.After(since + electionPatience*rt.opts.Replica.ElectionTimeout - rt.node.Uptime()):
	}
}

// take takes a name and its value from the reply to CONFIG GET.
func (s *shownSettings) take(pair []resp.Value) {
	if len(pair) < 2 {
		return
	}
	switch value := string(pair[1].Str); string(pair[0].Str) {
	case redisVersionName:
		if version, ok := release.ParseRedisVersion(value); ok {
			s.redisVersion = version
		}
	case replicatePublishName:
		s.replicatePublish = value == "yes"
	case scopeName:
		s.clusterScope = value == "cluster"
	}
}

// CoversAllGroups reports whether the members of the cluster forward, and answer a command on all keys for all groups.
// A shardmaster asks the first group that answers.
func (rt *Router) CoversAllGroups() bool {
	v := rt.View()
	if !rt.opts.Shardmaster() || v.Placed == nil {
		return v.Forwards && v.ClusterScope
	}
	for _, g := range v.Placed.Groups {
		ctx, cancel := context.WithTimeout(rt.ctx, queryTimeout)
		reply, err := rt.queryLinks.ask(ctx, g.Servers, [][]byte{[]byte("CONFIG"), []byte("GET"), []byte("forward"), []byte(scopeName)})
		cancel()
		if err == nil && len(reply.Elems) == 4 {
			return string(reply.Elems[1].Str) == "yes" && string(reply.Elems[3].Str) == "cluster"
		}
	}
	return false
}
