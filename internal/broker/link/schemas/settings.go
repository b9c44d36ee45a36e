package schemas

import (
	"context"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
)

// followed has the settings that decide which versions a subject accepts, and what they inherit.
var followed = []string{
	"compatibilityLevel", "compatibilityGroup", "compatibilityPolicy", "normalize", "validateFields",
	"defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet",
}

// settings returns those that apply to a subject, its own or not.
func (r *registry) settings(ctx context.Context, subject string) (all map[string]any, err error) {
	err = r.get(ctx, "/config/"+url.PathEscape(subject)+"?defaultToGlobal=true", &all)
	if isNotFound(err) {
		err = r.get(ctx, "/config", &all)
	}
	return all, err
}

// settingChanges returns the request that gives a subject the source's settings. The registry's own defaults stay,
// because other subjects depend on them.
func (f *Follower) settingChanges(ctx context.Context, s *subject) (map[string]any, error) {
	there, err := f.source.settings(ctx, s.source)
	if err != nil {
		return nil, err
	}
	here, err := f.target.settings(ctx, s.name)
	changes := make(map[string]any)
	for _, name := range followed {
		want, have := there[name], here[name]
		if _, isSwitch := have.(bool); isSwitch && want == nil {
			want = false
		}
		if !reflect.DeepEqual(want, have) && (have != nil || want != false) {
			changes[strings.TrimSuffix(name, "Level")] = want
		}
	}
	return changes, err
}

// settle gives a subject the source's settings, and leaves it read-only.
func (f *Follower) settle(ctx context.Context, s *subject) error {
	changes, failed := f.settingChanges(ctx, s)
	if failed == nil && len(changes) > 0 {
		if failed = f.target.setMode(ctx, s.name, importing); failed == nil {
			failed = f.target.do(ctx, http.MethodPut, "/config/"+url.PathEscape(s.name), changes, nil)
		}
	}
	mode, err := f.target.mode(ctx, s.name)
	if err == nil && mode != readOnly {
		err = f.target.setMode(ctx, s.name, readOnly)
	}
	if err != nil {
		return err
	}
	return failed
}

// forEach calls try for up to requestsMax items at once, and returns its errors in their order. After one that is not
// about its subject, the remaining items get that error without a call.
func forEach[T any](items []T, try func(T) error) []error {
	errs := make([]error, len(items))
	var next atomic.Int64
	var fatal atomic.Pointer[error]
	var workers sync.WaitGroup
	for range min(requestsMax, len(items)) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(items)); i = next.Add(1) - 1 {
				if err := fatal.Load(); err != nil {
					errs[i] = *err
				} else if errs[i] = try(items[i]); errs[i] != nil && !isAboutSubject(errs[i]) {
					fatal.Store(&errs[i])
				}
			}
		})
	}
	workers.Wait()
	return errs
}
