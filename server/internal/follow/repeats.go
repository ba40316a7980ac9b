package follow

import (
	"errors"
	"fmt"
)

// Each full copy makes the source fork. A source that cannot complete one does not say why: it just closes the
// connection, as for a key that the group's format cannot hold, or at the limit of its output buffer. A copy that is
// too large for the group's disk frees that disk when it fails. So one repetition tells an accident from such a cause.

// failedCopy is the last full copy of a link, if it has failed.
type failedCopy struct {
	failed bool
	run    string // the run_id of its source
}

// note records the end of a connection that has passed PSYNC. It returns the failure, which is final if the copy before it
// has failed at the same process.
func (last *failedCopy) note(c *connection, failure error) error {
	low, isLow := errors.AsType[lowDiskError](failure)
	ofDiskv := c.info["cluster_id"] != "" && c.socket.failure != nil && !isLow // it does not fork, and refuses a futile copy with the reason
	if c.streamed || isFinal(failure) || ofDiskv || errors.Is(failure, errSilent) {
		*last = failedCopy{}
		return failure
	}
	before := *last
	*last = failedCopy{true, c.info["run_id"]}
	switch {
	case before != *last:
		return failure
	case isLow:
		return final{fmt.Errorf("the full copy has failed twice, because then %w: enlarge that disk", low)}
	case c.socket.failure != nil:
		return final{fmt.Errorf("the full copy has failed twice: %w; its log has the cause, such as client-output-buffer-limit, "+
			"or a key whose type diskv lacks, which diskvctl import --check names", failure)}
	}
	return final{fmt.Errorf("the full copy has failed twice: %w", failure)}
}
