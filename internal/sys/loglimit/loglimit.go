// Package loglimit bounds the log lines about events that can repeat without end.
package loglimit

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// The logger writes the first logBurst lines of each kind of event. While the events go
// on, it writes another line after logPause, then at intervals that double up to
// logRepeat. After logQuiet without an event, the kind counts as new.
const (
	logBurst  = 5
	logPause  = 10 * time.Second
	logRepeat = time.Hour
	logQuiet  = time.Minute
)

// Limiter limits the log lines for each kind of event, so that an attacker at the
// port cannot fill the disk. Each line gives the number of suppressed lines before it.
type Limiter struct {
	logger *slog.Logger
	now    func() time.Time

	mu    sync.Mutex
	kinds map[string]*logKind // few: the keys are fixed texts, some with a peer's index
}

type logKind struct {
	last       time.Time     // latest event
	lines      int           // lines written in the burst
	next       time.Time     // earliest time of the next line after the burst
	pause      time.Duration // interval before next
	suppressed int           // lines suppressed since the last written one
}

// New returns a limiter that writes to a logger. Any goroutine may use it.
func New(l *slog.Logger) *Limiter {
	return &Limiter{logger: l, now: time.Now, kinds: map[string]*logKind{}}
}

// Warn logs a warning, unless its kind of event has had too many lines.
func (l *Limiter) Warn(event, message string, args ...any) {
	l.log(slog.LevelWarn, event, message, args)
}

// Info is [Limiter.Warn] at the level of information.
func (l *Limiter) Info(event, message string, args ...any) {
	l.log(slog.LevelInfo, event, message, args)
}

func (l *Limiter) log(level slog.Level, event, message string, args []any) {
	suppressed, ok := l.allow(event)
	if !ok {
		return
	}
	if suppressed > 0 {
		args = append(args, "suppressed", suppressed)
	}
	l.logger.Log(context.Background(), level, message, args...)
}

// allow reports whether a line may be written, and how many were suppressed before it.
func (l *Limiter) allow(event string) (int, bool) {
	now := l.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.kinds[event]
	if k == nil || now.Sub(k.last) >= logQuiet {
		k = &logKind{pause: logPause}
		l.kinds[event] = k
	}
	k.last = now
	if k.lines == logBurst && now.Before(k.next) {
		k.suppressed++
		return 0, false
	}
	if k.lines == logBurst {
		k.pause = min(2*k.pause, logRepeat)
	} else {
		k.lines++
	}
	k.next = now.Add(k.pause)
	suppressed := k.suppressed
	k.suppressed = 0
	return suppressed, true
}

// Reset makes the next event of this kind count as new.
func (l *Limiter) Reset(event string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.kinds, event)
}
