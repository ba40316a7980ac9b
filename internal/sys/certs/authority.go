package certs

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"diskv/internal/sys/input"
)

// backdating makes a new certificate valid on a machine whose clock is behind.
const backdating = 24 * time.Hour

// NewKey generates a private key, in PEM format.
func NewKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

func parseKey(keyPEM []byte) (crypto.Signer, error) {
	keyPEM, err := input.PEM(keyPEM)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(keyPEM)
	if block == nil {
		return nil, errors.New("no private key in PEM format")
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	signer, ok := key.(crypto.Signer)
	if err != nil || !ok {
		return nil, errors.New("no unencrypted signing key in PKCS #8 format")
	}
	return signer, nil
}

// Authority is a certificate authority (CA). All its arguments and results are in PEM format.
type Authority struct {
	cert *x509.Certificate
	key  crypto.PrivateKey
}

// SelfSign returns the certificate of a new CA.
func SelfSign(name string, keyPEM []byte, until time.Time) ([]byte, error) {
	key, err := parseKey(keyPEM)
	if err != nil {
		return nil, err
	}
	cert := template(name, until)
	cert.IsCA = true
	cert.KeyUsage |= x509.KeyUsageCertSign
	return Authority{cert, key}.sign(cert, key)
}

// ParseAuthority returns the CA with this certificate and key, if it can issue certificates now.
func ParseAuthority(certPEM, keyPEM []byte) (Authority, error) {
	certPEM, err := input.PEM(certPEM)
	if err != nil {
		return Authority{}, fmt.Errorf("the certificate: %w", err)
	}
	keyPEM, err = input.PEM(keyPEM)
	if err != nil {
		return Authority{}, fmt.Errorf("the key: %w", err)
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	switch {
	case err != nil:
		return Authority{}, err
	case !pair.Leaf.IsCA:
		return Authority{}, errors.New("the certificate is not that of a CA")
	case pair.Leaf.KeyUsage != 0 && pair.Leaf.KeyUsage&x509.KeyUsageCertSign == 0:
		return Authority{}, errors.New("the key usage of the CA lacks keyCertSign, so no client would accept its certificates")
	case time.Now().After(pair.Leaf.NotAfter):
		return Authority{}, fmt.Errorf("the CA expired on %s", pair.Leaf.NotAfter.Format(time.DateOnly))
	}
	return Authority{pair.Leaf, pair.PrivateKey}, nil
}

// Expires returns the time from which nobody accepts the certificates of this CA.
func (a Authority) Expires() time.Time { return a.cert.NotAfter }

// Flaws returns what strict clients, such as Python from 3.13 on, miss in the certificate of this CA. Go accepts it anyway.
func (a Authority) Flaws() (lacks []string) {
	const minRSABits = 2048
	basicConstraints := asn1.ObjectIdentifier{2, 5, 29, 19}
	if a.cert.KeyUsage == 0 {
		lacks = append(lacks, "a key usage with keyCertSign")
	}
	if !slices.ContainsFunc(a.cert.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(basicConstraints) && e.Critical }) {
		lacks = append(lacks, "critical basic constraints")
	}
	if len(a.cert.SubjectKeyId) == 0 {
		lacks = append(lacks, "a subject key identifier")
	}
	if len(a.cert.AuthorityKeyId) == 0 && !bytes.Equal(a.cert.RawIssuer, a.cert.RawSubject) {
		lacks = append(lacks, "an authority key identifier")
	}
	if key, ok := a.cert.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < minRSABits {
		lacks = append(lacks, "an RSA key of at least 2048 bits")
	}
	return lacks
}

// Issue returns a client certificate for a key. With hosts, it is also the certificate of a server at
// these names or IP addresses.
func (a Authority) Issue(name string, keyPEM []byte, until time.Time, hosts ...string) ([]byte, error) {
	key, err := parseKey(keyPEM)
	if err != nil {
		return nil, err
	}
	cert := template(name, until)
	cert.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if len(hosts) > 0 {
		cert.ExtKeyUsage = append(cert.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			cert.IPAddresses = append(cert.IPAddresses, ip)
		} else {
			cert.DNSNames = append(cert.DNSNames, host)
		}
	}
	return a.sign(cert, key)
}

func template(name string, until time.Time) *x509.Certificate {
	cert := &x509.Certificate{
		NotBefore: time.Now().Add(-backdating), NotAfter: until,
		KeyUsage: x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
	}
	cert.Subject.CommonName = name
	return cert
}

func (a Authority) sign(cert *x509.Certificate, holder crypto.Signer) ([]byte, error) {
	der, err := x509.CreateCertificate(rand.Reader, cert, a.cert, holder.Public(), a.key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}
