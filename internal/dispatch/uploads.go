package dispatch

import "diskv/internal/resp"

// ScreenUpload implements [replica.UploadScreen]. It takes every large command for a growing write.
func (d *Dispatcher) ScreenUpload() (refusal []byte) {
	switch {
	case d.NoRoom != "":
		return resp.AppendError(nil, d.NoRoom)
	case d.FewReplicas:
		return resp.AppendError(nil, "NOREPLICAS Not enough good replicas to write.")
	}
	return nil
}
