package admin

import (
	"slices"
	"strings"

	"diskv/internal/redis/acl"
)

// refusedSettings ask for something that diskv does not do. To ignore them would weaken
// security, or mislead.
func refusedSettings() []setting {
	return []setting{
		only("bind-source-addr", "", "diskv cannot choose the source address of its connections: use a route of the system, and remove the setting"),
		only("cluster-databases", "1", "a sharded cluster of diskv has one database: use a plain group for more"),
		only("import-mode", "no", "diskv always expires and evicts keys: use diskvctl import or REPLICAOF"),
		only("preload-file", "", "diskv loads no file of Redis at its start: remove the setting, and run diskvctl import with that file"),
		only("rdma-port", "0", "diskv has no RDMA: use port"),
		sourceSetting(),
		only("socket-mark-id", "0", "diskv does not mark its sockets: let the firewall match its user or port, and remove the setting"),
		only("tls-alt-cert-file", "", noSecondCertificate),
		only("tls-alt-key-file", "", noSecondCertificate),
		only("tls-alt-key-file-pass", "", noSecondCertificate).conceal(),
		only("tls-auth-clients-user", "off", "diskv does not log clients in by their certificates: give the users passwords, and remove the setting"),
		only("tls-ca-cert-dir", "", "diskv reads CA certificates from one file: join them in tls-ca-cert-file"),
		only("tls-ciphers", "", fixedCiphers),
		only("tls-ciphersuites", "", fixedCiphers),
		only("tls-client-cert-file", "", oneCertificate),
		only("tls-client-key-file", "", oneCertificate),
		only("tls-client-key-file-pass", "", oneCertificate).conceal(),
		only("tls-expected-peer-name", "", "diskv checks a certificate against the host that it dials, and members by the cluster secret: remove the setting"),
		only("tls-groups", "", fixedCiphers),
		only("tls-key-file-pass", "", "diskv reads no encrypted keys: decrypt the key with openssl pkey, and remove the setting").conceal(),
		remembered("tls-protocols", "", spellProtocols).words(),
	}
}

// refusedDirectives have the reason against the lines of a config file that are no settings.
var refusedDirectives = map[string]string{
	"loadmodule": "diskv loads no modules: remove the line; MODULE LIST names those that it has built in",
	"replicaof":  sourceInFile,
	"role":       acl.NoRoles + ", and remove the line",
	"slaveof":    sourceInFile,
	"sentinel":   "this is a file of Redis Sentinel, which a group does not need: give the file of the server, and see sentinel-listen",
}

const (
	sourceInFile        = "each start would replace the data of the whole group: remove the line, and send the command REPLICAOF once"
	fixedCiphers        = "diskv cannot restrict its ciphers, which are the secure defaults of Go: remove the setting"
	noSecondCertificate = "a member presents only tls-cert-file: put the certificate there that all clients accept, and remove the setting"
	oneCertificate      = "a member presents tls-cert-file also as a client: remove the setting"
)

// only returns a setting that accepts one value, which describes diskv.
//
//go:noinline
func only(name, value, reason string) setting {
	return remembered(name, value, func(given string) (string, string) {
		if !strings.EqualFold(given, value) {
			return "", reason
		}
		return value, ""
	})
}

// sourceSetting returns the setting replicaof. CONFIG SET takes only the empty value, and only while that is true.
func sourceSetting() setting {
	p := only("replicaof", "", "send the command REPLICAOF").or("slaveof").words().showing(getSource)
	setEmpty := p.set
	p.set = func(s *Service, value []byte) (func(), string) {
		if s == nil || len(value) > 0 {
			return setEmpty(s, value)
		}
		source := getSource(s)
		if source != "" {
			return nil, "send the command REPLICAOF NO ONE"
		}
		return setEmpty(s, value)
	}
	return p
}

// spellProtocols accepts the lists that allow all versions of TLS that diskv speaks.
func spellProtocols(value string) (shown, wrong string) {
	versions := strings.Fields(strings.ToLower(value))
	if len(versions) > 0 && (!slices.Contains(versions, "tlsv1.2") || !slices.Contains(versions, "tlsv1.3")) {
		return "", "diskv always accepts TLSv1.2 and TLSv1.3: name both, or remove the setting"
	}
	return value, ""
}
