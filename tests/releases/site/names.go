package site

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"diskv/tests/support/process"
)

// names is a set of lines such as "command get".
type names map[string]bool

func (n names) sorted() []string { return slices.Sorted(maps.Keys(n)) }

// routes are the HTTP paths of all releases.
var routes = []string{"/", "/status.json", "/cluster.json", "/charts.json", "/livez", "/healthz", "/readyz", "/metrics", "/debug/pprof/"}

var (
	// passing matches the fields of INFO that depend on recent events.
	passing = regexp.MustCompile(`^(cmdstat_|errorstat_|latency_percentiles_|db\d|slave\d|member\d|archive_error|mass_deletion\d)`)
	series  = regexp.MustCompile(`(?m)^((?:diskv|process)_\w+)(\{.*\})? `)
	label   = regexp.MustCompile(`="(?:[^"\\]|\\.)*"`)
)

// ServerNames lists the commands, settings, INFO fields, routes and metrics of the members.
// Each line begins with "store" or "shardmaster".
func ServerNames(c *process.Cluster) ([]string, error) {
	n := names{}
	for _, g := range c.All() {
		kind := "store "
		if g == c.Shardmasters {
			kind = "shardmaster "
		}
		for _, m := range g.Members {
			if err := n.addMember(kind, m); err != nil {
				return nil, err
			}
		}
	}
	return n.sorted(), nil
}

func (n names) addMember(kind string, m *process.Member) error {
	c, err := m.Dial()
	if err != nil {
		return err
	}
	defer c.Close()
	commands, err := c.Do("COMMAND", "LIST")
	if err != nil {
		return err
	}
	for _, name := range commands.Elems {
		n[kind+"command "+string(name.Str)] = true
	}
	settings, err := c.Do("CONFIG", "GET", "*")
	if err != nil {
		return err
	}
	for pair := range slices.Chunk(settings.Elems, 2) {
		n[kind+"setting "+string(pair[0].Str)] = true
	}
	info, err := c.Do("INFO", "everything")
	if err != nil {
		return err
	}
	for line := range strings.FieldsFuncSeq(string(info.Str), func(r rune) bool { return r == '\r' || r == '\n' }) {
		if field, _, _ := strings.Cut(line, ":"); !passing.MatchString(field) {
			n[kind+"info "+field] = true
		}
	}
	for _, route := range routes {
		if _, err := m.Get(route); err == nil || strings.HasPrefix(err.Error(), "503") { // a busy member may be unready
			n[kind+"route "+route] = true
		}
	}
	metrics, err := m.Get("/metrics")
	for _, found := range series.FindAllStringSubmatch(metrics, -1) {
		if found[1] != "diskv_finding" { // it has a series only while something is found
			n[kind+"metric "+found[1]+label.ReplaceAllString(found[2], "")] = true
		}
	}
	return err
}

var (
	subcommand = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) `)
	flag       = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[a-z-]+)`)
	variable   = regexp.MustCompile(`DISKV_[A-Z_]+`)
)

// ProgramNames lists the subcommands, flags and variables of the programs.
func ProgramNames(ctx context.Context, p process.Programs) ([]string, error) {
	n := names{}
	for _, program := range []string{"diskvd", "diskvctl", "diskvlog"} {
		if err := n.addHelp(ctx, p, program); err != nil {
			return nil, err
		}
	}
	err := n.addVariables(ctx, p)
	return n.sorted(), err
}

func (n names) addHelp(ctx context.Context, p process.Programs, command string) error {
	help, err := p.Run(ctx, command, "--help")
	if err != nil {
		return err
	}
	n[command] = true
	for _, found := range flag.FindAllStringSubmatch(help, -1) {
		n[command+" "+found[2]], n[strings.TrimSpace(command+" "+found[1])] = true, true
	}
	for _, name := range variable.FindAllString(help, -1) {
		n[strings.Fields(command)[0]+" "+name] = true
	}
	_, usage, _ := strings.Cut(help, "Usage:\n")
	var lists string // the help may group its commands under several headings
	for _, section := range strings.Split(usage, "\n\n")[1:] {
		if heading, list, ok := strings.Cut(section, ":\n"); ok && heading != "Examples" && heading != "Aliases" {
			lists += list + "\n"
		}
	}
	for _, found := range subcommand.FindAllStringSubmatch(lists, -1) {
		if err := n.addHelp(ctx, p, command+" "+found[1]); err != nil {
			return err
		}
	}
	return nil
}

// addVariables adds the variable of each flag of diskvd that has a visible effect. The help
// names few of them. Every start fails at the latest at its HTTP address, which is taken.
// A wrong value must change that error.
func (n names) addVariables(ctx context.Context, p process.Programs) error {
	dir, err := os.MkdirTemp("", "variables")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer func() { _ = taken.Close() }()
	lastWords := func(variables ...string) string {
		base := []string{"DISKV_DIR=" + dir + "/data", "DISKV_LISTEN=unix:" + dir + "/socket", "DISKV_HTTP=" + taken.Addr().String()}
		_, err := p.RunWith(ctx, append(base, variables...), "diskvd")
		text := strings.TrimSpace(fmt.Sprint(err))
		return text[strings.LastIndexByte(text, '\n')+1:]
	}
	usual := lastWords()
	for _, line := range n.sorted() {
		flag, ok := strings.CutPrefix(line, "diskvd --")
		name := "DISKV_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
		if ok && lastWords(name+"=/dev/null/wrong") != usual {
			n["diskvd "+name] = true
		}
	}
	return nil
}
