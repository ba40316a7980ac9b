// Package certs loads the files for TLS, follows their changes, and issues certificates.
package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"

	"diskv/internal/sys/conf"
	"diskv/internal/sys/input"
)

// Files are the paths of PEM files. Without CA the authorities of the system apply.
type Files struct{ Cert, Key, CA string }

// contents has the content of each of the [Files].
type contents struct{ cert, key, ca string }

func (f Files) read() (contents, error) {
	var problems conf.Problems
	read := func(flag, path string) string {
		if path == "" {
			return ""
		}
		b, err := os.ReadFile(path)
		if err != nil {
			problems.Add(fmt.Errorf("%s: %w", flag, err))
		}
		b, err = input.PEM(b)
		if err != nil {
			problems.Add(fmt.Errorf("%s %s: %w", flag, path, err))
		}
		return string(b)
	}
	c := contents{read("--tls-cert-file", f.Cert), read("--tls-key-file", f.Key), read("--tls-ca-file", f.CA)}
	return c, problems.Err()
}

// parse returns settings for both ends of a connection. Without session tickets, each
// connection meets the current certificates.
func (f Files) parse(c contents) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true}
	if f.Cert != "" || f.Key != "" {
		pair, err := tls.X509KeyPair([]byte(c.cert), []byte(c.key))
		if err != nil {
			return nil, cmp.Or(fault("--tls-cert-file", f.Cert, c.cert), fault("--tls-key-file", f.Key, c.key),
				fmt.Errorf("--tls-cert-file %q and --tls-key-file %q: %w", f.Cert, f.Key, err))
		}
		config.Certificates = []tls.Certificate{pair}
	}
	if f.CA != "" {
		config.RootCAs = x509.NewCertPool()
		config.ClientCAs = config.RootCAs
		if !config.RootCAs.AppendCertsFromPEM([]byte(c.ca)) {
			return nil, cmp.Or(fault("--tls-ca-file", f.CA, c.ca), errors.New("--tls-ca-file "+f.CA+": no certificate in PEM format"))
		}
	}
	return config, nil
}

// fault returns the first fault in the content of a file, if the flag names one.
func fault(flag, path, content string) error {
	if err := input.CheckPEM([]byte(content)); err != nil && path != "" {
		return fmt.Errorf("%s %s: %w", flag, path, err)
	}
	return nil
}

// warnOfDamage reports damaged certificates in files that also have sound ones.
func (f Files) warnOfDamage(c contents, logger *slog.Logger) {
	if err := cmp.Or(fault("--tls-cert-file", f.Cert, c.cert), fault("--tls-ca-file", f.CA, c.ca)); err != nil {
		logger.Warn("a part of a TLS file is not in use", "error", err)
	}
}

// Load reads the files once.
func (f Files) Load() (*tls.Config, error) {
	c, err := f.read()
	if err != nil {
		return nil, err
	}
	return f.parse(c)
}

// Source follows the files. Any goroutine may use it.
type Source struct {
	files  Files
	logger *slog.Logger

	mu     sync.Mutex
	seen   contents
	config *tls.Config // from the last valid contents

	lifetimes []lifetime // of config
}

// Follow loads the files, and returns their source.
func (f Files) Follow(logger *slog.Logger) (*Source, error) {
	c, err := f.read()
	if err != nil {
		return nil, err
	}
	config, err := f.parse(c)
	s := &Source{files: f, logger: logger, seen: c, config: config}
	if err == nil {
		s.lifetimes = lifetimesOf(config, c)
		f.warnOfDamage(c, logger)
	}
	return s, err
}

// Config returns settings for one connection, which the caller may change. It reads the
// files each time, because that costs far less than a handshake.
func (s *Source) Config() *tls.Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refresh()
	return s.config.Clone()
}

// refresh takes changed files if they are valid. The caller holds the lock.
func (s *Source) refresh() {
	if c, unread := s.files.read(); c != s.seen {
		s.seen = c
		if config, err := s.files.parse(c); err != nil {
			s.logger.Warn("the TLS files are invalid, and the previous ones stay in use: correct them", "error", cmp.Or(unread, err))
		} else {
			s.config, s.lifetimes = config, lifetimesOf(config, c)
			s.logger.Info("loaded new TLS files")
			s.files.warnOfDamage(c, s.logger)
		}
	}
}

// Server returns the settings of a listener. With authClients each client needs a certificate.
func (s *Source) Server(authClients bool) *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		config := s.Config()
		if authClients {
			config.ClientAuth = tls.RequireAndVerifyClientCert
		}
		return config, nil
	}}
}

// For returns a copy of settings that expects the host of "host:port", or localhost for
// "unix:/path". A ServerName in the settings has precedence. Without settings it returns nil.
func For(config *tls.Config, address string) *tls.Config {
	if config == nil {
		return nil
	}
	host, _, _ := net.SplitHostPort(address)
	if strings.HasPrefix(address, "unix:") {
		host = ""
	}
	config = config.Clone()
	config.ServerName = cmp.Or(config.ServerName, host, "localhost")
	return config
}
