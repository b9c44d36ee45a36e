package worker

import (
	"slices"
	"sync"
)

// warningsMax bounds the warnings about one config.
const warningsMax = 100

// warnings are what a plugin has logged at the level WARN or above while it checked a config.
type warnings struct {
	mu    sync.Mutex
	texts []string
}

func (w *warnings) add(text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.texts) < warningsMax && !slices.Contains(w.texts, text) {
		w.texts = append(w.texts, text)
	}
}

func (w *warnings) all() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.texts)
}
