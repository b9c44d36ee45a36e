package handler

import (
	"encoding/binary"
	"runtime"
	"slices"
	"sync"
	"weak"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Thousands of clients ask for all topics together once their broker has gone, and a response takes some 45
// bytes for each partition of the cluster. So the clients that may describe everything share one encoding.

// ownLists bounds how many lists are made at once for the other clients.
var ownLists = make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/2))

// replyAllTopics responds with resp, the brokers, and all topics that the client may describe.
func (h *Handlers) replyAllTopics(x *server.Exchange, a *access, form topicForm, resp *kmsg.MetadataResponse) {
	resp.Version = form.version
	x.Pause() // a quota is not charged for work that is shared, or for the wait for a turn
	list, img := h.topicListFor(a, form)
	resp.ThrottleMillis = x.ThrottleMillis()
	h.describeBrokers(img, form.listener, resp)
	body := resp.AppendTo(x.Buffer())
	if body == nil {
		x.ReplyBody(nil, nil)
		return
	}
	end := len(body) - list.tailBytes
	at := end - len(appendTopicCount(nil, resp, 0))
	x.ReplyBody(slices.Delete(body, at, end), []server.Part{{At: at, Source: list, InMemory: true}})
}

// topicListFor returns a list, and its image, which is no older than the call.
func (h *Handlers) topicListFor(a *access, form topicForm) (*topicList, *metadata.Image) {
	img := h.Image()
	if a == nil || !form.withOperations && a.describesAll(img) {
		list, of := h.topicLists.get(form, img, h.Image)
		if a == nil || of == img || a.describesAll(of) {
			return list, of
		}
	}
	ownLists <- struct{}{}
	defer func() { <-ownLists }()
	return newTopicList(a, form, img), img
}

func (a *access) describesAll(img *metadata.Image) bool {
	for t := range img.Topics() {
		if !a.allows(acl.Describe, acl.Topic, t.Name) {
			return false
		}
	}
	return true
}

// topicLists has the latest list of all topics in each form, until the garbage collector finds it unused.
type topicLists struct {
	mu     sync.Mutex // a leaf; held while a list is made, so that those who wait can share it
	latest map[topicForm]sharedList
}

type sharedList struct {
	list weak.Pointer[topicList]
	img  weak.Pointer[metadata.Image] // a slow client must not keep a whole image alive
}

// get returns a list of the oldest image or a later one.
func (l *topicLists) get(form topicForm, oldest *metadata.Image, newest func() *metadata.Image) (*topicList, *metadata.Image) {
	l.mu.Lock()
	defer l.mu.Unlock()
	list, img := l.latest[form].list.Value(), l.latest[form].img.Value()
	if list != nil && img != nil && (img == oldest || img.Offset > oldest.Offset) {
		return list, img
	}
	img = newest()
	list = newTopicList(nil, form, img)
	if l.latest == nil {
		l.latest = make(map[topicForm]sharedList)
	}
	l.latest[form] = sharedList{list: weak.Make(list), img: weak.Make(img)}
	return list, img
}

// A topicList is the encoded array of topics of a Metadata response. It never changes.
type topicList struct {
	encoded   []byte
	tailBytes int // that follow it in a response
}

// newTopicList encodes one topic at a time, since kmsg's structs take several times the bytes of their encoding.
func newTopicList(a *access, form topicForm, img *metadata.Image) *topicList {
	const topicBytes, partitionBytes = 28, 48 // enough with three replicas
	var topics []*metadata.Topic
	size := binary.MaxVarintLen32
	for t := range img.Topics() {
		if a.allows(acl.Describe, acl.Topic, t.Name) {
			topics = append(topics, t)
			size += topicBytes + len(t.Name) + partitionBytes*len(t.Partitions)
		}
	}
	one := &kmsg.MetadataResponse{Version: form.version, Topics: make([]kmsg.MetadataResponseTopic, 1)}
	head, tail := aroundTopic(one)
	encoded := appendTopicCount(make([]byte, 0, size), one, len(topics))
	var scratch []byte
	for _, t := range topics {
		one.Topics[0] = form.describe(a, img, t, one.Topics[0].Partitions)
		scratch = one.AppendTo(scratch[:0])
		encoded = append(encoded, scratch[head:len(scratch)-tail]...)
	}
	return &topicList{encoded: encoded, tailBytes: tail}
}

// aroundTopic returns how many bytes precede and follow the topic of a response that has nothing else.
func aroundTopic(one *kmsg.MetadataResponse) (head, tail int) {
	with, without := one.AppendTo(nil), (&kmsg.MetadataResponse{Version: one.Version}).AppendTo(nil)
	for with[head] == without[head] {
		head++
	}
	head++ // they first differ in the last byte of the count
	return head, len(without) - head
}

func appendTopicCount(dst []byte, resp *kmsg.MetadataResponse, n int) []byte {
	if resp.IsFlexible() {
		return kbin.AppendCompactArrayLen(dst, n)
	}
	return kbin.AppendArrayLen(dst, n)
}

// These implement server.Source.

func (l *topicList) Len() int                                { return len(l.encoded) }
func (l *topicList) ReadAt(p []byte, off int64) (int, error) { return copy(p, l.encoded[off:]), nil }
func (*topicList) File() (vfs.File, int64)                   { return nil, 0 }
func (*topicList) Suspect()                                  {}
func (*topicList) Release()                                  {}
