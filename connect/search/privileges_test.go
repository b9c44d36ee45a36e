package search

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/moldau/moldau/test/harness/virtual"
)

func TestValidateFindsAMissingPrivilege(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		granted := map[string]bool{"t create": true, "all create": true, "all delete": true}
		server := virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var asked struct {
				Index []struct{ Names, Privileges []string }
			}
			if r.URL.Path != privilegesPath || json.NewDecoder(r.Body).Decode(&asked) != nil {
				fmt.Fprint(w, `{"version":{"number":"8.15.0"}}`)
				return
			}
			result := map[string]object{}
			for _, index := range asked.Index[0].Names {
				result[index] = object{}
				for _, privilege := range asked.Index[0].Privileges {
					result[index][privilege] = granted[index+" "+privilege]
				}
			}
			_ = json.NewEncoder(w).Encode(object{"index": result})
		}))
		for entries, want := range map[string]string{
			"topics=t": "",
			"topics=all behavior.on.null.values=delete": "",
			"topics=t behavior.on.null.values=DELETE":   `delete on the index "t"`,
			"topics=t,Other":        `create on the index "other"`,
			mappingSetting + "=t:x": `create on the index "x"`,
		} {
			c, err := connector(server.URL, strings.Fields(entries+" connection.username=ann connection.password=right")...)
			if err == nil {
				err = Sink.Validate(t.Context(), &c)
			}
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", entries, err, want)
			}
		}
	})
}
