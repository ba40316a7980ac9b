package migrate

import (
	"context"
	"errors"
	"fmt"

	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/state/upstream"
	"diskv/internal/sys/certs"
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

// ParseURL reads the URL of a server or of its Sentinels.
func ParseURL(text string) (Source, error) {
	if !remote.IsURL(text) {
		return Source{}, errors.New("the source must be a URL: redis://HOST:6379, rediss://HOST:6379 or " + remote.SentinelForm)
	}
	u, err := remote.ParseURL(text)
	if err != nil {
		return Source{}, err
	}
	return SourceAt(u)
}

// SourceAt returns the source that a URL names.
func SourceAt(u remote.URL) (Source, error) {
	switch {
	case u.DB > 0:
		return Source{}, errors.New("a move takes all databases: leave the number out of the URL, or use diskvctl import")
	case len(u.Hosts) > 1 && u.Master == "":
		return Source{}, errors.New("the URL names several servers: name the primary alone, or its Sentinels as " + remote.SentinelForm)
	}
	login := func(user, password string) Login {
		return Login{User: user, Password: password, TLS: u.TLS != nil, Files: u.Files}
	}
	return Source{u.Hosts, login(u.User, u.Password), u.Master, login(u.SentinelUser, u.SentinelPassword)}, nil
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
