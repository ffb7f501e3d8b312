// Runs the package of client/hybrid/RECIPES_GO.md. go_test.py extracts it, and runs these tests one by one, in their order.
package proposals

import (
	"context"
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

const oddDraft = "it's '); -- ü"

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
		return !found.ReadOnly
	})
	return found
}

func openBehind(t *testing.T, handler http.Handler) *Store {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	t.Setenv("AWS_ENDPOINT_URL_DYNAMODB", server.URL)
	return must(Open(ctx))
}

func TestWithDaemon(t *testing.T) {
	store := must(Open(ctx))
	first := readFresh(t, store)
	expect(t, store.Autosave(ctx, bikes, oddDraft, first.Version), nil)
	expect(t, must(store.Publish(ctx, bikes, "final", first.Version)), first.Version+1)
	expect(t, readFresh(t, store), Proposal{"A roof for the bicycle stand", "published", "final", oddDraft, 2, false})
	_, err := store.Publish(ctx, bikes, "again", first.Version)
	expect(t, err, ErrChanged)
	expect(t, store.Autosave(ctx, bikes, "from an old tab", first.Version), ErrChanged)
	expect(t, store.Autosave(ctx, absent, "text", 1), ErrChanged)
	expect(t, must(store.Read(ctx, absent)) == nil, true)
	for _, unfit := range []string{"a\x00b", "\xff", strings.Repeat("ü", 32001)} {
		expect(t, store.Autosave(ctx, bikes, unfit, 2), ErrUnfit)
	}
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
		expect(t, must(openBehind(t, outage).Read(ctx, bikes)).ReadOnly, true)
	}
}

func TestWithoutDaemon(t *testing.T) {
	store := must(Open(ctx))
	expect(t, must(store.Publish(ctx, bikes, "second", 2)), int64(3))
	expect(t, store.Autosave(ctx, bikes, "newer", 3), nil)
	expect(t, *must(store.Read(ctx, bikes)), Proposal{"A roof for the bicycle stand", "published", "second", oddDraft, 3, true})
	expect(t, must(store.Read(ctx, absent)) == nil, true)
}

func TestWithDaemonAgain(t *testing.T) {
	expect(t, readFresh(t, must(Open(ctx))), Proposal{"A roof for the bicycle stand", "published", "second", "newer", 3, false})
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
		later <- store.Autosave(ctx, bikes, "later", 3)
		return http.ErrAbortHandler // The SDK gets 502.
	}
	expect(t, openBehind(t, proxy).Autosave(ctx, bikes, "retried", 3), nil)
	expect(t, <-later, nil)
	expect(t, readFresh(t, store).Draft, "later")
}
