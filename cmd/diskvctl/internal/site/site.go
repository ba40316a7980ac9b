// Package site keeps the directory of diskvctl setup, from which an operator installs a group.
//
//	setup.json                     the [Plan]
//	ca.key                         stays in this directory
//	ca.crt, password, secret       go to every machine
//	members/HOST/                  goes to that machine: diskv.env, member.crt, member.key
//	admin.env                      variables for the operator's shell
//	prometheus.yml, targets.json   a scrape job
//
// A replaced secret would lock the operator out, or split the group. So no secret is ever overwritten or
// deleted, and only [Create] generates those that the machines share. Each change writes the plan
// last, so an interrupted one can be repeated.
package site

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"diskv/internal/sys/certs"
	"diskv/internal/sys/input"
)

const (
	planFile     = "setup.json"
	caKeyFile    = "ca.key"
	caCertFile   = "ca.crt"
	passwordFile = "password"
	secretFile   = "secret"

	settingsFile = "diskv.env"
	keyFile      = "member.key"
	certFile     = "member.crt"

	caYears  = 10
	certDays = 397 // a yearly renewal has a month to spare
)

func memberFile(host, name string) string { return filepath.Join("members", host, name) }

// Site is an open directory. Discard it after an error.
type Site struct {
	Plan
	Expires time.Time // of the certificates that it has issued; zero without any
	CAEnds  bool      // they expire early, with the CA
	CALacks []string  // what strict clients miss in the CA

	files files
}

// Written returns the names of the files that have been created or changed, in that order.
func (s *Site) Written() []string { return s.files.written }

// Create writes all files of a new group. It adopts any CA, password and secret that dir has.
func Create(dir string, p Plan) (*Site, error) {
	s := &Site{Plan: p, files: files{dir: dir}}
	if err := p.Check(); err != nil {
		return nil, err
	}
	if s.files.has(planFile) {
		return nil, fmt.Errorf("%s is set up already: change it with diskvctl setup add, remove or renew, or name another directory", dir)
	}
	if err := s.ensureAuthority(); err != nil {
		return nil, err
	}
	if err := s.ensureSecrets(); err != nil {
		return nil, err
	}
	for _, host := range p.Hosts {
		founding := func(own settings) settings { return own.archiving(p).at(p, host) }
		if err := s.writeMember(host, commonSettings, founding); err != nil {
			return nil, err
		}
	}
	if _, err := s.files.ensure("prometheus.yml", text(prometheusJob)); err != nil {
		return nil, err
	}
	return s, s.save()
}

// Open reads a directory that [Create] has written.
func Open(dir string) (*Site, error) {
	s := &Site{files: files{dir: dir}}
	content, err := s.files.read(planFile)
	if err != nil {
		return nil, fmt.Errorf("%w: name the directory that diskvctl setup create has written", err)
	}
	err = json.Unmarshal(content, &s.Plan)
	if err == nil {
		err = s.Check()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w; correct the file, or restore it from your copy", s.files.path(planFile), err)
	}
	return s, nil
}

// Add writes the files of a further machine, with the settings of the first one.
func (s *Site) Add(host string) error {
	s.Hosts = append(s.Hosts, host)
	return s.admit(host, s.Hosts[0])
}

// Replace writes the files of a machine that takes the position and the settings of an old one.
func (s *Site) Replace(old, host string) error {
	i, err := s.find(old)
	if err != nil {
		return err
	}
	model := s.Hosts[i]
	s.Hosts[i] = host
	return s.admit(host, model)
}

// Remove takes a machine off all lists. Its own files stay.
func (s *Site) Remove(host string) error {
	i, err := s.find(host)
	if err != nil {
		return err
	}
	s.Hosts = slices.Delete(s.Hosts, i, i+1)
	if err := s.Check(); err != nil {
		return err
	}
	return s.save()
}

// Renew issues new certificates for all machines, with further aliases. The keys stay, so one file
// changes on each machine, and a running member never sees a pair that does not match.
func (s *Site) Renew(aliases ...string) error {
	s.Aliases = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Aliases, aliases))))
	if err := s.Check(); err != nil {
		return err
	}
	for _, host := range s.Hosts {
		if err := s.issue(host); err != nil {
			return err
		}
	}
	return s.save()
}

func (s *Site) find(host string) (int, error) {
	i := s.index(host)
	if i < 0 {
		return 0, fmt.Errorf("%s has no machine %s: name one of %s", s.files.dir, host, strings.Join(s.Hosts, ", "))
	}
	return i, nil
}

