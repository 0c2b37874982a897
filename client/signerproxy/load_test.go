package signerproxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// memoryClient implements keymanager. Like Prysm and Teku, it keeps the settings of a key that is
// removed.
type memoryClient struct {
	keys     []remoteKey
	values   map[keySetting]string
	defaults [settingCount]string
	// fixed has the values from the client's file, which override all others.
	fixed map[keySetting]string
	// fail can return an error for a call, such as "set 0xa gas limit". If it is nil, no call
	// fails.
	fail func(call string) error
	// keystores has the keys with which the client signs by itself.
	keystores    []string
	keystoresErr error
	// unlisted makes the client accept keys without listing them.
	unlisted bool
	// writes lists the calls that could change something.
	writes []string
	rules  *clientRules
}

func newMemoryClient(rules *clientRules) *memoryClient {
	return &memoryClient{values: map[keySetting]string{}, fixed: map[keySetting]string{}, rules: rules}
}

func (c *memoryClient) has(key string) bool {
	return slices.ContainsFunc(c.keys, func(k remoteKey) bool { return k.Pubkey == key })
}

type keySetting struct {
	key     string
	setting setting
}

func (c *memoryClient) call(verb string, arguments ...any) error {
	call := strings.TrimSpace(verb + " " + fmt.Sprintln(arguments...))
	if verb != "get" && verb != "list" {
		c.writes = append(c.writes, call)
	}
	if c.fail == nil {
		return nil
	}
	return c.fail(call)
}

func (c *memoryClient) list(context.Context) ([]remoteKey, error) {
	if err := c.call("list"); err != nil {
		return nil, err
	}
	return c.keys, nil
}

// listKeystores includes the remote keys, as Lighthouse does.
func (c *memoryClient) listKeystores(context.Context) ([]string, error) {
	keys := slices.Clone(c.keystores)
	for _, key := range c.keys {
		keys = append(keys, key.Pubkey)
	}
	return keys, c.keystoresErr
}

func (c *memoryClient) add(_ context.Context, keys []string) error {
	c.rules.imports(keys, c.has)
	if err := c.call("add", keys); err != nil || c.unlisted {
		return err
	}
	for _, key := range keys {
		c.keys = append(slices.Clip(c.keys), remoteKey{key, "http://127.0.0.1:9000"})
	}
	return nil
}

func (c *memoryClient) remove(_ context.Context, keys []string) error {
	c.rules.deletes(keys)
	if err := c.call("remove", keys); err != nil {
		return err
	}
	c.keys = slices.DeleteFunc(slices.Clone(c.keys), func(key remoteKey) bool {
		return slices.Contains(keys, key.Pubkey)
	})
	return nil
}

func (c *memoryClient) value(key string, s setting) string {
	return cmp.Or(c.fixed[keySetting{key, s}], c.values[keySetting{key, s}], c.defaults[s])
}

func (c *memoryClient) getSetting(_ context.Context, key string, s setting) (string, error) {
	if err := c.call("get", key, s); err != nil {
		return "", err
	}
	if c.value(key, s) == "" {
		return "", &statusError{http.StatusNotFound, "no value"}
	}
	return c.value(key, s), nil
}

func (c *memoryClient) setSetting(_ context.Context, key string, s setting, value string) error {
	if err := c.call("set", key, s); err != nil {
		return err
	}
	c.rules.posts(key, s, c.values[keySetting{key, s}] == value && c.value(key, s) == value)
	c.values[keySetting{key, s}] = value
	return nil
}

func (c *memoryClient) deleteSetting(_ context.Context, key string, s setting) error {
	if err := c.call("delete", key, s); err != nil {
		return err
	}
	if c.values[keySetting{key, s}] == "" {
		return &statusError{http.StatusNotFound, "no value"}
	}
	delete(c.values, keySetting{key, s})
	return nil
}

func (c *memoryClient) schedule(context.Context) (forkEpochs, error) { return forkEpochs{}, errNoValue }

var (
	errClientRefuses = &statusError{http.StatusInternalServerError, "not now"}
	errClientSilent  = errors.New("no answer")
)

// failCalls makes the calls fail that contain one of the texts.
func (c *memoryClient) failCalls(err error, texts ...string) {
	c.fail = func(call string) error {
		if slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(call, text) }) {
			return err
		}
		return nil
	}
}

// steppedLoader is a loader whose rounds the test runs itself.
type steppedLoader struct {
	*keyLoader

	t      *testing.T
	client *memoryClient
	logged strings.Builder
}

func newSteppedLoader(t *testing.T, keys ...string) *steppedLoader {
	t.Helper()
	l := &steppedLoader{t: t, client: newMemoryClient(newClientRules(t.Errorf))}
	l.restartProxy("lido")
	l.share.Keys = keys
	return l
}

// restartProxy forgets everything but the cluster's answer.
func (l *steppedLoader) restartProxy(pool string) {
	s, err := newShareReporter(&Proxy{cfg: Config{Logger: slog.New(slog.NewTextHandler(&l.logged, nil))}},
		ShareConfig{Pool: pool, KeymanagerURL: "http://127.0.0.1:1", SignerURL: "http://127.0.0.1:9000"})
	require.NoError(l.t, err)
	s.keymanager = l.client
	s.current = true
	if l.keyLoader != nil {
		s.share = l.share
		l.client.rules.allowPosts(l.share.Keys...)
	}
	l.keyLoader = newKeyLoader(s)
}

// steps runs the loader until it has paused n times, and returns what it wrote to the client.
func (l *steppedLoader) steps(n int) []string {
	l.t.Helper()
	l.client.writes = nil
	for range n {
		for busy := 0; l.round(l.t.Context()); busy++ {
			require.Less(l.t, busy, 100, "the loader never pauses")
		}
	}
	return l.client.writes
}

func numberedKeys(n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("0x%03d", i))
	}
	return keys
}

func TestKeysAreRemovedInSmallBatches(t *testing.T) {
	t.Parallel()
	keys := numberedKeys(26)
	l := newSteppedLoader(t, keys...)
	l.steps(1)
	l.share.Keys = keys[25:]
	require.Equal(t, []string{
		fmt.Sprint("remove ", keys[:10]), fmt.Sprint("remove ", keys[10:20]), fmt.Sprint("remove ", keys[20:25]),
	},
		l.steps(1))
}

func TestFailedRemovalBlocksNoOtherBatch(t *testing.T) {
	t.Parallel()
	keys := numberedKeys(30)
	l := newSteppedLoader(t, keys...)
	l.steps(1)
	l.client.failCalls(errClientRefuses, "remove [0x000")
	l.share.Keys = nil
	l.steps(1)
	require.Equal(t, keys[:10], l.loaded)
	require.NoError(t, l.clientFault.err)
}

func TestRemovalStopsWhenTheShareChanges(t *testing.T) {
	t.Parallel()
	keys := numberedKeys(30)
	l := newSteppedLoader(t, keys...)
	l.steps(1)
	l.share.Keys = nil
	l.client.fail = func(call string) error {
		if strings.HasPrefix(call, "remove") {
			l.share.Keys = keys[10:]
			l.share.ShareVersion = "next"
		}
		return nil
	}
	require.Equal(t, []string{fmt.Sprint("remove ", keys[:10])}, l.steps(1))
}
