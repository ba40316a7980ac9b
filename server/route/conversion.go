package route

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/input"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/node"
	"diskv/shard"
	"diskv/shard/migrate"
)

// conversionTimeout limits the questions of one check or attempt to the shardmasters.
const conversionTimeout = 2 * queryTimeout

// ConversionReport is one member's view of a conversion.
type ConversionReport struct {
	Obstacles []string      // reasons why [Router.Convert] would refuse
	Misfits   []kv.Misfit   // calls that the group would refuse afterwards
	Covered   time.Duration // for which the member has counted them
}

// conversionState is the part of the group's state on which a conversion depends.
type conversionState struct {
	ConversionReport
	config *shard.Config // nil: none
	stored []string      // see [kv.Store.Shardmasters]
	formed bool          // as a sharded group
}

func (rt *Router) conversionState() (st conversionState, err error) {
	err = rt.node.Do(func(r *replica.Replica) {
		store := node.StoreOf(r)
		st.ConversionReport = ConversionReport{store.Obstacles(), store.ClusterCheck().Misfits(), store.ClusterCheck().Cover(rt.node.Uptime())}
		st.config, st.stored, st.formed = store.Migration().Config, store.Shardmasters(), store.Sharded() && !store.Converted()
	})
	return st, err
}

// CheckConversion is a dry run of [Router.Convert], for any member.
func (rt *Router) CheckConversion(shardmasters []string) (ConversionReport, error) {
	st, err := rt.conversionState()
	if err != nil {
		return ConversionReport{}, err
	}
	ctx, cancel := context.WithTimeout(rt.ctx, conversionTimeout)
	defer cancel()
	if st.formed || st.stored != nil {
		err = rt.checkReaddress(ctx, shardmasters, &st)
	} else if own := rt.ownObstacles(shardmasters); len(own) > 0 {
		st.Obstacles = append(st.Obstacles, own...)
	} else {
		_, err = rt.prepareConversion(ctx, shardmasters, false)
	}
	if err != nil {
		st.Obstacles = append(st.Obstacles, err.Error())
	}
	return st.ConversionReport, nil
}

// ownObstacles returns the options and users that would keep this member out of a cluster.
func (rt *Router) ownObstacles(shardmasters []string) (obstacles []string) {
	var open bool
	_ = rt.node.Do(func(r *replica.Replica) { open = node.StoreOf(r).Users().Get("").Accepts("") }) // the next step reports a stop
	if !rt.opts.Joinable() {
		obstacles = append(obstacles, "this node runs without --cluster-secret-file, so no other process can prove that it is a member: restart it with the --cluster-secret-file and --password-file of the shardmasters")
	}
	if open && rt.opts.Joinable() && rt.opts.ClusterSecret != "" {
		obstacles = append(obstacles, "the default user has no password, and this open group would open the others: set the password of the shardmasters with CONFIG SET requirepass")
	}
	own := rt.OwnGroup().Servers
	if i := slices.IndexFunc(own, func(address string) bool { return !config.Reachable(address, shardmasters) }); i >= 0 {
		obstacles = append(obstacles, "the group knows a member as "+own[i]+", which the shardmasters and other groups cannot dial: give its public address with diskvctl member move")
	}
	if i := slices.IndexFunc(shardmasters, func(address string) bool { return slices.Contains(own, address) }); i >= 0 {
		obstacles = append(obstacles, shardmasters[i]+" is a member of this group: name the processes of diskvd shardmaster")
	}
	return obstacles
}

