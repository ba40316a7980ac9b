package config

import (
	"crypto/tls"
	"errors"
	"strings"

	"diskv/internal/sys/conf"
)

// sourceFlags turns the names of the member's own TLS flags into those for the source.
var sourceFlags = strings.NewReplacer("--tls-", "--source-")

// SourceTLSConfig returns the settings of a connection to the source of REPLICAOF. It reads the files
// each time. Those that SourceTLS does not name are the member's own.
func (o *Options) SourceTLSConfig() (*tls.Config, error) {
	files := o.SourceTLS
	if (files.Cert == "") != (files.Key == "") {
		return nil, errors.New("a certificate for the source needs both --source-cert-file and --source-key-file")
	}
	config, err := files.Load()
	if err != nil {
		var problems conf.Problems
		problems.Add(err)
		for i, each := range problems {
			problems[i] = errors.New(sourceFlags.Replace(each.Error()))
		}
		return nil, problems.Err()
	}
	if o.certificates == nil {
		return config, nil
	}
	own := o.certificates.Config()
	if files.Cert == "" {
		config.Certificates = own.Certificates
	}
	if files.CA == "" {
		config.RootCAs = own.RootCAs
	}
	return config, nil
}
