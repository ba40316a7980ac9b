package remote

import "diskv/internal/redis/resp"

// ReplicaTLSObstacle returns the reason why a Redis cannot follow a primary with TLS, and its remedy. Both are empty
// if it can, or does not show its settings. It needs no TLS port for that, but refuses tls-replication without these files.
func ReplicaTLSObstacle(ask func(words ...string) (resp.Value, error)) (obstacle, remedy string) {
	reply, err := ask("CONFIG", "GET", "tls-*")
	if err != nil {
		return "", ""
	}
	settings := Pairs(reply)
	if _, has := settings["tls-replication"]; !has {
		return "has no TLS", "run the switch over a port without TLS, and name that with --via"
	}
	if settings["tls-cert-file"] == "" || settings["tls-key-file"] == "" || settings["tls-ca-cert-file"]+settings["tls-ca-cert-dir"] == "" {
		return "has no certificates", "set its tls-cert-file and tls-key-file, and give it the CA certificate of the members in tls-ca-cert-file"
	}
	return "", ""
}
