package cli

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"diskv/internal/state/settingdef"
	"diskv/internal/sys/input"
)

const variablePrefix = "DISKV_"

// variable returns the environment variable of a flag: DISKV_MAX_CLIENTS for max-clients.
func variable(flag string) string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// Environment sets each flag that the command line omits from its environment variable. It
// skips --help and --version, because deployments commonly set DISKV_VERSION for their own use.
func Environment(flags *pflag.FlagSet, env func(string) (string, bool)) error {
	refused := Variables(flags, env)
	if len(refused) > 0 {
		return refused[0].Err
	}
	return nil
}

// RefusedVariable is a flag whose variable has an invalid value.
type RefusedVariable struct {
	Flag *pflag.Flag
	Err  error
}

// Variables is like [Environment], but returns all errors.
func Variables(flags *pflag.FlagSet, env func(string) (string, bool)) (refused []RefusedVariable) {
	flags.VisitAll(func(f *pflag.Flag) {
		v, ok := env(variable(f.Name))
		if !ok || f.Changed || f.Name == "help" || f.Name == "version" {
			return
		}
		if wrong := f.Value.Set(v); wrong != nil {
			refused = append(refused, RefusedVariable{f, Usage("environment variable %s: invalid value %q: %w", variable(f.Name), input.WithoutLogin(v), wrong)})
		}
		f.Changed = true
	})
	return refused
}

// The settings that have variables. diskvd and diskvctl often share an environment, so each one
// knows those of the other. Their tests compare these lists with their flags.
var (
	ServerSettings = slices.Concat(settingdef.Flags(), strings.Fields(`cluster-secret password read
		groups http-port port replicas
		allow-remote close-on-gap max-buffers max-wait members shutdown-timeout tls unixsocketperm`))  // secrets and a hidden flag; of diskvd dev; of diskvd proxy
	ToolSettings = strings.Fields(`addr json password password-file timeout tls tls-ca-file tls-cert-file tls-key-file user`)
)

// foreignVariable matches the variables of deployments, and those that Kubernetes sets for a
// service whose name begins with diskv.
var foreignVariable = regexp.MustCompile(`^DISKV_(VERSION|IMAGE)$|_SERVICE_(HOST|PORT)|_PORT_\d+_(TCP|UDP)`)

// WarnOfVariables warns of each variable that resembles one of diskv, but belongs to none of the
// settings. It never shows a value, which may be a password.
func (p *Program) WarnOfVariables(settings []string, env func(string) (string, bool)) {
	known, ofServer := variables(settings), variables(ServerSettings)
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		value, set := env(name)
		meant := strings.ToUpper(strings.ReplaceAll(input.Clean(name), "-", "_"))
		switch {
		case !set || !strings.HasPrefix(meant, variablePrefix) || slices.Contains(known, name):
		case foreignVariable.MatchString(name) || strings.HasSuffix(name, "_PORT") && strings.HasPrefix(value, "tcp://"):
		case slices.Contains(ofServer, name):
			p.Warnf("environment variable %s has no effect on this command: remove it", name)
		default:
			p.Warnf("environment variable %q is unknown and has no effect: %s", name, suggest(meant, slices.Concat(known, ofServer)))
		}
	}
}

func variables(settings []string) (names []string) {
	for _, s := range settings {
		names = append(names, variable(s))
	}
	return names
}

// suggest names the known variable that is nearest to name, if any is near.
func suggest(name string, known []string) string {
	nearest, edits := input.Nearest(name, known)
	if edits > (len(name)-len(variablePrefix))/2 {
		return "remove it, or correct its name"
	}
	return "did you mean " + nearest + "?"
}
