package cluster

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

// rest returns the status and the body of the registry's response.
func (s *site) rest(method, path, body string) string {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), method, s.SchemaRegistryURL()+path, strings.NewReader(body))
	testclient.Must(s.t, err)
	req.Header.Set("Content-Type", "application/json")
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	testclient.Must(s.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	testclient.Must(s.t, err)
	return resp.Status + " " + string(text)
}

// avro returns the body that registers a record with one optional field. more has further members of the body.
func avro(name, field, fieldType, more string) string {
	return fmt.Sprintf(`{"schema":%q%s}`, fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":%q,"type":["null",%q],"default":null}]}`, name, field, fieldType), more)
}

func (s *site) register(subject, body string) int {
	s.t.Helper()
	text, ok := strings.CutPrefix(s.rest("POST", "/subjects/"+subject+"/versions", body), "200 OK ")
	var registered struct{ ID int }
	if !ok || json.Unmarshal([]byte(text), &registered) != nil {
		s.t.Fatalf("registering under %s: %s", subject, text)
	}
	return registered.ID
}

func schemasOf(s linkapi.Status) *linkapi.Following { return s.Schemas }

func specWithSchemas(source, target *site) *linkapi.Spec {
	spec := specFor(source)
	spec.Subjects = linkapi.All()
	spec.SourceRegistry = source.SchemaRegistryURL()
	spec.TargetRegistry = target.SchemaRegistryURL()
	return spec
}

func TestSchemasFollowWithTheirIDs(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.SchemaRegistry(), embedded.Topic("orders", 1), embedded.Topic("users", 1))
		target := newSite(t, embedded.SchemaRegistry())
		source.register("users-value", avro("User", "a", "int", `,"metadata":{"properties":{"owner":"crm"}}`))
		user := source.register("users-value", avro("User", "b", "int", "")) // inherits the metadata
		order := source.register("orders-value", avro("Order", "by", "User", `,"references":[{"name":"User","subject":"users-value","version":2}]`))
		gone := source.register("gone", avro("Gone", "a", "int", ""))
		source.register(":.test:shared", avro("Shared", "a", "int", ""))
		mustSay(t, source.rest("DELETE", "/subjects/gone", ""), "200 OK")
		mustSay(t, source.rest("PUT", "/config", `{"compatibility":"FULL"}`), "200 OK")
		spec := specWithSchemas(source, target)
		spec.Prefix = "eu."
		target.link(spec)
		if round := target.awaitRound(schemasOf); round.Count != 4 || len(round.Held) > 0 {
			t.Fatalf("the round is %+v", round)
		}
		mustSay(t, target.rest("GET", "/subjects/eu.orders-value/versions/1", ""), fmt.Sprintf(`"id":%d,`, order), `"subject":"eu.users-value"`)
		mustSay(t, target.rest("GET", fmt.Sprint("/schemas/ids/", gone), ""), "Gone", `"deleted":true`)
		mustSay(t, target.rest("GET", "/subjects", ""), `":.test:shared"`)
		mustSay(t, target.rest("GET", "/config/eu.users-value", ""), `"FULL"`)
		mustSay(t, target.rest("POST", "/subjects/eu.users-value/versions", avro("User", "c", "int", "")), "read-only")
		if id := target.register("eu.users-value", avro("User", "b", "int", "")); id != user {
			t.Fatalf("a producer's schema has the id %d here and %d on the source", id, user)
		}

		own := target.register("own", avro("Own", "a", "int", ""))
		late := source.register("users-value", avro("User", "c", "int", ""))
		mustSay(t, source.rest("PUT", "/config/users-value", `{"compatibility":"NONE"}`), "200 OK")
		target.do(linkapi.Command{Op: linkapi.OpPromote, Topics: []string{"eu.users"}})
		mustSay(t, target.rest("GET", "/subjects/eu.users-value/versions/3", ""), fmt.Sprintf(`"id":%d,`, late))
		if id := target.register("eu.users-value", avro("User", "c", "string", "")); id <= own || own <= late {
			t.Fatalf("the ids %d and %d were given out after %d was imported", own, id, late)
		}
		mustSay(t, target.rest("GET", "/mode/eu.orders-value", ""), "READONLY")
		target.do(linkapi.Command{Op: linkapi.OpPromote})
		target.register("eu.orders-value", avro("Order", "note", "string", ""))
		target.register(":.test:shared", avro("Shared", "b", "int", ""))
	})
}

func TestSchemasOverwriteNothing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.SchemaRegistry(), embedded.Topic("orders", 1))
		target := newSite(t, embedded.SchemaRegistry())
		source.register("orders-value", avro("Order", "a", "int", ""))
		source.register("fine", avro("Fine", "a", "int", ""))
		target.register("own", avro("Own", "a", "int", ""))
		spec := specWithSchemas(source, target)
		mustFind(t, target.do(linkapi.Command{Op: linkapi.OpCheck, Spec: spec}).Checked, true, "", "orders-value", "means another schema here")
		target.link(spec)
		_, err := target.try(linkapi.Command{Op: linkapi.OpPromote})
		mustSay(t, err, "orders-value", "means another schema here")
		mustSay(t, target.rest("GET", "/schemas/ids/1", ""), "Own")
		mustSay(t, target.rest("GET", "/mode/fine", ""), "READONLY")

		target.do(linkapi.Command{Op: linkapi.OpSet, Spec: specFor(source)})
		target.register("fine", avro("Fine", "b", "int", ""))
	})
}

func TestSchemasAreListedOnlyAfterAChange(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.SchemaRegistry(), embedded.Topic("orders", 1))
		target := newSite(t, embedded.SchemaRegistry())
		source.register("orders-value", avro("Order", "a", "int", ""))
		behind, err := url.Parse(source.SchemaRegistryURL())
		testclient.Must(t, err)
		var listings atomic.Int64
		front := virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/schemas" { // as a registry that cannot list them
				listings.Add(1)
				http.NotFound(w, r)
				return
			}
			httputil.NewSingleHostReverseProxy(behind).ServeHTTP(w, r)
		}))
		spec := specWithSchemas(source, target)
		spec.SourceRegistry = front.URL
		target.link(spec)
		for before := int64(-1); before != listings.Load(); {
			before = listings.Load()
			target.awaitRound(schemasOf)
		}
		source.register("orders-value", avro("Order", "b", "int", ""))
		target.awaitRound(schemasOf)
		mustSay(t, target.rest("GET", "/subjects/orders-value/versions", ""), "[1,2]")
	})
}

func TestSchemasFollowNoRedirectToAnotherServer(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t)
		target := newSite(t, embedded.SchemaRegistry())
		other := virtual.Server(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the link has followed the redirect") }))
		front := virtual.Server(t, http.RedirectHandler(other.URL, http.StatusTemporaryRedirect))
		spec := specWithSchemas(source, target)
		spec.SourceRegistry = front.URL
		login := &linkapi.Credentials{SourceRegistry: linkapi.RegistryLogin{Token: "secret"}}
		mustFind(t, target.do(linkapi.Command{Op: linkapi.OpCheck, Spec: spec, Credentials: login}).Checked, true, "", "redirects")
	})
}
