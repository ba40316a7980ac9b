package remote

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/input"
)

// AllDatabases is the value of [Address.DB] that selects every database.
const AllDatabases = -1

// Address is the way to a server.
type Address struct {
	Hosts          []string // host:port or unix:/path of any of its members
	User, Password string
	TLS            *tls.Config // nil: no encryption
	DB             int
}

// String leaves out the login.
func (a Address) String() string { return strings.Join(a.Hosts, ",") }

// schemes says for each scheme whether it means TLS.
var schemes = map[string]bool{"redis": false, "rediss": true, "valkey": false, "valkeys": true, "unix": false}

// IsURL reports whether a text begins with a scheme.
func IsURL(text string) bool {
	scheme, _, found := strings.Cut(text, "://")
	return found && !strings.Contains(scheme, "/")
}

// ParseURL reads redis[s]://[[user]:password@]host[:port][,...][/database][?option=value&...],
// or the same with unix:// and a path.
// A password may contain any character, also without percent signs. No error quotes it.
func ParseURL(text string) (Address, error) {
	a := Address{DB: AllDatabases}
	scheme, rest, _ := strings.Cut(text, "://")
	encrypted, known := schemes[strings.ToLower(scheme)]
	if !known {
		return a, errors.New("a URL must begin with redis:// or rediss://")
	}
	if at := endOfLogin(rest, strings.EqualFold(scheme, "unix")); at >= 0 {
		user, password, both := strings.Cut(rest[:at], ":")
		if !both { // as for redis-cli
			user, password = "", user
		}
		a.User, a.Password, rest = unescape(user), unescape(password), rest[at+1:]
	}
	rest, query, _ := strings.Cut(rest, "?")
	var database string
	if strings.EqualFold(scheme, "unix") {
		a.Hosts = []string{"unix:" + rest}
	} else {
		rest, database, _ = strings.Cut(rest, "/")
		if !a.takeHosts(rest) {
			return a, errors.New("the URL has no valid host and port: write redis://HOST:PORT")
		}
	}
	if err := a.takeOptions(query, database, encrypted); err != nil {
		return a, fmt.Errorf("the URL of %v: %w", a, err)
	}
	return a, nil
}

// fileOption matches the start of an option whose value is a path.
var fileOption = regexp.MustCompile(`[?&](password|ca|cert|key)-file=`)

// endOfLogin returns the position of the @ after the login, or -1. Passwords and paths may have one too.
func endOfLogin(rest string, unix bool) int {
	if at := fileOption.FindStringIndex(rest); at != nil {
		rest = rest[:at[0]]
	}
	if at := strings.LastIndex(rest, "@/"); unix && (at >= 0 || strings.HasPrefix(rest, "/")) {
		return at
	}
	return strings.LastIndexByte(rest, '@')
}

// takeHosts reads a list of hosts with optional ports, and reports whether it is valid.
func (a *Address) takeHosts(list string) bool {
	for host := range strings.SplitSeq(list, ",") {
		if !strings.Contains(host[strings.LastIndexByte(host, ']')+1:], ":") {
			host += ":6379"
		}
		name, port, _ := net.SplitHostPort(host)
		if _, err := strconv.ParseUint(port, 10, 16); err != nil || name == "" {
			return false
		}
		a.Hosts = append(a.Hosts, host)
	}
	return true
}

func unescape(s string) string {
	if plain, err := url.PathUnescape(s); err == nil {
		return plain
	}
	return s
}

// takeOptions reads the database, and the files that the query of a URL names.
func (a *Address) takeOptions(query, database string, encrypted bool) (err error) {
	var files certs.Files
	var passwordFile string
	options := map[string]*string{"password-file": &passwordFile, "ca-file": &files.CA, "cert-file": &files.Cert, "key-file": &files.Key}
	for option := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		name, value, _ := strings.Cut(option, "=")
		if name == "db" {
			database = value
			continue
		}
		if options[name] == nil {
			return errors.New("its options can be db, password-file, ca-file, cert-file and key-file")
		}
		*options[name], err = input.Path(unescape(value))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	if database != "" {
		number, err := strconv.ParseUint(database, 10, 31)
		if err != nil {
			return errors.New("its database must be a number")
		}
		a.DB = int(number)
	}
	if passwordFile != "" {
		secret, err := cli.Password(passwordFile, nil)
		if err != nil {
			return err
		}
		if secret.Err != nil {
			return secret.Err
		}
		if a.User == "" { // a single word before the @ is then the user
			a.User = a.Password
		}
		a.Password = secret.Meant
	}
	if encrypted || files != (certs.Files{}) {
		a.TLS, err = files.Load()
	}
	return err
}
