package handler

import (
	"fmt"
	"reflect"
	"runtime"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// expectAllTopics compares the response about all topics with that about the named ones, in every form.
func expectAllTopics(t *testing.T, describe func(*kmsg.MetadataRequest) *kmsg.MetadataResponse, names ...string) {
	t.Helper()
	for version := range int16(14) {
		for _, withOperations := range []bool{false, true} {
			named := metadataRequest(version, names...)
			named.IncludeTopicAuthorizedOperations = withOperations
			all := *named
			all.Topics = nil
			if got, want := describe(&all), describe(named); !reflect.DeepEqual(got, want) {
				t.Fatalf("v%d: got %+v, want %+v", version, got, want)
			}
		}
	}
}

func TestAllTopicsEqualTheNamedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		c := b.dial()
		defer c.close()
		var names []string
		for _, count := range []int{0, 1, 3, 130} { // the last count takes two bytes
			for i := len(names); i < count; i++ {
				names = append(names, fmt.Sprintf("t%03d", i))
				b.create(names[i], 3-i%3)
			}
			expectAllTopics(t, func(req *kmsg.MetadataRequest) *kmsg.MetadataResponse { return ask[*kmsg.MetadataResponse](c, req) }, names...)
		}
	})
}

func TestAllTopicsAreThoseThatMayBeDescribed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startSecured(t)
		defer b.stop()
		c := b.dial()
		defer c.close()
		describe := func(req *kmsg.MetadataRequest) *kmsg.MetadataResponse { return ask[*kmsg.MetadataResponse](c, req) }
		b.create("open", 2)
		b.grant(acl.Describe, "open")
		expectAllTopics(t, describe, "open")

		// The shared list is of a later image than the one that the client's rights were first checked in.
		images := []*metadata.Image{b.handlers.Image()}
		b.create("secret", 1)
		expectAllTopics(t, describe, "open")
		images = append(images, b.handlers.Image())
		h := &Handlers{authorizer: b.handlers.authorizer}
		h.Image = func() (img *metadata.Image) {
			img, images = images[0], images[1:]
			return img
		}
		a := &access{h: h, rules: images[1].ACLs(), who: acl.Subject{Principal: "User:ANONYMOUS"}}
		if _, img := h.topicListFor(a, topicForm{}); img.TopicCount() != 1 || len(images) > 0 {
			t.Errorf("the list has %d topics, and %d images were not looked at", img.TopicCount(), len(images))
		}
	})
}

func TestAListIsSharedUnlessItIsTooOld(t *testing.T) {
	var lists topicLists
	first, second, third := &metadata.Image{Offset: 1}, &metadata.Image{Offset: 2}, &metadata.Image{Offset: 3}
	made, _ := lists.get(topicForm{}, first, func() *metadata.Image { return second })
	for _, oldest := range []*metadata.Image{first, second, third} {
		list, _ := lists.get(topicForm{}, oldest, func() *metadata.Image { return third })
		if shared := list == made; shared != (oldest != third) {
			t.Errorf("for offset %d, the list of offset 2 is shared: %t", oldest.Offset, shared)
		}
	}
	runtime.KeepAlive(second)
}