// Convert makes this plain group the first group of some shardmasters. Only its leader does so.
// The refusal is empty once the shardmasters have confirmed the group. Otherwise it is an error
// reply, and TRYAGAIN invites a repetition. At a converted group, Convert stores new addresses of
// its shardmasters.
func (rt *Router) Convert(shardmasters []string) (refusal string) {
	if refusal := rt.leadsNow(); refusal != "" {
		return refusal
	}
	st, err := rt.conversionState()
	if err != nil {
		return "CLUSTERDOWN " + err.Error()
	}
	ctx, cancel := context.WithTimeout(rt.ctx, conversionTimeout)
	defer cancel()
	if !st.formed && st.stored == nil {
		refusal = rt.convertPlain(ctx, shardmasters, append(st.Obstacles, rt.ownObstacles(shardmasters)...))
	} else if err := rt.checkReaddress(ctx, shardmasters, &st); err != nil {
		refusal = "ERR " + err.Error()
	} else if !slices.Equal(st.stored, shardmasters) {
		refusal = rt.execute(kv.MigrationFormat.AppendShardmasters(nil, shardmasters))
	}
	if refusal != "" {
		return refusal
	}
	if known, err := rt.knownTo(ctx, shardmasters); err != nil {
		return "TRYAGAIN the group is sharded, but its shardmasters do not answer: " + err.Error()
	} else if !known {
		return "TRYAGAIN the group is sharded, and waits until the shardmasters reach it at " + strings.Join(rt.OwnGroup().Servers, ",")
	}
	return ""
}

// leadsNow returns a refusal unless this member leads, and has applied all that was chosen before.
func (rt *Router) leadsNow() (refusal string) {
	current := rt.readBarrier()
	switch v := rt.View(); {
	case current && v.Leading:
		return ""
	case v.following:
		return "MOVED 0 " + v.LeaderAddr
	}
	return "CLUSTERDOWN the group has no leader"
}

func (rt *Router) convertPlain(ctx context.Context, shardmasters, obstacles []string) (refusal string) {
	if len(obstacles) > 0 {
		return "ERR " + obstacles[0]
	}
	first, err := rt.prepareConversion(ctx, shardmasters, true)
	switch {
	case errors.As(err, new(passingError)):
		return "TRYAGAIN " + err.Error()
	case err != nil:
		return "ERR " + err.Error()
	}
	if v := rt.View(); v.Level >= release.ClusterForward {
		if refusal := rt.execute(kv.ForwardCommand(v.Forwards).Append(nil)); refusal != "" {
			return refusal
		}
	}
	refusal = rt.execute(kv.MigrationFormat.AppendConvert(nil, first, shardmasters))
	if refusal == "" {
		rt.node.Logger().Info("the group is now the first one of a sharded cluster", "shardmasters", strings.Join(shardmasters, ","))
	}
	return refusal
}

// checkReaddress returns the reason why a sharded group cannot have these addresses of shardmasters.
// An abandoned attempt leaves other shardmasters that know the group, so that alone proves nothing.
func (rt *Router) checkReaddress(ctx context.Context, shardmasters []string, st *conversionState) error {
	switch {
	case st.formed:
		return errors.New("this group has formed as a part of a sharded cluster: diskvctl shard join adds it")
	case slices.Equal(st.stored, shardmasters):
		return nil
	}
	cluster, err := rt.examineMasters(ctx, shardmasters)
	if err != nil {
		return err
	}
	known, err := rt.knownTo(ctx, shardmasters)
	if err != nil {
		return err
	}
	theirs, err := rt.askPatiently(ctx, shardmasters, [][]byte{[]byte("DISKV.SHARDS"), []byte("QUERY"), strconv.AppendUint(nil, st.config.Num, 10)})
	if err != nil {
		return err
	}
	brief, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	present := rt.Shardmasters()
	others := slices.ContainsFunc(present, func(address string) bool {
		id, _ := rt.identify(brief, address) // they may have moved
		return id["service"] == "shardmaster" && id["cluster_id"] != cluster
	})
	if !known || others || !bytes.Equal(theirs.Str, st.config.Append(nil)) {
		return fmt.Errorf("this group belongs to the shardmasters at %s already, and cannot change its cluster", strings.Join(present, ","))
	}
	return nil
}

// execute sends a command through the group's log.
func (rt *Router) execute(command []byte) (refusal string) {
	reply := rt.await(func(r *replica.Replica, t replica.Token) { r.Submit(t, command) })
	switch {
	case reply.Outcome != replica.Done:
		return "TRYAGAIN the group has lost its leader or is overloaded"
	case reply.Data[0] == byte(resp.KindError):
		return strings.TrimSpace(string(reply.Data[1:]))
	}
	return ""
}

