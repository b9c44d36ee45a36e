package clustercmd

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
)

func TestBucketIsChosenOnlyIfAllBrokersSeeTheSame(t *testing.T) {
	sees := func(broker int32, url, state string) admin.BucketPreview {
		return admin.BucketPreview{Broker: broker, Preview: bucketclaim.Preview{URL: url, State: state}}
	}
	first := sees(1, "file:///b", bucketclaim.Unowned)
	failed := admin.BucketPreview{Broker: 2, Err: errors.New("unreachable")}
	for want, all := range map[string][]admin.BucketPreview{
		"<nil>":                             {first, sees(2, "file:///b", bucketclaim.Unowned)},
		"broker 2: file:///c has no owner":  {first, sees(2, "file:///c", bucketclaim.Unowned)},
		"file:///b belongs to this cluster": {first, sees(2, "file:///b", bucketclaim.Ours)},
		"broker 2: unreachable":             {first, failed},
		"unreachable":                       {failed},
		"no such broker is up":              nil,
	} {
		if _, err := chooseBucket(all); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%+v: %v, want %q", all, err, want)
		}
	}
}
