package certs

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFlawsOfAnAdoptedCA(t *testing.T) {
	keyPEM, err := NewKey()
	require.NoError(t, err)
	key, err := parseKey(keyPEM)
	require.NoError(t, err)
	adopt := func(usage x509.KeyUsage) (Authority, error) {
		cert := template("ours", time.Now().Add(time.Hour))
		cert.IsCA, cert.KeyUsage = true, usage
		certPEM, err := Authority{cert, key}.sign(cert, key)
		require.NoError(t, err)
		return ParseAuthority(certPEM, keyPEM)
	}
	ca, err := adopt(x509.KeyUsageCertSign)
	require.NoError(t, err)
	require.Empty(t, ca.Flaws())
	ca.cert.Extensions, ca.cert.SubjectKeyId, ca.cert.RawIssuer = nil, nil, nil
	require.Equal(t, []string{"critical basic constraints", "a subject key identifier", "an authority key identifier"}, ca.Flaws())

	ca, err = adopt(0)
	require.NoError(t, err)
	require.Equal(t, []string{"a key usage with keyCertSign"}, ca.Flaws())
	_, err = adopt(x509.KeyUsageDigitalSignature)
	require.ErrorContains(t, err, "lacks keyCertSign")
}