// passingError is a failure that may end by itself, such as an election of the shardmasters.
type passingError struct{ error }

// prepareConversion returns config 1 of the shardmasters. Without join it stops before it would
// change them, and may return nil.
func (rt *Router) prepareConversion(ctx context.Context, shardmasters []string, join bool) (*shard.Config, error) {
	if _, err := rt.examineMasters(ctx, shardmasters); err != nil {
		return nil, err
	}
	c := migrate.Conversion{Group: rt.OwnGroup(), Incarnation: rt.node.Dir().Cluster()}
	for c.First() == nil && (join || !c.Joins()) {
		v, err := rt.askPatiently(ctx, shardmasters, c.Question())
		if err == nil {
			err = c.Answered(v)
		}
		if err != nil {
			return nil, err
		}
	}
	return c.First(), nil
}

// askPatiently asks the shardmasters a question that is safe to repeat, also during their election.
func (rt *Router) askPatiently(ctx context.Context, shardmasters []string, args [][]byte) (resp.Value, error) {
	for {
		v, err := rt.probeLinks.ask(ctx, shardmasters, args)
		if is := verdict.Of(v); err == nil && is != verdict.Again && is != verdict.Elsewhere && is != verdict.Unknown {
			if verdict.CodeOf(v.Err()) == "NOAUTH" {
				err = errors.New("the shardmasters have a cluster secret, and this group has none: all members of a cluster need the same --cluster-secret-file")
			}
			return v, err
		}
		select {
		case <-time.After(maxPause):
		case <-ctx.Done():
			return v, passingError{fmt.Errorf("the shardmasters do not answer: %w", cmp.Or(err, v.Err()))}
		}
	}
}

// knownTo reports whether the shardmasters have confirmed this group.
func (rt *Router) knownTo(ctx context.Context, shardmasters []string) (bool, error) {
	v, err := rt.askPatiently(ctx, shardmasters, migrate.AskStanding(rt.OwnGroup().ID, rt.node.Dir().Cluster()))
	return migrate.Knows(v), cmp.Or(err, v.Err())
}

// examineMasters checks that the addresses lead to all members of one group of shardmasters,
// because the state keeps them. It returns their cluster id.
func (rt *Router) examineMasters(ctx context.Context, shardmasters []string) (cluster string, err error) {
	identities, errs := make([]map[string]string, len(shardmasters)), make([]error, len(shardmasters))
	var asking sync.WaitGroup
	for i, address := range shardmasters {
		asking.Go(func() { identities[i], errs[i] = rt.identify(ctx, address) })
	}
	asking.Wait()
	if err := cmp.Or(errs...); err != nil {
		return "", err
	}
	seen := make(map[string]string)
	for i, id := range identities {
		address := shardmasters[i]
		switch {
		case id["service"] != "shardmaster":
			return "", fmt.Errorf("%s is a member of a %s group: name the processes of diskvd shardmaster", address, id["service"])
		case strings.Trim(id["cluster_id"], "0") == "":
			return "", fmt.Errorf("the shardmasters have not formed their group: run diskvctl init %s", address)
		case id["cluster_id"] != identities[0]["cluster_id"]:
			return "", fmt.Errorf("%s and %s are shardmasters of different clusters", shardmasters[0], address)
		case seen[id["member"]] != "":
			return "", fmt.Errorf("%s and %s are the same shardmaster", seen[id["member"]], address)
		case id["members"] != strconv.Itoa(len(shardmasters)):
			return "", fmt.Errorf("%s is one of %s shardmasters, not of %d: name all of them", address, id["members"], len(shardmasters))
		}
		seen[id["member"]] = address
	}
	if err := rt.checkMastersLevel(ctx, shardmasters); err != nil {
		return "", err
	}
	if err := rt.checkMastersKeys(ctx, shardmasters); err != nil {
		return "", err
	}
	return identities[0]["cluster_id"], rt.checkMastersArchive(ctx, shardmasters)
}

