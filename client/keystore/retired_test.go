package keystore

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func ended(keys ...Key) Options {
	options := cheapOptions()
	for _, key := range keys {
		options.Ended = append(options.Ended, key.Secret.PublicKey())
	}
	return options
}

func revoked(keys ...Key) Options {
	options := cheapOptions()
	for _, key := range keys {
		options.Revoked = append(options.Revoked, key.Secret.PublicKey())
	}
	return options
}

// requireListed checks that the manifest lists these keys, and that the folder can be used.
func requireListed(t *testing.T, dir string, layout Layout, keys ...Key) {
	t.Helper()
	listed, err := Check(dir, layout)
	require.NoError(t, err)
	names := make([]string, len(listed))
	for i, key := range listed {
		names[i] = key.String()
	}
	require.Equal(t, publicKeys(keys), names)
}

func TestEndedKeysStayInTheFolder(t *testing.T) {
	t.Parallel()
	forEachLayout(t, func(t *testing.T, layout Layout) {
		t.Helper()
		dir := t.TempDir()
		keys := testKeys(t, 3)
		mustWrite(t, dir, layout, keys[:2])
		before := contents(t, dir)
		_, err := Write(t.Context(), dir, layout, keys[1:2], cheapOptions())
		require.ErrorIs(t, err, ErrOtherKeys, "the key is not in Options.Ended")
		result, err := Write(t.Context(), dir, layout, keys[1:2], ended(keys[0]))
		require.NoError(t, err)
		require.Equal(t, Result{Kept: 1, Ended: 1}, result)
		require.Equal(t, before, contents(t, dir), "nothing is to be done")

		result, err = Write(t.Context(), dir, layout, keys[1:], ended(keys[0]))
		require.NoError(t, err)
		if layout == Prysm {
			require.Equal(t, Result{Written: 2, Ended: 0}, result, "the wallet is written as a whole")
			requireListed(t, dir, layout, keys[1:]...)
			requireHolds(t, dir, keys[1:])
			return
		}
		require.Equal(t, Result{Written: 1, Kept: 1, Ended: 1}, result)
		requireListed(t, dir, layout, keys...)
		requireHolds(t, dir, keys)
		requireKept(t, before, contents(t, dir), keys[:2], string(layout))
		result, err = Write(t.Context(), dir, layout, keys[1:], ended(keys[0]))
		require.NoError(t, err)
		require.Equal(t, Result{Kept: 2, Ended: 1}, result)
		_, err = Write(t.Context(), dir, layout, keys[1:], cheapOptions())
		require.ErrorIs(t, err, ErrOtherKeys)
	})
}

func TestRevokedKeysAreRemoved(t *testing.T) {
	t.Parallel()
	forEachLayout(t, func(t *testing.T, layout Layout) {
		t.Helper()
		dir := t.TempDir()
		keys := testKeys(t, 4)
		mustWrite(t, dir, layout, keys[:2])
		removedKey := keys[0].Secret.PublicKey()
		if layout != Prysm && !pathsByLayout[layout].flat {
			// what a validator client keeps beside a key
			put(t, filepath.Join(dir, filepath.Dir(pathsByLayout[layout].keystorePath(removedKey)), "some.lock"), "")
		}
		result, err := Write(t.Context(), dir, layout, keys[1:3], revoked(keys[0], keys[0], keys[3]))
		require.NoError(t, err)
		require.Equal(t, 1, result.Revoked)
		requireListed(t, dir, layout, keys[1:3]...)
		requireHolds(t, dir, keys[1:3])
		if layout != Prysm {
			require.NoFileExists(t, filepath.Join(dir, pathsByLayout[layout].keystorePath(removedKey)))
			require.NoFileExists(t, filepath.Join(dir, pathsByLayout[layout].passwordPath(removedKey)))
		}
		result, err = Write(t.Context(), dir, layout, keys[1:3], cheapOptions())
		require.NoError(t, err, "Options.Revoked is not needed again")
		require.Equal(t, Result{Kept: 2}, result)
		if layout != Prysm {
			put(t, filepath.Join(dir, pathsByLayout[layout].keystorePath(removedKey)), "{}")
			_, err = Check(dir, layout)
			require.ErrorIs(t, err, ErrOccupied, "a revoked key that was put back")
		}
	})
}

