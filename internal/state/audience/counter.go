package audience

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strings"
)

// Counter answers the PUBLISH commands of one logged command from its stamp.
type Counter struct {
	stamp     Stamp
	counts    map[Topic]int64
	patterns  []pattern
	uncounted strings.Builder // the channels of the refusal
}

type pattern struct {
	glob  []byte
	count int64
}

// NewCounter returns the counter of a command with a valid stamp.
func NewCounter(stamp Stamp, args [][]byte) *Counter {
	c := &Counter{stamp: stamp, counts: make(map[Topic]int64)}
	for i := 0; i < len(args) && stamp.Has(OfArguments); i++ {
		if len(args[i]) <= MaxArgument {
			t := TopicOf(Channel, args[i])
			c.counts[t], c.counts[Topic{ShardChannel, t.ID}] = 0, 0
		}
	}
	_ = ReadCounts(stamp.counts(), func(kind Kind, id []byte, count int64) {
		if kind == Pattern {
			c.patterns = append(c.patterns, pattern{id, count})
		} else {
			c.counts[Topic{kind, string(id)}] = count
		}
	})
	return c
}

// maxRefusal is the length from which a refusal names no further channel.
const maxRefusal = 256 << 10

// Count returns the number of receivers of a message to a channel, if the stamp has it. Without match
// it leaves out the patterns of a complete stamp.
func (c *Counter) Count(kind Kind, channel []byte, match func(pattern, channel []byte) bool) (receivers int64, known bool) {
	receivers, known = c.counts[TopicOf(kind, channel)]
	for i := 0; i < len(c.patterns) && kind == Channel && match != nil; i++ {
		if match(c.patterns[i].glob, channel) {
			receivers += c.patterns[i].count
		}
	}
	known = known || c.stamp.Has(Complete)
	if !known && c.stamp.Has(Refusable) && c.uncounted.Len() < maxRefusal {
		fmt.Fprintf(&c.uncounted, " %02x%x", kind, channel)
		c.counts[TopicOf(kind, channel)] = 0 // names it once; the command will be undone
	}
	return receivers, known
}

// refusalText begins with a code that no script can return.
const refusalText = "TRYAGAIN the command was not executed: it needs the number of subscribers of"

// Refuses reports whether the command will be undone.
func (c *Counter) Refuses() bool { return c.uncounted.Len() > 0 }

// Refusal returns the error with which the command must be undone, or "".
func (c *Counter) Refusal() string {
	if !c.Refuses() {
		return ""
	}
	return refusalText + c.uncounted.String()
}

// IsRefusal reports whether a reply is a [Counter.Refusal].
func IsRefusal(reply []byte) bool { return bytes.HasPrefix(reply, []byte("-"+refusalText)) }

// Uncounted is a channel that a refusal names.
type Uncounted struct {
	Kind Kind
	Name []byte
}

// ReadRefusal returns the channels of a reply for which [IsRefusal] holds.
func ReadRefusal(reply []byte) (channels []Uncounted) {
	for word := range bytes.FieldsSeq(reply[1+len(refusalText):]) {
		if b, err := hex.AppendDecode(nil, word); err == nil {
			channels = append(channels, Uncounted{Kind(b[0]), b[1:]})
		}
	}
	return channels
}
