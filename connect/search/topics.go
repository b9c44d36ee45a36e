package search

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/moldau/moldau/connect/internal/httpsink"
)

// A stamp is kept in the _meta of an index's mapping. It has the IDs of the topics whose offsets are in
// the versions or the IDs of the index's documents, since a topic that is created anew repeats them.
type stamp struct {
	Version int               `json:"version"`
	Topics  map[string]string `json:"topics"`
}

const (
	stampKey     = "moldau"
	stampVersion = 1
	// stampInterval is how often a stamp is read again. The index may have been deleted, and of two
	// tasks that add a topic at once, one can undo the other's write.
	stampInterval = time.Minute
)

// A feed is a topic, before transforms, and an index that gets its records.
type feed struct {
	topic, index string
}

type feedState struct {
	checked time.Time
	stamped bool // the index has had the topic's ID
	warned  bool
}

// A meta is the _meta of one index. Its other entries belong to the user.
type meta map[string]json.RawMessage

// checkFeed returns an error if an index has documents of an earlier topic of the same name. If the
// index lacks the topic's ID, it gets it after the next write, which may be what creates it.
func (s *sink) checkFeed(ctx context.Context, f feed) error {
	if len(s.feeds) >= indexesMax {
		clear(s.feeds)
	}
	state := s.feeds[f]
	if s.task.Topics[f.topic].ID == "" || time.Since(state.checked) < stampInterval {
		return nil
	}
	unstamped, exists, err := s.unstamped(ctx, f)
	if err != nil {
		return err
	}
	if state = s.feeds[f]; state.stamped && !exists && !state.warned {
		s.task.Logger.Error("the index was deleted, and gets only the records from here on; for all of them, reset the connector's offsets", "index", f.index, "topic", f.topic)
	}
	state.checked, state.stamped = time.Now(), exists && len(unstamped) == 0
	s.feeds[f] = state
	if !state.stamped && !state.warned {
		s.toStamp[f] = true
	}
	return nil
}

// unstamped returns the _meta, with the topic added, of each index behind a name that lacks the topic.
func (s *sink) unstamped(ctx context.Context, f feed) (_ map[string]meta, exists bool, _ error) {
	resp, err := s.cluster.call(ctx, s.backoff, http.MethodGet, indexPath(f.index)+"/_mapping", nil)
	if err != nil || resp.Status == http.StatusNotFound {
		return nil, false, err
	}
	var indexes map[string]struct {
		Mappings struct {
			Meta meta `json:"_meta"`
		}
	}
	if !resp.OK() || json.Unmarshal(resp.Body, &indexes) != nil {
		s.cannotStamp(f, resp)
		return nil, true, nil
	}
	metas, id := map[string]meta{}, s.task.Topics[f.topic].ID
	for name, index := range indexes {
		m := index.Mappings.Meta
		if m == nil {
			m = meta{}
		}
		st := stamp{Version: stampVersion, Topics: map[string]string{}}
		if text, ok := m[stampKey]; ok && (json.Unmarshal(text, &st) != nil || st.Version != stampVersion || st.Topics == nil) {
			return nil, true, fmt.Errorf("_meta.%s in the mapping of index %q is damaged or needs a newer Moldau; remove it to go on", stampKey, name)
		}
		switch earlier := st.Topics[f.topic]; earlier {
		case id:
		case "":
			st.Topics[f.topic] = id
			m[stampKey], _ = json.Marshal(st) // only strings and numbers
			metas[name] = m
		default:
			return nil, true, fmt.Errorf("index %q has documents of an earlier topic %q (ID %s, now %s), whose offsets the new one repeats, so records would be ignored or replaced; "+
				"delete the index, or name another in %s", name, f.topic, earlier, id, mappingSetting)
		}
	}
	return metas, true, nil
}

// stampIndexes adds the IDs of topics to the indexes that checkFeed has found without them.
func (s *sink) stampIndexes(ctx context.Context) error {
	for f := range s.toStamp {
		metas, exists, err := s.unstamped(ctx, f)
		if err != nil {
			return err
		}
		for name, m := range metas {
			body, _ := json.Marshal(object{"_meta": m}) // it was read as JSON
			resp, err := s.cluster.call(ctx, s.backoff, http.MethodPut, indexPath(name)+"/_mapping", body)
			if err != nil {
				return err
			}
			if !resp.OK() {
				s.cannotStamp(f, resp)
			}
		}
		state := s.feeds[f]
		if state.stamped = exists; !exists {
			state.checked = time.Time{} // all its records were rejected
		}
		s.feeds[f] = state
		delete(s.toStamp, f)
	}
	return nil
}

// cannotStamp is for a user who may only write documents.
func (s *sink) cannotStamp(f feed, resp *httpsink.Response) {
	state := s.feeds[f]
	if !state.warned {
		s.task.Logger.Warn("cannot keep the topic's ID in the index's mapping, so a topic that is created anew may go unnoticed; allow the user to read and change the mapping",
			"index", f.index, "topic", f.topic, "err", resp.Err())
	}
	state.warned = true
	s.feeds[f] = state
}
