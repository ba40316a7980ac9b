package proxy

// An address of the options may be stale, and belong to an unrelated cluster now. A restore from a backup also gives the group a new
// cluster id. The proxy must follow the restore, and must never send a write or a password to the unrelated cluster.
//
// So it takes another cluster only if its own does not answer, it has never seen both run at the same time, and the other one has taken
// the place of its own: most given addresses that were members of its own now answer with the other one.
//
// A restore to other addresses, or while an old member still runs, therefore needs a restart of the proxy. At its start the proxy
// has only the given addresses to go by, so the operator should remove stale ones.

// noteCluster notes what an answer from the proxy's own cluster proves about its address, and about other clusters.
func (m *Members) noteCluster(who *member) {
	if m.cluster == "" || who.cluster != m.cluster {
		return
	}
	if who.ready {
		who.wasOwn = true
		who.ownRoster = who.roster
		m.ownRoster = who.roster
	}
	for _, other := range m.all {
		if m.answers(other) && m.isForeign(other) {
			m.strangers[other.cluster] = true
		}
	}
}

func (m *Members) isForeign(who *member) bool {
	return who != nil && m.cluster != "" && who.cluster != "" && who.cluster != m.cluster
}

// adopt takes the first cluster, or one that has replaced it. Of several, it takes the one with the most given addresses.
// Only such an address is trusted with passwords. A member that works without being ready can at least name the others.
func (m *Members) adopt() {
	var best *member
	most := 0
	for _, who := range m.all {
		if !who.probed && m.now < firstChoice {
			return
		}
		if !who.given || !m.answers(who) || !who.ready && !who.works || m.cluster != "" && !m.isReplacedBy(who.cluster) {
			continue
		}
		n := m.countGiven(func(other *member) bool { return m.answers(other) && other.cluster == who.cluster })
		if n > most || n == most && who.ready && !best.ready {
			best, most = who, n
		}
	}
	if best == nil {
		return
	}
	m.cluster = best.cluster
	m.learned = false
	for _, who := range m.all {
		who.wasOwn = false
	}
	m.use(best)
	m.noteCluster(best)
	m.sides = sides{}
	for _, who := range m.all {
		m.noteMove(who)
	}
}

// isReplacedBy reports whether a cluster has taken the place of the proxy's own. An address that the group may have given up proves nothing.
func (m *Members) isReplacedBy(cluster string) bool {
	known := m.countGiven(func(who *member) bool { return who.wasOwn })
	taken := m.countGiven(func(who *member) bool {
		return who.wasOwn && who.ownRoster == m.ownRoster && m.answers(who) && who.cluster == cluster
	})
	return !m.strangers[cluster] && 2*taken > known
}

func (m *Members) countGiven(fits func(*member) bool) (n int) {
	for _, who := range m.all {
		if who.given && fits(who) {
			n++
		}
	}
	return n
}

// Cluster returns the id of the cluster that the proxy serves, or nothing.
func (m *Members) Cluster() string { return m.cluster }

// Foreign returns the addresses whose last answer was that of another cluster.
func (m *Members) Foreign() (addresses []string) {
	for _, who := range m.all {
		if m.isForeign(who) {
			addresses = append(addresses, who.address)
		}
	}
	return addresses
}
