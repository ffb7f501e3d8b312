// Runs the package of cluster/manual/postgresql/RECIPES_GO.md. go_test.py extracts it, and runs these tests one by one, in their order.
package proposals

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const (
	oddDraft = "it's '); -- ü"
	title    = "A roof for the bicycle stand"
)

var (
	ctx    = context.Background()
	bikes  = Key{"demo", "bikes"}
	absent = Key{"o'brien", "absent"}
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func expect(t *testing.T, got, wanted any) {
	t.Helper()
	if got != wanted {
		t.Fatalf("got %+v, wanted %+v", got, wanted)
	}
}

func eventually(t *testing.T, holds func() bool) {
	t.Helper()
	for until := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(50 * time.Millisecond) {
		expect(t, time.Now().Before(until), true)
	}
}

// readFresh returns the first answer that comes from Fastpath. A busy machine can make a fresh read fail.
func readFresh(t *testing.T, store *Store) (found Proposal) {
	eventually(t, func() bool {
		found = *must(store.Read(ctx, bikes))
		return !found.MayBeOld
	})
	return found
}

func openBehind(t *testing.T, handler http.Handler) *Store {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	t.Setenv("AWS_ENDPOINT_URL_DYNAMODB", server.URL)
	return must(Open(ctx))
}

// theirs returns the other editor's text, or else the outcome.
func theirs(_ Draft, err error) any {
	var conflict DraftConflict
	if errors.As(err, &conflict) && conflict.Theirs != nil {
		return conflict.Theirs.Text
	}
	return err
}

func TestWithDaemon(t *testing.T) {
	store := must(Open(ctx))
	first := readFresh(t, store)
	saved := must(store.Autosave(ctx, bikes, oddDraft, first.Draft))
	expect(t, must(store.Autosave(ctx, bikes, oddDraft, first.Draft)), saved)
	expect(t, theirs(store.Autosave(ctx, bikes, "from another tab", first.Draft)), oddDraft)
	expect(t, must(store.Publish(ctx, bikes, "final", first.Version)), first.Version+1)
	expect(t, readFresh(t, store), Proposal{title, "published", "final", 2, saved, false})
	_, err := store.Publish(ctx, bikes, "again", first.Version)
	expect(t, err, ErrChanged)
	expect(t, theirs(store.Autosave(ctx, absent, "text", saved)), DraftConflict{})
	expect(t, must(store.Read(ctx, absent)) == nil, true)
	for _, unfit := range []string{"a\x00b", "\xff", strings.Repeat("ü", 32001)} {
		expect(t, theirs(store.Autosave(ctx, bikes, unfit, saved)), ErrUnfit)
	}
	_, err = store.Create(ctx, bikes, "Title", "ada")
	expect(t, err, ErrTaken)
	version := must(store.Create(ctx, Key{"demo", "new"}, "Title", "ada"))
	expect(t, must(store.Save(ctx, Key{"demo", "new"}, "Renamed", version)), version+1)
	expect(t, must(store.Remove(ctx, Key{"demo", "new"}, version+1)), version+1)
	eventually(t, func() bool {
		_, err := store.Read(ctx, Key{"demo", ""})
		return err != nil && strings.Contains(err.Error(), "ValidationException")
	})
	eventually(t, func() bool {
		return must(store.Postgres.Exec(ctx, "SELECT FROM proposals WHERE draft = $1", oddDraft)).RowsAffected() == 1
	})
}

func TestWithoutFastpath(t *testing.T) {
	for _, outage := range []http.HandlerFunc{
		func(answer http.ResponseWriter, _ *http.Request) { answer.WriteHeader(503) },
		func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		expect(t, must(openBehind(t, outage).Read(ctx, bikes)).MayBeOld, true)
	}
}

func TestWithoutDaemon(t *testing.T) {
	store := must(Open(ctx))
	expect(t, must(store.Publish(ctx, bikes, "second", 2)), int64(3))
	old := *must(store.Read(ctx, bikes))
	must(store.Autosave(ctx, bikes, "newer", old.Draft))
	expect(t, *must(store.Read(ctx, bikes)), Proposal{title, "published", "second", 3, Draft{oddDraft, old.Draft.Row}, true})
	expect(t, theirs(store.Autosave(ctx, bikes, "on the old row", old.Draft)), "newer")
	expect(t, must(store.Read(ctx, absent)) == nil, true)
}

func TestWithDaemonAgain(t *testing.T) {
	found := readFresh(t, must(Open(ctx)))
	expect(t, found, Proposal{title, "published", "second", 3, Draft{"newer", found.Draft.Row}, false})
}

func TestARetryDoesNotReplaceALaterDraft(t *testing.T) {
	store := must(Open(ctx))
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(os.Getenv("AWS_ENDPOINT_URL_DYNAMODB"))))
	var lost atomic.Bool
	later := make(chan error, 1)
	proxy.ModifyResponse = func(answer *http.Response) error {
		if answer.StatusCode != 200 || lost.Swap(true) {
			return nil
		}
		_, err := store.Autosave(ctx, bikes, "later", readFresh(t, store).Draft)
		later <- err
		return http.ErrAbortHandler // The SDK gets 502.
	}
	must(openBehind(t, proxy).Autosave(ctx, bikes, "retried", readFresh(t, store).Draft))
	expect(t, <-later, nil)
	expect(t, readFresh(t, store).Draft.Text, "later")
}

func TestWithoutPostgres(t *testing.T) {
	store := must(Open(ctx))
	found := must(store.Read(ctx, bikes))
	expect(t, *found, Proposal{title, "published", "second", 3, Draft{"later", found.Draft.Row}, true})
	must(store.Autosave(ctx, bikes, "offline", found.Draft))
	_, err := store.Read(ctx, absent)
	expect(t, err != nil, true)
}

func TestGuards(t *testing.T) {
	store := must(Open(ctx))
	const lease = 6 * time.Second
	other := func() (string, error) { return "other", nil }
	expires := func() string {
		record := must(store.get(ctx, "guards", item{"id": str("once#" + digest("ada") + "#a")}, true))
		return fmt.Sprint(record["expires"])
	}
	expect(t, must(Once(store, "ada", "a", "request", func() (string, error) {
		first := expires()
		eventually(t, func() bool { now := expires(); return now != first && now != "<nil>" })
		_, err := Once(store, "ada", "a", "request", other, lease)
		expect(t, err, ErrUnderWay)
		return "long", nil
	}, lease)), "long")
	expect(t, must(Once(store, "ada", "a", "request", other, lease)), "long")
	expect(t, must(Once(store, "grace", "a", "request", other, lease)), "other")
	_, err := Once(store, "ada", "a", "another", other, lease)
	expect(t, err, ErrOtherRequest)
	_, err = Once(store, "ada", "", "request", other, lease)
	expect(t, err, ErrNoKey)

	for call := 1; call <= 3; call++ {
		allowed, _, err := store.Allow(ctx, "ada", 2, 1<<32)
		expect(t, must(allowed, err), call <= 2)
	}

	token := must(store.SignIn(ctx, "ada", time.Hour))
	expect(t, must(store.UserOf(ctx, token)), "ada")
	expect(t, store.SignOut(ctx, token), nil)
	expect(t, must(store.UserOf(ctx, token)), "")
	expect(t, must(store.UserOf(ctx, must(store.SignIn(ctx, "ada", -time.Minute)))), "")
}
