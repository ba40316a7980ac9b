package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"time"
)

// In returns the files that [Generate] writes for the holder "member" or "client".
func In(dir, holder string) Files {
	return Files{Cert: filepath.Join(dir, holder+".crt"), Key: filepath.Join(dir, holder+".key"), CA: filepath.Join(dir, "ca.crt")}
}

// Generate creates a directory with a new authority, one certificate for the members on
// these hosts and on localhost, and one for clients. All are valid for a year. Nobody keeps
// the key of the authority.
func Generate(dir string, hosts ...string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	member := &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	for _, host := range append([]string{"localhost", "127.0.0.1", "::1"}, hosts...) {
		if ip := net.ParseIP(host); ip != nil {
			member.IPAddresses = append(member.IPAddresses, ip)
		} else {
			member.DNSNames = append(member.DNSNames, host)
		}
	}
	a := authority{dir: dir}
	if err := a.issue("ca", &x509.Certificate{IsCA: true, KeyUsage: x509.KeyUsageCertSign}); err != nil {
		return err
	}
	if err := a.issue("member", member); err != nil {
		return err
	}
	return a.issue("client", &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
}

// authority signs certificates. The first one is its own.
type authority struct {
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func (a *authority) issue(holder string, cert *x509.Certificate) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	cert.Subject.CommonName, cert.BasicConstraintsValid = "diskv test "+holder, true
	cert.NotBefore, cert.NotAfter = time.Now().AddDate(0, 0, -1), time.Now().AddDate(1, 0, 0)
	if cert.KeyUsage |= x509.KeyUsageDigitalSignature; cert.IsCA {
		a.cert, a.key = cert, key
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, a.cert, key.Public(), a.key)
	if err != nil {
		return err
	}
	files := In(a.dir, holder)
	if err := writePEM(files.Cert, "CERTIFICATE", der); err != nil {
		return err
	}
	if cert.IsCA {
		a.cert, err = x509.ParseCertificate(der) // with the key id that strict clients demand
		return err
	}
	if der, err = x509.MarshalPKCS8PrivateKey(key); err != nil {
		return err
	}
	return writePEM(files.Key, "PRIVATE KEY", der)
}

func writePEM(path, kind string, der []byte) error {
	return os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600)
}
