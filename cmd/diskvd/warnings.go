package main

import (
	"log/slog"

	"diskv/internal/sys/input"
)

// warnings keeps the warnings about the input until the flags have selected the log.
type warnings struct{ texts []string }

func (w *warnings) add(text string) { w.texts = append(w.texts, text) }

func (w *warnings) flush(logger *slog.Logger) {
	for _, text := range w.texts {
		logger.Warn(input.WithoutPasswords(text))
	}
	w.texts = nil
}
