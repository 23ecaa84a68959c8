package observe

import (
	"fmt"
	"sync"
)

// Warnings holds the warnings of a background job's last run.
type Warnings struct {
	mu   sync.Mutex
	list []string
}

// Get returns the warnings. The caller must not change them.
func (w *Warnings) Get() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.list
}

// maxWarningsPerJob keeps the status small if many nodes have the same problem.
const maxWarningsPerJob = 10

// Set stores the warnings, each with a prefix that names the setting.
func (w *Warnings) Set(prefix string, list []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.list = nil
	for _, text := range list[:min(len(list), maxWarningsPerJob)] {
		w.list = append(w.list, prefix+text)
	}
	if more := len(list) - maxWarningsPerJob; more > 0 {
		w.list = append(w.list, fmt.Sprintf("%sand %d more", prefix, more))
	}
}