// checkMastersArchive refuses shardmasters that would end the backups of this group. A cluster
// returns only to the marks that they write.
func (rt *Router) checkMastersArchive(ctx context.Context, shardmasters []string) error {
	own := rt.node.Shared().Values
	archive := own[groupopt.Archive]
	if archive == "" {
		return nil
	}
	for _, address := range shardmasters {
		v, err := rt.askPatiently(ctx, []string{address}, resp.Words("CONFIG GET archive archive-retention"))
		err = cmp.Or(err, v.Err())
		if err != nil {
			return err
		}
		if len(v.Elems) != 4 || !mayBeOneArchive(string(v.Elems[1].Str), archive) {
			return fmt.Errorf("shardmaster %s has no archive or another one, so no later moment of this group could be restored:"+
				" start all shardmasters with its --archive", address)
		}
		if retention := string(v.Elems[3].Str); own.KeepsLonger(retention) {
			return fmt.Errorf("this group keeps its backups longer than the %s of the shardmasters: run diskvctl --addr %s option set %v %s",
				retention, address, groupopt.Retention, own[groupopt.Retention])
		}
	}
	return nil
}

// checkMastersKeys refuses shardmasters that lack the backup key of this group. All groups follow the shardmasters,
// and would archive the data of this one in plain text, or for another key.
func (rt *Router) checkMastersKeys(ctx context.Context, shardmasters []string) error {
	keys := rt.node.Shared().Values[groupopt.BackupKey]
	if keys == "" {
		return nil
	}
	v, err := rt.askPatiently(ctx, shardmasters, [][]byte{[]byte("CONFIG"), []byte("GET"), []byte(groupopt.BackupKey.String())})
	if err := cmp.Or(err, v.Err()); err != nil {
		return err
	}
	if len(v.Elems) != 2 || string(v.Elems[1].Str) != keys {
		return fmt.Errorf("this group encrypts its backups, but the shardmasters do not have its key: run diskvctl --addr %s option set %v %s", shardmasters[0], groupopt.BackupKey, keys)
	}
	return nil
}

// mayBeOneArchive reports whether the archives of two machines can be one. They may mount a directory at different paths.
func mayBeOneArchive(a, b string) bool {
	if input.IsBucket(a) || input.IsBucket(b) {
		return strings.TrimRight(a, "/") == strings.TrimRight(b, "/")
	}
	return a != "" && b != ""
}

// checkMastersLevel refuses shardmasters whose new groups would begin below the level of this one,
// and so get none of its shards.
func (rt *Router) checkMastersLevel(ctx context.Context, shardmasters []string) error {
	v, err := rt.askPatiently(ctx, shardmasters, [][]byte{[]byte("DISKV.UPGRADE")})
	err = cmp.Or(err, v.Err())
	if err != nil {
		return err
	}
	if own := rt.View().Level; len(v.Elems) != 2 || release.Level(v.Elems[0].Int) < own {
		return fmt.Errorf("the shardmasters lack feature level %v of this group: run diskvctl --addr %s upgrade finish", own, shardmasters[0])
	}
	return nil
}

// identify returns the fields of DISKV.ROUTES IDENTITY at the address of a shardmaster.
func (rt *Router) identify(ctx context.Context, address string) (map[string]string, error) {
	v, err := rt.probeLinks.call(ctx, address, askIdentity)
	if err != nil {
		return nil, passingError{fmt.Errorf("shardmaster %s must run, with the cluster secret and TLS of this group: %w", address, err)}
	}
	if v.Err() != nil {
		return nil, fmt.Errorf("%s is no shardmaster of this release: %w", address, v.Err())
	}
	fields := make(map[string]string)
	for i := 0; i+1 < len(v.Elems); i += 2 {
		fields[string(v.Elems[i].Str)] = string(v.Elems[i+1].Str)
	}
	return fields, nil
}

// AppendSetup appends the reply of [migrate.AppendSetup].
func (rt *Router) AppendSetup(dst []byte, id shard.GroupID, lineage, config uint64) ([]byte, error) {
	var reply []byte
	err := rt.node.Do(func(r *replica.Replica) { reply = migrate.AppendSetup(nil, node.StoreOf(r), id, lineage, config) })
	if err != nil {
		return dst, err
	}
	return append(dst, reply...), nil
}
