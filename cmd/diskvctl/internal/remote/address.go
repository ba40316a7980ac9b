package remote

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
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

// URL is the content of a URL. With a Master, the hosts are its Sentinels, and the login is that of the master.
type URL struct {
	Address
	Files                          certs.Files // absolute paths, from which TLS was loaded
	Master                         string
	SentinelUser, SentinelPassword string
}

// SentinelForm is an example of a URL of Sentinels.
const SentinelForm = "redis+sentinel://HOST:26379,HOST:26379/mymaster"

// schemes says for each scheme whether it means TLS.
var schemes = map[string]bool{"redis": false, "rediss": true, "valkey": false, "valkeys": true, "unix": false}

// IsURL reports whether a text begins with a scheme.
func IsURL(text string) bool {
	scheme, _, found := strings.Cut(text, "://")
	return found && !strings.Contains(scheme, "/")
}

// ParseURL reads one of these forms:
//
//	redis[s]://[[user]:password@]host[:port][,...][/database][?option=value&...]
//	redis[s]+sentinel://[[user]:password@]host[:port][,...]/master[?option=value&...]
//	unix://[[user]:password@]/path[?option=value&...]
//
// A password may contain any character, also without percent signs, which net/url refuses. No error quotes it.
func ParseURL(text string) (URL, error) {
	u := URL{DB: AllDatabases}
	scheme, rest, _ := strings.Cut(text, "://")
	scheme, watched := strings.CutSuffix(strings.ToLower(scheme), "+sentinel")
	encrypted, known := schemes[scheme]
	unix := scheme == "unix"
	if !known || unix && watched {
		return u, errors.New("a URL must begin with redis:// or rediss://")
	}
	if at := endOfLogin(rest, unix); at >= 0 {
		user, password, both := strings.Cut(rest[:at], ":")
		if !both { // as for redis-cli
			user, password = "", user
		}
		u.User, u.Password, rest = unescape(user), unescape(password), rest[at+1:]
	}
	rest, query, _ := strings.Cut(rest, "?")
	hosts, database, _ := strings.Cut(rest, "/")
	var err error
	switch {
	case unix:
		u.Hosts, database = []string{"unix:" + rest}, ""
	case watched:
		u.Master, database = unescape(strings.TrimSuffix(database, "/0")), ""
		if u.Master == "" || strings.ContainsAny(u.Master, "/ ") {
			return u, errors.New("the URL must name the master that the Sentinels watch: write " + SentinelForm)
		}
		u.Hosts, err = parseHosts(hosts, "26379")
	default:
		u.Hosts, err = parseHosts(hosts, "6379")
	}
	if err != nil {
		return u, err
	}
	if err := u.takeOptions(query, database, encrypted); err != nil {
		return u, fmt.Errorf("the URL of %v: %w", u, err)
	}
	return u, nil
}

// textOption matches the start of an option whose value is a path or a name.
var textOption = regexp.MustCompile(`[?&]((password|ca|cert|key)-file|sentinel-(user|password-file))=`)

// endOfLogin returns the position of the @ after the login, or -1. Passwords and paths may have one too.
func endOfLogin(rest string, unix bool) int {
	if at := textOption.FindStringIndex(rest); at != nil {
		rest = rest[:at[0]]
	}
	if at := strings.LastIndex(rest, "@/"); unix && (at >= 0 || strings.HasPrefix(rest, "/")) {
		return at
	}
	return strings.LastIndexByte(rest, '@')
}

// parseHosts reads a list of hosts with optional ports.
func parseHosts(list, defaultPort string) (hosts []string, _ error) {
	for host := range strings.SplitSeq(list, ",") {
		if !strings.Contains(host[strings.LastIndexByte(host, ']')+1:], ":") {
			host += ":" + defaultPort
		}
		name, port, _ := net.SplitHostPort(host)
		if _, err := strconv.ParseUint(port, 10, 16); err != nil || name == "" {
			return nil, errors.New("the URL has no valid host and port: write redis://HOST:PORT")
		}
		hosts = append(hosts, host)
	}
	return hosts, nil
}

func unescape(s string) string {
	if plain, err := url.PathUnescape(s); err == nil {
		return plain
	}
	return s
}

// takeOptions reads the database, and the files that the query of a URL names.
func (u *URL) takeOptions(query, database string, encrypted bool) (err error) {
	var password string
	for option := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		name, value, _ := strings.Cut(option, "=")
		value = unescape(value)
		switch {
		case name == "db":
			database = value
		case name == "password-file":
			password, err = readPassword(value)
		case name == "ca-file":
			u.Files.CA, err = absolutePath(value)
		case name == "cert-file":
			u.Files.Cert, err = absolutePath(value)
		case name == "key-file":
			u.Files.Key, err = absolutePath(value)
		case name == "sentinel-user" && u.Master != "":
			u.SentinelUser = value
		case name == "sentinel-password-file" && u.Master != "":
			u.SentinelPassword, err = readPassword(value)
		default:
			return errors.New("its options can be db, password-file, ca-file, cert-file and key-file, and for Sentinels sentinel-user and sentinel-password-file")
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	if database != "" {
		number, err := strconv.ParseUint(database, 10, 31)
		if err != nil {
			return errors.New("its database must be a number")
		}
		u.DB = int(number)
	}
	if password != "" {
		u.User = cmp.Or(u.User, u.Password) // a single word before the @ is then the user
		u.Password = password
	}
	if encrypted || u.Files != (certs.Files{}) {
		u.TLS, err = u.Files.Load()
	}
	return err
}

func absolutePath(typed string) (string, error) {
	path, err := input.Path(typed)
	if err != nil || path == "" {
		return "", err
	}
	return filepath.Abs(path)
}

func readPassword(typed string) (string, error) {
	path, err := input.Path(typed)
	if err != nil || path == "" {
		return "", err
	}
	return cli.PasswordIn(path)
}
