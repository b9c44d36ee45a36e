package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// DeletedGroup is a group that is gone.
type DeletedGroup struct {
	Name    string `json:"name"`
	Existed bool   `json:"existed"`
}

// DeleteGroups returns the groups that are gone, and the errors of the others.
func DeleteGroups(ctx context.Context, client *kgo.Client, names []string, ifExists bool) ([]DeletedGroup, error) {
	results, err := kadm.NewClient(client).DeleteGroups(ctx, slices.Compact(slices.Sorted(slices.Values(names)))...)
	var errs []error
	if err != nil {
		errs = append(errs, fmt.Errorf("deleting groups: %w", err))
	}
	list := []DeletedGroup{}
	for _, r := range results.Sorted() {
		missing := errors.Is(r.Err, kerr.GroupIDNotFound)
		switch {
		case r.Err == nil, missing && ifExists:
			list = append(list, DeletedGroup{r.Group, !missing})
		case missing:
			errs = append(errs, &UnknownGroupError{Group: r.Group})
		default:
			errs = append(errs, whyNotDeleted(ctx, client, r))
		}
	}
	return list, errors.Join(errs...)
}

func whyNotDeleted(ctx context.Context, client *kgo.Client, r kadm.DeleteGroupResponse) error {
	if errors.Is(r.Err, kerr.NonEmptyGroup) {
		if groups, _ := DescribeGroups(ctx, client, r.Group); len(groups) == 1 && groups[0].Active() {
			return groups[0].ActiveError("delete it")
		}
	}
	return fmt.Errorf("group %q was not deleted: %w", r.Group, r.Err)
}