// admit writes the files of a host that is new in the plan, with the settings of the host model.
func (s *Site) admit(host, model string) error {
	if err := s.Check(); err != nil {
		return err
	}
	common, err := s.require(memberFile(model, settingsFile))
	if err != nil {
		return err
	}
	joining := func(own settings) settings { return own.joining(s.Plan) }
	if err := s.writeMember(host, settings(common).moved(model, host).at(s.Plan, host), joining); err != nil {
		return err
	}
	return s.save()
}

// require returns a file that cannot be generated again.
func (s *Site) require(name string) ([]byte, error) {
	content, err := s.files.read(name)
	if err != nil {
		return nil, fmt.Errorf("%w: put that file back, and repeat the command", err)
	}
	return content, nil
}

func (s *Site) ensureSecrets() error {
	for _, secret := range []struct {
		name   string
		values int // a cluster secret has two during its rotation
	}{{passwordFile, 1}, {secretFile, 2}} {
		content, err := s.files.ensure(secret.name, newSecret)
		if err != nil {
			return err
		}
		if err := input.SecretOfFile(s.files.path(secret.name), string(content), secret.values).Err; err != nil {
			return err
		}
	}
	return nil
}

func (s *Site) ensureAuthority() error {
	if s.files.has(caCertFile) {
		_, err := s.authority()
		return err
	}
	key, err := s.files.ensure(caKeyFile, certs.NewKey)
	if err != nil {
		return err
	}
	cert, err := certs.SelfSign("diskv CA", key, time.Now().AddDate(caYears, 0, 0))
	if err != nil {
		return fmt.Errorf("%s: %w; move it away to get a new CA", s.files.path(caKeyFile), err)
	}
	return s.files.update(caCertFile, cert)
}

func (s *Site) authority() (ca certs.Authority, err error) {
	cert, err := s.require(caCertFile)
	if err != nil {
		return ca, err
	}
	key, err := s.require(caKeyFile)
	if err != nil {
		return ca, err
	}
	ca, err = certs.ParseAuthority(cert, key)
	if err != nil {
		return ca, fmt.Errorf("%s and %s: %w; see docs/security.md#certificates", s.files.path(caCertFile), caKeyFile, err)
	}
	return ca, nil
}

// writeMember writes the files of a host. An interrupted command or an earlier membership may have left
// its settings. They may hold credentials, so they take the place of initial. edit applies to either.
func (s *Site) writeMember(host string, initial settings, edit func(settings) settings) error {
	if err := s.issue(host); err != nil {
		return err
	}
	name := memberFile(host, settingsFile)
	own, err := s.files.ensure(name, text(string(initial)))
	if err != nil {
		return err
	}
	return s.files.update(name, []byte(edit(settings(own))))
}

// issue writes a new certificate for a host, and a key if it has none.
func (s *Site) issue(host string) error {
	ca, err := s.authority()
	if err != nil {
		return err
	}
	key, err := s.files.ensure(memberFile(host, keyFile), certs.NewKey)
	if err != nil {
		return err
	}
	s.Expires = time.Now().UTC().AddDate(0, 0, certDays).Truncate(time.Second)
	s.CALacks = ca.Flaws()
	s.CAEnds = ca.Expires().Before(s.Expires)
	if s.CAEnds {
		s.Expires = ca.Expires()
	}
	cert, err := ca.Issue("diskv member", key, s.Expires, append([]string{host}, s.Aliases...)...)
	if err != nil {
		return fmt.Errorf("%s: %w; move it away to get a new key", s.files.path(memberFile(host, keyFile)), err)
	}
	return s.files.update(memberFile(host, certFile), cert)
}

// save updates every list of the machines, and then the plan.
func (s *Site) save() error {
	for _, host := range s.Hosts {
		name := memberFile(host, settingsFile)
		old, err := s.require(name)
		if err != nil {
			return err
		}
		if err := s.files.update(name, []byte(settings(old).among(s.Plan))); err != nil {
			return err
		}
	}
	dir, err := filepath.Abs(s.files.dir)
	if err != nil {
		return err
	}
	if err := s.files.update("admin.env", adminVariables(s.Plan, dir)); err != nil {
		return err
	}
	if err := s.files.updateJSON("targets.json", []map[string][]string{{"targets": s.addresses(s.HTTPPort)}}); err != nil {
		return err
	}
	return s.files.updateJSON(planFile, s.Plan)
}
