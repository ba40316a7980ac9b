package replay

import (
	"fmt"
	"strings"

	"diskv/tests/support/process"
)

// restartWithOtherOptions runs a member for a while with flags that its operator did not mean. They must
// not become the options of its group.
func restartWithOtherOptions(in *injection) {
	m := in.members[0]
	var before map[string]string
	in.must(process.Await(in.ctx, "the options of "+m.Name, func() (err error) { before, err = m.Info(); return err }))
	flags := pick(in, []string{"--max-memory", "96mb"}, []string{"--archive-retention", "1m"})
	if before["option_databases"] != "" { // a shardmaster has none
		flags = append(flags, pick(in, []string{"--databases", "2"}, []string{"--sentinel-name", "slip"})...)
	}
	in.describe("restarted for %v with %s", in.Lasts, strings.Join(flags, " "))
	m.Kill()
	in.must(m.Start(flags...))
	in.must(m.Ready(in.ctx))
	in.sleep(in.Lasts)
	in.must(m.Alarm())
	m.Kill()
	in.must(m.Start())
	in.must(m.Ready(in.ctx))

	var after map[string]string
	in.must(process.Await(in.ctx, "the options of "+m.Name, func() (err error) { after, err = m.Info(); return err }))
	for field, value := range before {
		if strings.HasPrefix(field, "option_") && after[field] != value {
			in.must(fmt.Errorf("the flags of one member have changed %s from %s to %s", field, value, after[field]))
		}
	}
}
