package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const day = 24 * time.Hour

var issued = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// writeChain writes a member's certificate, and its authority after an expired one of somebody else.
func writeChain(t *testing.T, files Files, member, authority time.Duration) {
	t.Helper()
	newKey := func() *ecdsa.PrivateKey {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
		return key
	}
	sign := func(life time.Duration, key, signer *ecdsa.PrivateKey) []byte {
		cert := &x509.Certificate{NotBefore: issued, NotAfter: issued.Add(life), IsCA: key == signer, BasicConstraintsValid: true}
		der, err := x509.CreateCertificate(rand.Reader, cert, &x509.Certificate{}, key.Public(), signer)
		require.NoError(t, err)
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	}
	own, signer, other := newKey(), newKey(), newKey()
	require.NoError(t, os.WriteFile(files.CA, append(sign(time.Second, other, other), sign(authority, signer, signer)...), 0o600))
	require.NoError(t, os.WriteFile(files.Cert, sign(member, own, signer), 0o600))
	der, err := x509.MarshalPKCS8PrivateKey(own)
	require.NoError(t, err)
	require.NoError(t, writePEM(files.Key, "PRIVATE KEY", der))
}

func TestExpiryFollowsTheFiles(t *testing.T) {
	files := In(t.TempDir(), "member")
	writeChain(t, files, day, day)
	source, err := files.Follow(slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	for _, tt := range []struct {
		member, authority, age time.Duration
		want                   Expiry
	}{
		{365 * day, 3650 * day, 340 * day, Expiry{issued.Add(365 * day), false, "--tls-cert-file"}},
		{365 * day, 3650 * day, 345 * day, Expiry{issued.Add(365 * day), true, "--tls-cert-file"}},
		{365 * day, 3650 * day, 400 * day, Expiry{issued.Add(365 * day), true, "--tls-cert-file"}},
		{day, 3650 * day, 16 * time.Hour, Expiry{issued.Add(day), false, "--tls-cert-file"}},
		{day, 3650 * day, 20 * time.Hour, Expiry{issued.Add(day), true, "--tls-cert-file"}},
		{365 * day, 200 * day, 190 * day, Expiry{issued.Add(200 * day), true, "--tls-ca-file"}},
	} {
		writeChain(t, files, tt.member, tt.authority)
		require.Equal(t, &tt.want, source.Expiry(issued.Add(tt.age)))
		own, authority := source.InUse()
		require.Equal(t, []time.Time{issued.Add(tt.member), issued.Add(tt.authority)}, []time.Time{own.NotAfter, authority.NotAfter})
	}
	require.Nil(t, (*Source)(nil).Expiry(issued))
}

func writePEM(path, kind string, der []byte) error {
	return os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600)
}
