// Package iolock has a mutex whose holder may wait for the network or a timer.
//
// The clock of testing/synctest stands still while a goroutine waits for a [sync.Mutex]. The holder would then
// never get its reply, and the test would hang. Waiting for a channel lets the clock run.
package iolock

import "sync"

// Mutex has the methods of [sync.Mutex]. Its zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{} // full while the mutex is locked
}

func (m *Mutex) channel() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}

// Lock waits until the mutex is free, and locks it.
func (m *Mutex) Lock() { m.channel() <- struct{}{} }

// TryLock locks the mutex if it is free.
func (m *Mutex) TryLock() (locked bool) {
	select {
	case m.channel() <- struct{}{}:
		return true
	default:
		return false
	}
}

// Unlock unlocks the mutex.
func (m *Mutex) Unlock() {
	select {
	case <-m.channel():
	default:
		panic("iolock: unlock of an unlocked mutex")
	}
}
