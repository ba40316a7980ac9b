package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/diskvctl/internal/compare"
	"diskv/cmd/diskvctl/internal/migrate"
	"diskv/cmd/diskvctl/internal/remote"
	"diskv/cmd/internal/cli"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/input"
	"diskv/shard"
)

// compared is the JSON output of compare.
type compared struct {
	Keys      int64        `json:"keys"`
	Databases int          `json:"databases"`
	Libraries int          `json:"libraries"`
	Indexes   int          `json:"indexes,omitempty"`
	Different int64        `json:"different"`
	Changing  int64        `json:"changing"`
	Findings  []keyFinding `json:"findings"`
}

// keyFinding is a remark on a key or a library in JSON.
type keyFinding struct {
	DB       *int   `json:"db,omitempty"`
	Key      string `json:"key,omitempty"` // quoted as in Go, because it may be no text
	Library  string `json:"library,omitempty"`
	Kind     string `json:"kind,omitempty"` // in an import: left out, conflict or note
	Text     string `json:"text"`
	Changing bool   `json:"changing,omitempty"`
}

func findingOf(db int, key []byte, text string) keyFinding {
	if key == nil {
		return keyFinding{Text: text}
	}
	return keyFinding{DB: &db, Key: fmt.Sprintf("%q", key), Text: text}
}

func (f keyFinding) String() string {
	switch {
	case f.Changing:
		return fmt.Sprintf("db %d key %s: keeps changing; last seen: %s", *f.DB, f.Key, f.Text)
	case f.DB != nil:
		return fmt.Sprintf("db %d key %s: %s", *f.DB, f.Key, f.Text)
	case f.Library != "":
		return fmt.Sprintf("function library %q: %s", f.Library, f.Text)
	}
	return f.Text
}