func TestRevokedFolderOfAKeyIsRemovedIfEmpty(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	keys := testKeys(t, 2)
	mustWrite(t, dir, Lighthouse, keys)
	_, err := Write(t.Context(), dir, Lighthouse, keys[1:], revoked(keys[0]))
	require.NoError(t, err)
	require.NoDirExists(t, filepath.Join(dir,
		filepath.Dir(pathsByLayout[Lighthouse].keystorePath(keys[0].Secret.PublicKey()))))
}

// Removal fails, or the process is killed, at every step: other keys do not change, and the next
// run finishes the work.
func TestRemovalFailsAtEveryStep(t *testing.T) {
	t.Parallel()
	for _, layout := range []Layout{Nimbus, Teku, Prysm} {
		for _, killed := range []bool{false, true} {
			t.Run(string(layout), func(t *testing.T) {
				t.Parallel()
				exploreTakingOut(t, layout, killed)
			})
		}
	}
}

func exploreTakingOut(t *testing.T, layout Layout, killed bool) {
	t.Helper()
	keys := testKeys(t, 2)
	for step := 1; ; step++ {
		require.Less(t, step, 100, "the run never ends")
		dir := t.TempDir()
		mustWrite(t, dir, layout, keys)
		before := contents(t, dir)
		options := revoked(keys[0])
		disk := &failingDisk{failAt: step, killed: killed}
		options.disk = disk
		_, err := Write(t.Context(), dir, layout, keys[1:], options)
		if disk.steps < step {
			require.NoError(t, err)
			require.Greater(t, step, 6, "some steps were explored")
			return
		}
		if layout != Prysm {
			requireKept(t, before, contents(t, dir), keys[1:], string(layout))
		}
		listed, err := Check(dir, layout)
		require.NoError(t, err, "step %d", step)
		require.True(t, slices.Contains(listed, keys[1].Secret.PublicKey()))
		_, err = Write(t.Context(), dir, layout, keys[1:], revoked(keys[0]))
		require.NoError(t, err, "step %d", step)
		requireHolds(t, dir, keys[1:])
		requireListed(t, dir, layout, keys[1])
		entries, err := os.ReadDir(dir)
		require.NoError(t, err)
		for _, entry := range entries {
			require.NotContains(t, entry.Name(), stagePrefix)
		}
	}
}

func TestLighthouseListsNoRemovedKey(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	keys := testKeys(t, 3)
	mustWrite(t, dir, Lighthouse, keys)
	entry := func(key Key, more string) string {
		return "- voting_public_key: \"" + key.Secret.PublicKey().String() + "\"\n  type: local_keystore\n" + more
	}
	staying := entry(keys[0], "  enabled: false # paused\n  graffiti: ours\n") + entry(keys[1], "  enabled: true\n")
	name := filepath.Join(dir, "validators", "validator_definitions.yml")
	requireAfter := func(wanted []Key, options Options, want string) {
		t.Helper()
		put(t, name, staying+entry(keys[2], ""))
		_, err := Write(t.Context(), dir, Lighthouse, wanted, options)
		require.NoError(t, err)
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		require.Equal(t, want, string(text))
	}
	requireAfter(keys[:2], ended(keys[2]), staying+entry(keys[2], ""))
	requireAfter(keys[:2], revoked(keys[2]), staying)
	// after a run that was killed, or of a released version
	requireAfter(keys[:2], cheapOptions(), staying)
	requireAfter(keys, cheapOptions(), staying+entry(keys[2], ""))
}

func TestKeysThatPrysmAddedAreNotLost(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	keys := testKeys(t, 2)
	mustWrite(t, dir, Prysm, keys[:1])
	manifest, err := os.ReadFile(filepath.Join(dir, ManifestFile))
	require.NoError(t, err)
	mustWrite(t, dir, Prysm, keys)
	put(t, filepath.Join(dir, ManifestFile), string(manifest))
	_, err = Write(t.Context(), dir, Prysm, keys[:1], cheapOptions())
	require.ErrorIs(t, err, ErrOccupied)
	require.ErrorContains(t, err, keys[1].Secret.PublicKey().String())
}
