package monitor

import (
	"time"

	"diskv/internal/sys/certs"
)

// reportCertificate is the next end of a certificate on which the member depends.
type reportCertificate struct {
	Expires int64  `json:"expires"` // s since the Unix epoch
	Soon    bool   `json:"soon"`
	Flag    string `json:"flag"` // names its file
}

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

// certificate exports the next end of a certificate, if the member has TLS.
func (e exporter) certificate(expiry *certs.Expiry) {
	if expiry != nil {
		e.gauge("certificate_expiry_timestamp_seconds", "Next expiry of the member's certificate, or of its certificate authority (CA).", float64(expiry.At.Unix()))
		e.gauge("certificate_expires_soon", "1 if that certificate is near its end, or past it.", flag(expiry.Soon))
	}
}
