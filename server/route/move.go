package route

import (
	"time"

	proxies "diskv/internal/redis/relay"
	"diskv/internal/state/switchover"
	"diskv/kv"
)

// moveOf returns what proxies and Sentinel clients need to know about diskvctl migrate.
func moveOf(store *kv.Store) proxies.Move {
	s := store.Switchover()
	m := proxies.Move{Version: s.Version, Open: s.Phase != switchover.None}
	if s.Phase.Follows() {
		m.Primary = proxies.Primary{Address: s.Source, TLS: store.Source().Login.TLS}
	}
	switch s.Phase {
	case switchover.Returning: // the group is frozen, unless the tool has died
		m.Hold = 3 * time.Second
	case switchover.Restoring: // Redis accepts writes in a moment, but the phase lasts until its Sentinels are restored
		m.Hold = 300 * time.Millisecond
	default:
	}
	return m
}
