package funding

import (
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/accounts/keystore"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// writeKeystore writes a keystore file and a password file like geth.
func writeKeystore(t *testing.T, password string) (keyFile, passwordFile string, address common.Address) {
	t.Helper()
	dir := t.TempDir()
	account, err := keystore.StoreKey(dir, "pass", keystore.LightScryptN/16, 1)
	require.NoError(t, err)
	passwordFile = filepath.Join(dir, "password")
	require.NoError(t, os.WriteFile(passwordFile, []byte(password), 0o600))
	return account.URL.Path, passwordFile, account.Address
}

func TestFundingFromKeystore(t *testing.T) {
	t.Parallel()
	for _, password := range []string{
		"pass", "pass\n", "pass\r\n", "\ufeffpass\r\n", "\xff\xfep\x00a\x00s\x00s\x00\n\x00", "pass\n\n",
	} {
		keyFile, passwordFile, address := writeKeystore(t, password)
		funding, err := FromKeystore(keyFile, passwordFile)
		require.NoError(t, err)
		require.Equal(t, address, funding.Address())

		chainID := big.NewInt(1337)
		tx := types.NewTx(&types.DynamicFeeTx{ChainID: chainID, To: &address, Value: big.NewInt(1)})
		signed, err := funding.SignTx(t.Context(), tx, chainID)
		require.NoError(t, err)
		from, err := types.Sender(types.LatestSignerForChainID(chainID), signed)
		require.NoError(t, err)
		require.Equal(t, address, from)

		secret := funding.key.Reveal().D.String() //nolint:staticcheck // as fmt would print it
		require.NotContains(t, fmt.Sprintf("%v %+v %#v", funding, struct{ f any }{funding}, funding), secret)
		require.NoError(t, funding.Close())
		require.NoError(t, funding.Close())
		_, err = funding.SignTx(t.Context(), tx, chainID)
		require.ErrorIs(t, err, ErrClosed)
	}
}

func TestFundingErrors(t *testing.T) {
	t.Parallel()
	keyFile, passwordFile, _ := writeKeystore(t, "guess")
	_, err := FromKeystore(keyFile, passwordFile)
	require.ErrorContains(t, err, "the password in "+passwordFile+" is wrong")
	require.NotContains(t, err.Error(), "guess")
	_, err = FromKeystore(keyFile+"x", passwordFile)
	require.ErrorIs(t, err, os.ErrNotExist)
	require.ErrorContains(t, err, "keystore file")
	_, err = FromKeystore(keyFile, passwordFile+"x")
	require.ErrorContains(t, err, "password file")
	_, err = FromKeystore(passwordFile, passwordFile)
	require.ErrorContains(t, err, "invalid keystore file")
}

func TestHexKeyIsRefusedWithARemedy(t *testing.T) {
	t.Parallel()
	secret := strings.Repeat("5c", 32)
	_, passwordFile, _ := writeKeystore(t, "pass")
	given := []string{"0x" + secret, texttest.File(t, secret)}
	for _, saved := range texttest.Forms(t, "0x"+secret) {
		given = append(given, texttest.File(t, saved))
	}
	for _, keyFile := range given {
		_, err := FromKeystore(keyFile, passwordFile)
		require.ErrorContains(t, err, "geth account import")
		require.NotContains(t, err.Error(), secret[:8])
	}
}

func TestFundingFileEncodings(t *testing.T) {
	t.Parallel()
	for created, typed := range map[string]string{"p\u00e4ss": "pa\u0308ss", "pa\u0308ss": "p\u00e4ss"} {
		account, err := keystore.StoreKey(t.TempDir(), created, 2, 1)
		require.NoError(t, err)
		encrypted, err := os.ReadFile(account.URL.Path)
		require.NoError(t, err)
		passwords := texttest.Forms(t, typed)
		for name, saved := range texttest.Forms(t, string(encrypted)) {
			funding, err := FromKeystore(texttest.File(t, saved), texttest.File(t, passwords[name]))
			require.NoError(t, err, name)
			require.Equal(t, account.Address, funding.Address())
		}
		_, err = FromKeystore(account.URL.Path, texttest.File(t, "p\xe4ss"))
		require.ErrorContains(t, err, "code page")
	}
}
