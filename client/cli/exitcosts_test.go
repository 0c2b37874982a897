package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestExitsOfOneRunShareASalt(t *testing.T) {
	t.Parallel()
	_, sh, _ := poolOfValidators(t)
	dir := filepath.Join(t.TempDir(), "exits")
	sh.prints(t, "keys exit --yes --pool acme --out "+dir+" --password-file "+writeFile(t, "correct horse"))
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	salts := map[string]bool{}
	vectors := map[string]bool{}
	for _, file := range files {
		text := contentOf(t, filepath.Join(dir, file.Name()))
		salts[regexp.MustCompile(`"salt":"\w+"`).FindString(text)] = true
		vectors[regexp.MustCompile(`"iv":"\w+"`).FindString(text)] = true
	}
	require.Len(t, salts, 1)
	require.Len(t, vectors, 3)
}

func TestFirstExitLooksUpTheValidatorsOfTheOthers(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	list := paidKeys(t, cluster, 3)
	var mu sync.Mutex
	lookups := map[string]int{}
	cluster.Beacon.Change = func(key validator.PublicKey, v *clienttest.Validator) *clienttest.Validator {
		mu.Lock()
		defer mu.Unlock()
		if v.Status == "active_ongoing" { // After the first exit, this beacon node reports all as exiting.
			lookups[key.String()]++
		}
		return v
	}
	sh.run(t, append([]string{"keys", "exit", "--yes"}, list...)...)
	require.NotEmpty(t, cluster.Beacon.Submitted())
	mu.Lock()
	defer mu.Unlock()
	require.Equal(t, lookups[list[0]], lookups[list[2]])
}
