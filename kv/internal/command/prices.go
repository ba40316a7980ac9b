package command

import "diskv/kv/internal/work"

// Prices returns the prices of the command's feature level.
func (c *Call) Prices() *work.Prices { return work.At(c.Level) }
