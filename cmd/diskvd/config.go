package main

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"diskv/cmd/internal/cli"
	"diskv/internal/state/settingdef"
	"diskv/internal/sys/conf"
	"diskv/internal/sys/input"
	"diskv/paxos"
)

// This file reads --config. A directive with the name or the meaning of a flag sets that flag,
// unless the command line or the environment has. The server checks and applies all others.

// configFile holds the directives that diskvd takes for itself.
type configFile struct {
	flags   *pflag.FlagSet
	last    map[string]conf.Directive // by the name of the flag, or of the directive
	workDir string                    // the directive dir, where Redis would run; empty for none
}

// flagOfDirective returns the flag that means the same as a directive of Redis, or else the name itself.
func flagOfDirective(name string) string {
	if s := settingdef.Find(name); s != nil && s.Flag {
		return s.Name
	}
	return name
}

// Directives without a flag. The server keeps the shown ones for CONFIG GET.
var (
	ownDirectives   = strings.Fields("aclfile bind cluster-enabled port tls-port")
	shownDirectives = strings.Fields("log-format logfile pidfile unixsocket unixsocketgroup unixsocketperm")
)

// readConfig reads the file of --config, if there is one.
func (o *serveOptions) readConfig(flags *pflag.FlagSet) error {
	if o.opts.ConfigFile == "" {
		return nil
	}
	all, err := conf.Read(o.opts.ConfigFile)
	if _, unreadable := err.(*os.PathError); unreadable { //nolint:errorlint // the error of an include names its line
		return fmt.Errorf("--config: %w", err)
	}
	var problems conf.Problems
	problems.Add(err)
	f := &configFile{flags: flags, last: make(map[string]conf.Directive)}
	o.places = make(map[string]conf.Directive)
	for _, d := range all {
		problems.Add(o.take(f, d))
	}
	for _, step := range []func(*configFile) error{o.readPaths, o.readDir, o.readLog, o.readSockets, o.setFlags, o.readCluster, o.readPassword} {
		problems.Add(step(f))
	}
	return problems.Err()
}

// take keeps a directive for diskvd, or passes it on to the server.
func (o *serveOptions) take(f *configFile, d conf.Directive) error {
	name := flagOfDirective(d.Name)
	flag := f.flags.Lookup(name)
	switch {
	case name == "config" || name == "check" || name == "help" || name == "version":
		return d.Errorf("%s belongs on the command line; include reads another file", name)
	case name == "password" || name == "cluster-secret":
		return d.Errorf("%s is no directive: use %s-file", name, name)
	case name == "replicaof" || name == "slaveof":
		if !strings.EqualFold(strings.Join(d.Args, " "), "no one") {
			o.opts.Directives = append(o.opts.Directives, d)
		}
		return nil
	case flag == nil && o.opts.Service == paxos.ServiceShardmaster && slices.Contains(storeSettings, name):
		o.warnings.add(fmt.Sprintf("%s: %s has no effect on a shardmaster", d.Place(), name))
		return nil
	case flag == nil && !slices.Contains(ownDirectives, name):
		o.opts.Directives = append(o.opts.Directives, d)
		if !slices.Contains(shownDirectives, name) && name != "requirepass" {
			return nil
		}
	}
	switch earlier := f.last[name]; {
	case name == "bind":
	case name == "peers" || name == "shardmasters" || name == "join":
		d.Args = []string{strings.Join(slices.Concat(earlier.Args, cli.List(strings.Join(d.Args, ","))), ",")}
	case flag != nil && flag.NoOptDefVal != "" && len(d.Args) == 0:
		d.Args = []string{flag.NoOptDefVal}
	default:
		if _, err := d.Value(); err != nil {
			return err
		}
	}
	f.last[name] = d
	return nil
}

// storeSettings are the flags that a shardmaster lacks.
var storeSettings = strings.Fields(`databases enable-debug-command forward max-value-bytes sentinel-listen sentinel-name
	sentinel-open source-ca-file source-cert-file source-key-file`)

