package certs

import (
	"os"
	"path/filepath"
	"time"
)

// In returns the files that [Generate] writes for the holder "member" or "client".
func In(dir, holder string) Files {
	return Files{Cert: filepath.Join(dir, holder+".crt"), Key: filepath.Join(dir, holder+".key"), CA: filepath.Join(dir, "ca.crt")}
}

// Generate creates a directory with a new CA, one certificate for the members on these hosts and
// on localhost, and one for clients. All are valid for a year. Nobody keeps the key of the CA.
func Generate(dir string, hosts ...string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	key, err := NewKey()
	if err != nil {
		return err
	}
	cert, err := SelfSign("diskv test ca", key, time.Now().AddDate(1, 0, 0))
	if err != nil {
		return err
	}
	if err := os.WriteFile(In(dir, "member").CA, cert, 0o600); err != nil {
		return err
	}
	ca, err := ParseAuthority(cert, key)
	if err != nil {
		return err
	}
	if err := writePair(ca, dir, "member", append([]string{"localhost", "127.0.0.1", "::1"}, hosts...)); err != nil {
		return err
	}
	return writePair(ca, dir, "client", nil)
}

// writePair writes a new key and its certificate.
func writePair(ca Authority, dir, holder string, hosts []string) error {
	key, err := NewKey()
	if err != nil {
		return err
	}
	cert, err := ca.Issue("diskv test "+holder, key, ca.Expires(), hosts...)
	if err != nil {
		return err
	}
	files := In(dir, holder)
	if err := os.WriteFile(files.Cert, cert, 0o600); err != nil {
		return err
	}
	return os.WriteFile(files.Key, key, 0o600)
}
