package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"diskv/cmd/diskvctl/internal/remote"
	"diskv/cmd/internal/cli"
	"diskv/internal/state/upstream"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/input"
)

// Login is the way into a server. It has the names of files, so that the group can keep it for later runs.
type Login struct {
	upstream.Login
	Files certs.Files
}

// Address returns the way to one server.
func (l Login) Address(host string) (a remote.Address, err error) {
	a = remote.Address{Hosts: []string{host}, User: l.User, Password: l.Password, DB: remote.AllDatabases}
	if l.TLS {
		a.TLS, err = l.Files.Load()
		if err != nil {
			return a, fmt.Errorf("%w: give a URL that names the files of this machine", err)
		}
	}
	return a, nil
}

// Source is the content of a URL: one server, or Sentinels and the name of their master.
type Source struct {
	Hosts         []string
	Login         Login
	Master        string // empty: Hosts has the server itself
	SentinelLogin Login  // without a password: none, or that of Login
}

var sentinelSchemes = map[string]string{"redis+sentinel": "redis", "rediss+sentinel": "rediss", "valkey+sentinel": "valkey", "valkeys+sentinel": "valkeys"}

const sentinelForm = "redis+sentinel://HOST:26379,HOST:26379/mymaster"

// NamesSentinels reports whether a text is a URL of Sentinels.
func NamesSentinels(text string) bool {
	scheme, _, isURL := strings.Cut(text, "://")
	return isURL && sentinelSchemes[strings.ToLower(scheme)] != ""
}

// ParseURL reads the URL of a server as [remote.ParseURL] does, or
//
//	redis[s]+sentinel://[[user]:password@]host[:port][,...]/master[?option=value&...]
//
// The login is that of the master. The options sentinel-user and sentinel-password-file have that of the Sentinels.
func ParseURL(text string) (s Source, err error) {
	scheme, rest, _ := strings.Cut(text, "://")
	plain, watched := sentinelSchemes[strings.ToLower(scheme)]
	if !remote.IsURL(text) {
		return s, errors.New("the source must be a URL: redis://HOST:6379, rediss://HOST:6379 or " + sentinelForm)
	}
	login, place, query := divide(rest)
	kept, err := s.takeOptions(query, watched)
	if err != nil {
		return s, err
	}
	if watched {
		scheme = plain
		if !s.takeMaster(&place) {
			return s, errors.New("the URL must name the master that the Sentinels watch: write " + sentinelForm)
		}
	}
	a, err := remote.ParseURL(scheme + "://" + login + place + "?" + kept)
	switch {
	case err != nil:
		return s, err
	case a.DB > 0:
		return s, errors.New("a move takes all databases: leave the number out of the URL, or use diskvctl import")
	case len(a.Hosts) > 1 && !watched:
		return s, errors.New("the URL names several servers: name the primary alone, or its Sentinels as " + sentinelForm)
	}
	s.Hosts, s.Login.Login = a.Hosts, upstream.Login{User: a.User, Password: a.Password, TLS: a.TLS != nil}
	s.SentinelLogin.TLS, s.SentinelLogin.Files = s.Login.TLS, s.Login.Files
	return s, nil
}

// divide splits a URL after its scheme. The login keeps its @. Passwords and paths may contain any character.
func divide(rest string) (login, place, query string) {
	end := len(rest)
	for _, option := range []string{"db", "password-file", "ca-file", "cert-file", "key-file", "sentinel-user", "sentinel-password-file"} {
		if i := strings.Index(rest, "?"+option+"="); i >= 0 {
			end = min(end, i)
		}
	}
	at := strings.LastIndexByte(rest[:end], '@') + 1
	place, query, _ = strings.Cut(rest[at:], "?")
	return rest[:at], place, query
}

// takeOptions reads the options that a move needs itself, and returns those for [remote.ParseURL].
func (s *Source) takeOptions(query string, watched bool) (kept string, err error) {
	files := map[string]*string{"ca-file": &s.Login.Files.CA, "cert-file": &s.Login.Files.Cert, "key-file": &s.Login.Files.Key}
	var others []string
	for option := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		name, value, _ := strings.Cut(option, "=")
		value = unescape(value)
		switch {
		case watched && name == "sentinel-user":
			s.SentinelLogin.User = value
			continue
		case watched && name == "sentinel-password-file":
			s.SentinelLogin.Password, err = readPassword(value)
			if err != nil {
				return "", fmt.Errorf("%s: %w", name, err)
			}
			continue
		case files[name] != nil:
			path, _ := input.Path(value) // remote.ParseURL reports a bad one
			*files[name], _ = filepath.Abs(path)
		}
		others = append(others, option)
	}
	return strings.Join(others, "&"), nil
}

func readPassword(file string) (string, error) {
	path, err := input.Path(file)
	if err != nil {
		return "", err
	}
	secret, err := cli.Password(path, nil)
	return secret.Meant, cmp.Or(err, secret.Err)
}

// takeMaster cuts the name of the master from the hosts, and gives them the default port of Sentinel.
func (s *Source) takeMaster(place *string) bool {
	list, master, _ := strings.Cut(*place, "/")
	hosts := strings.Split(list, ",")
	for i, host := range hosts {
		if !strings.Contains(host[strings.LastIndexByte(host, ']')+1:], ":") {
			hosts[i] += ":26379"
		}
	}
	*place, s.Master = strings.Join(hosts, ","), unescape(strings.TrimSuffix(master, "/0"))
	return s.Master != "" && !strings.ContainsAny(s.Master, "/ ")
}

func unescape(s string) string {
	if plain, err := url.PathUnescape(s); err == nil {
		return plain
	}
	return s
}

// Site is a [Source] as it is now.
type Site struct {
	Primary   string // host:port
	Login     Login
	Sentinels Sentinels // zero without any
}

func (s Source) locate(ctx context.Context, out *outside) (Site, error) {
	if s.Master == "" {
		return Site{Primary: s.Hosts[0], Login: s.Login}, nil
	}
	given := Sentinels{Master: s.Master, Addresses: s.Hosts, Login: s.SentinelLogin}
	all := given.survey(ctx, out)
	if given.Login.Password == "" && s.Login.Password != "" && all.demandsLogin() {
		given.Login.Password = s.Login.Password
		all.close()
		all = given.survey(ctx, out)
	}
	defer all.close()
	primary, err := all.primary()
	given.Addresses = all.addresses()
	return Site{primary, s.Login, given}, err
}