// value returns the value of a directive with one argument, or the empty string without it.
func (f *configFile) value(name string) string {
	if d := f.last[name]; len(d.Args) > 0 {
		return d.Args[0]
	}
	return ""
}

// imply gives a flag a value because of a directive, unless the file has the flag itself.
func (f *configFile) imply(flag, value string, d conf.Directive) {
	if _, named := f.last[flag]; !named {
		f.set(flag, value, d)
	}
}

func (f *configFile) set(name, value string, d conf.Directive) {
	d.Args = []string{value}
	f.last[name] = d
}

// given reports whether anything sets a flag.
func (f *configFile) given(flag string) bool { return f.flags.Changed(flag) || f.value(flag) != "" }

func (o *serveOptions) setFlags(f *configFile) error {
	var problems conf.Problems
	for _, name := range slices.Sorted(maps.Keys(f.last)) {
		d, flag := f.last[name], f.flags.Lookup(name)
		if flag == nil || flag.Changed {
			continue
		}
		value := d.Args[0]
		switch {
		case name == "tls-auth-clients" && strings.EqualFold(value, "optional"):
			value = "no" // a certificate grants nothing
		case name == "enable-debug-command" || name == "enable-shutdown-command" || name == "log":
			value = strings.ToLower(value)
		}
		if err := flag.Value.Set(value); err != nil {
			problems.Add(d.Errorf("%s %q: %w", d.Name, input.WithoutLogin(value), err))
			_ = setDefault(flag) // a refused value may leave a zero, and so cause further errors
			continue
		}
		flag.Changed = true
		o.places[name] = d
	}
	return problems.Err()
}

// locate adds the place in the config file to an error that begins with a flag.
func (o *serveOptions) locate(err error) error {
	if err == nil {
		return nil
	}
	if d, ok := o.places[flagOf(err)]; ok {
		return d.Errorf("%w", err)
	}
	return err
}

func (o *serveOptions) readLog(f *configFile) error {
	switch d := f.last["log-format"]; strings.ToLower(f.value("log-format")) {
	case "", "legacy", "logfmt":
	case "json":
		f.imply("log", "json", d)
	default:
		return d.Errorf("log-format must be legacy, logfmt or json")
	}
	if path := f.value("logfile"); path != "" && !f.given("log-file") {
		o.log.path, o.log.optional = path, true
	}
	o.pidFile, o.opts.ACLFile = f.value("pidfile"), f.value("aclfile")
	return nil
}

func (o *serveOptions) readCluster(f *configFile) error {
	d, named := f.last["cluster-enabled"]
	switch enabled, err := input.Bool(f.value("cluster-enabled")); {
	case !named:
	case err != nil:
		return d.Errorf("cluster-enabled must be yes or no")
	case enabled && !o.sharded():
		return d.Errorf("cluster-enabled: this would be a separate store, and no part of a cluster: " +
			"name the shardmasters of a sharded cluster, or remove the line for one group with all keys")
	}
	return nil
}

// sharded reports whether the member belongs to a sharded cluster.
func (o *serveOptions) sharded() bool {
	return len(o.shardmasters) > 0 || o.opts.Service == paxos.ServiceShardmaster
}

// readPassword lets a flag or a variable override requirepass. In a sharded cluster requirepass is
// also the first password, which every member needs.
func (o *serveOptions) readPassword(f *configFile) error {
	d, named := f.last["requirepass"]
	_, inEnvironment := o.env("DISKV_PASSWORD")
	if line, inFile := o.places["password-file"]; inFile && inEnvironment {
		o.warnings.add(line.Place() + ": password-file overrides DISKV_PASSWORD: remove one of them")
	}
	switch {
	case !named:
	case o.opts.PasswordFile != "" || inEnvironment:
		o.warnings.add(d.Place() + ": requirepass has no effect, because --password-file or DISKV_PASSWORD overrides it")
		o.opts.Directives = slices.DeleteFunc(o.opts.Directives, func(d conf.Directive) bool { return d.Name == "requirepass" })
	case o.sharded():
		o.password = d.Args[0]
	}
	return nil
}
