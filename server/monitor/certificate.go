package monitor

import (
	"fmt"
	"slices"
	"time"

	"diskv/internal/certs"
)

// reportCertificate is the next end of a certificate on which the member depends.
type reportCertificate struct {
	Expires int64  `json:"expires"` // s since the Unix epoch
	Soon    bool   `json:"soon"`
	Flag    string `json:"flag"` // names its file
}

const certificateRemedy = "Replace the file at each of these members, which need no restart. With an expired certificate they can make no new connections."

// expiry returns nil without TLS.
func (m *Monitor) expiry() *certs.Expiry {
	return m.node.Options().Credentials().Certificates.Expiry(time.Now())
}

func certificateOf(e *certs.Expiry) *reportCertificate {
	if e == nil {
		return nil
	}
	return &reportCertificate{Expires: e.At.Unix(), Soon: e.Soon, Flag: e.Flag}
}

// problem completes a sentence about a certificate. now is in ms since the Unix epoch.
func (c *reportCertificate) problem(now int64) string {
	verb := "expires"
	if c.Expires <= now/1000 {
		verb = "has expired"
	}
	return fmt.Sprintf("a certificate in %s that %s on %s", c.Flag, verb, date(c.Expires))
}

func date(seconds int64) string { return time.Unix(seconds, 0).UTC().Format("2006-01-02 at 15:04 UTC") }

// examineCertificates makes one finding for the members that share a certificate.
func (c *cluster) examineCertificates(g *group) {
	var found []reportCertificate
	for m := range g.answering {
		cert := m.report.Certificate
		if cert == nil || !cert.Soon || slices.Contains(found, *cert) {
			continue
		}
		found = append(found, *cert)
		holders := g.those(func(m *member) bool {
			return m.report != nil && m.report.Certificate != nil && *m.report.Certificate == *cert
		})
		c.find(g, degraded, g.subject(holders, "has ", "have ")+cert.problem(m.report.Time), certificateRemedy)
	}
}

// certificate exports the next end of a certificate, if the member has TLS.
func (e exporter) certificate(expiry *certs.Expiry) {
	if expiry != nil {
		e.gauge("certificate_expiry_timestamp_seconds", "Next end of a certificate of the member, or of its authority.", float64(expiry.At.Unix()))
		e.gauge("certificate_expires_soon", "1 if that certificate is near its end, or past it.", flag(expiry.Soon))
	}
}
