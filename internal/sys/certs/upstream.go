package certs

import (
	"crypto/tls"
	"errors"
	"strings"

	"diskv/internal/sys/conf"
)

// sourceFlags turns the names of a program's own TLS flags into those for the source.
var sourceFlags = strings.NewReplacer("--tls-", "--source-")

// LoadUpstream reads the files for a connection to the source of REPLICAOF or of a move. The program's own
// files, which may be nil, replace those that f does not name.
func (f Files) LoadUpstream(own *Source) (*tls.Config, error) {
	if (f.Cert == "") != (f.Key == "") {
		return nil, errors.New("a certificate for the source needs both --source-cert-file and --source-key-file")
	}
	config, err := f.Load()
	if err != nil {
		var problems conf.Problems
		problems.Add(err)
		for i, each := range problems {
			problems[i] = errors.New(sourceFlags.Replace(each.Error()))
		}
		return nil, problems.Err()
	}
	if own == nil {
		return config, nil
	}
	defaults := own.Config()
	if f.Cert == "" {
		config.Certificates = defaults.Certificates
	}
	if f.CA == "" {
		config.RootCAs = defaults.RootCAs
	}
	return config, nil
}