func (a *app) compare() *cobra.Command {
	var o compare.Options
	cmd := &cobra.Command{
		Use: "compare A B", Short: "Compare the data of two servers key by key", Args: cli.Arguments(2, 2),
		Long: `Compare all keys, functions and indexes of two servers. Each may be diskv, Redis or Valkey, alone
or as a cluster. Nothing is changed. A key that differs is checked again, so both may be in use.

A and B are addresses as in --addr, for which the flags for login and TLS hold, or URLs:

  redis[s]://[USER[:PASSWORD]@]HOST[:PORT][/DATABASE][?password-file=F&ca-file=F&cert-file=F&key-file=F]
  unix://[USER[:PASSWORD]@]/PATH[?db=DATABASE&password-file=F]
  redis[s]+sentinel://[USER[:PASSWORD]@]HOST[:PORT],.../MASTER, as for migrate start

A DATABASE limits the comparison to that one. Each URL may have its own, as after import --target-db.

Exit status: 0 equal, 7 different, 8 no difference, but some keys never stopped changing.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.Tolerance < 0 || o.Settle < 0 || o.Listed < 0 {
				return cli.Usage("compare: --tolerance, --settle and --list must not be negative")
			}
			return a.compareServers(cmd.Context(), args, o)
		},
	}
	f := cmd.Flags()
	f.DurationVar(&o.Tolerance, "tolerance", time.Second, "largest difference between two dates of expiry")
	f.DurationVar(&o.Settle, "settle", 2*time.Second, "time for a key that differs to become equal")
	f.IntVar(&o.Listed, "list", 100, "most differences to print; all are counted")
	return cmd
}

// remoteAddress reads addresses for which the common flags hold.
func (a *app) remoteAddress(text string) (address remote.Address, err error) {
	text, err = input.Addresses(text)
	if err != nil {
		return address, err
	}
	address = remote.Address{Hosts: cli.List(text), User: a.options.User, Password: a.options.Password, DB: remote.AllDatabases}
	for _, host := range address.Hosts {
		if shard.CheckAddress(host) != nil {
			return address, errors.New("write HOST:PORT, unix:/PATH or redis://HOST:PORT")
		}
	}
	if a.tls || a.tlsFiles != (certs.Files{}) {
		address.TLS, err = a.tlsFiles.Load()
	}
	return address, err
}

// locate reads an argument with a name, which is a URL or a list of addresses. It asks the Sentinels of a URL for their master.
func (a *app) locate(ctx context.Context, name, text string) (remote.Address, error) {
	text = input.Clean(text)
	if !remote.IsURL(text) {
		address, err := a.remoteAddress(text)
		if err != nil || len(address.Hosts) == 0 {
			return address, cli.Usage("%s: %w", name, cmp.Or(err, errors.New("the address is empty")))
		}
		return address, nil
	}
	u, err := remote.ParseURL(text)
	if err != nil {
		return remote.Address{}, cli.Usage("%s: %w", name, err)
	}
	if u.Master == "" {
		return u.Address, nil
	}
	source, err := migrate.SourceAt(u)
	if err != nil {
		return remote.Address{}, cli.Usage("%s: %w", name, err)
	}
	site, err := source.Locate(ctx, a.timeout)
	if err != nil {
		return remote.Address{}, err
	}
	return site.Login.Address(site.Primary)
}

func (a *app) compareServers(ctx context.Context, args []string, o compare.Options) (err error) {
	var addresses [2]remote.Address
	for i, name := range []string{"A", "B"} {
		addresses[i], err = a.locate(ctx, name, args[i])
		if err != nil {
			return err
		}
	}
	db := max(addresses[0].DB, addresses[1].DB)
	var servers [2]*remote.Server
	for i, address := range addresses {
		if address.DB == remote.AllDatabases {
			address.DB = db
		}
		servers[i], err = remote.Open(ctx, address, a.timeout)
		if err != nil {
			return err
		}
		defer servers[i].Close()
	}
	draw, remove := a.CountProgress("key")
	o.Progress = draw
	report, err := compare.Servers(ctx, servers[0], servers[1], o)
	remove()
	if err != nil {
		return err
	}
	return a.printComparison(&report)
}

func (a *app) printComparison(r *compare.Report) error {
	out := compared{r.Keys, r.Databases, r.Libraries, r.Indexes, r.Different, r.Changing, []keyFinding{}}
	for _, f := range r.Findings {
		finding := findingOf(f.DB, f.Key, f.Text)
		finding.Library, finding.Changing = f.Library, f.Changing
		out.Findings = append(out.Findings, finding)
	}
	verdict, status := "equal", cli.ExitOK
	if r.Changing > 0 {
		verdict, status = fmt.Sprintf("%s kept changing (stop the writers, or raise --settle)", cli.Count(int(r.Changing), "key")), exitChanging
	}
	if r.Different > 0 && r.Changing > 0 {
		verdict, status = cli.Count(int(r.Different), "difference")+", and "+verdict, exitDifferent
	} else if r.Different > 0 {
		verdict, status = cli.Count(int(r.Different), "difference"), exitDifferent
	}
	err := a.Result(out, func() {
		a.printKeyFindings(out.Findings, r.Different+r.Changing)
		a.Printf("%s: compared %s in %s, and %s\n", verdict, cli.Count(int(r.Keys), "key"), cli.Count(r.Databases, "database"), libraries(r.Libraries)+andIndexes(r.Indexes))
	})
	if err == nil && status != cli.ExitOK {
		err = cli.ExitError{Status: status}
	}
	return err
}

// printKeyFindings prints the first findings of a total.
func (a *app) printKeyFindings(first []keyFinding, total int64) {
	for _, f := range first {
		a.Printf("%s\n", cli.Escape(f.String()))
	}
	if more := total - int64(len(first)); more > 0 {
		a.Printf("... and %d more (--list)\n", more)
	}
}

// andIndexes ends a list with the number of indexes, if there are any.
func andIndexes(n int) string {
	switch n {
	case 0:
		return ""
	case 1:
		return ", with 1 index"
	}
	return fmt.Sprintf(", with %d indexes", n)
}

func libraries(n int) string {
	if n == 1 {
		return "1 function library"
	}
	return fmt.Sprint(n, " function libraries")
}
