package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"time"
)

// A certificate expires soon in the last fifth of its life, but at most for three weeks. Automatic
// renewals come earlier: they usually leave a third.
const (
	noticeShare   = 5
	longestNotice = 21 * 24 * time.Hour
)

// Expiry is the end of a certificate on which a member's connections depend.
type Expiry struct {
	At   time.Time
	Soon bool   // it is time to renew the certificate, or too late
	Flag string // names its file
}

// lifetime is the validity of one certificate.
type lifetime struct {
	from, until time.Time
	flag        string
	cert        *x509.Certificate
}

// lifetimesOf returns the member's chain with its authority, the first to end first. The other
// authorities in the file do not count, because bundles keep expired ones.
func lifetimesOf(config *tls.Config, c contents) (all []lifetime) {
	var top, authority *x509.Certificate
	for _, pair := range config.Certificates {
		for _, der := range pair.Certificate {
			if cert, err := x509.ParseCertificate(der); err == nil {
				all, top = append(all, lifetime{cert.NotBefore, cert.NotAfter, "--tls-cert-file", cert}), cert
			}
		}
	}
	for block, rest := pem.Decode([]byte(c.ca)); block != nil && top != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		if err == nil && top.CheckSignatureFrom(cert) == nil && (authority == nil || cert.NotAfter.After(authority.NotAfter)) {
			authority = cert
		}
	}
	if authority != nil {
		all = append(all, lifetime{authority.NotBefore, authority.NotAfter, "--tls-ca-file", authority})
	}
	slices.SortStableFunc(all, func(a, b lifetime) int { return a.until.Compare(b.until) })
	return all
}

// Expiry returns the first end among the certificates in use that expire soon, or else among all.
// The result is nil for a nil Source, and without a certificate.
func (s *Source) Expiry(now time.Time) *Expiry {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refresh()
	for _, l := range s.lifetimes {
		if l.until.Sub(now) < min(l.until.Sub(l.from)/noticeShare, longestNotice) {
			return &Expiry{At: l.until, Soon: true, Flag: l.flag}
		}
	}
	if len(s.lifetimes) == 0 {
		return nil
	}
	return &Expiry{At: s.lifetimes[0].until, Flag: s.lifetimes[0].flag}
}

// InUse returns the member's certificate and its authority. Each may be nil, also for a nil Source.
func (s *Source) InUse() (own, authority *x509.Certificate) {
	if s == nil {
		return nil, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refresh()
	if len(s.config.Certificates) > 0 {
		own = s.config.Certificates[0].Leaf
	}
	for _, l := range s.lifetimes {
		if l.flag == "--tls-ca-file" {
			authority = l.cert
		}
	}
	return own, authority
}
