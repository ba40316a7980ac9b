package config

import "crypto/tls"

// SourceTLSConfig returns the settings of a connection to the source of REPLICAOF. It reads the files
// each time. Those that SourceTLS does not name are the member's own.
func (o *Options) SourceTLSConfig() (*tls.Config, error) {
	return o.SourceTLS.LoadUpstream(o.certificates)
}
