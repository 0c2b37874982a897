package depositindex

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
)

// liar responds to every call of a batch with the next line of a text. If the text begins with
// an exclamation mark, it responds to the whole batch with the rest.
type liar struct{ text []byte }

// ServeHTTP implements http.Handler.
func (l *liar) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, whole := bytes.CutPrefix(l.text, []byte("!"))
	if !whole {
		var calls []struct {
			ID json.RawMessage `json:"id"`
		}
		if err := json.NewDecoder(r.Body).Decode(&calls); err != nil {
			panic(err)
		}
		lines := bytes.Split(l.text, []byte("\n"))
		body = []byte("[")
		for i, call := range calls {
			body = append(append(append(append(append(body, `{"jsonrpc":"2.0","id":`...), call.ID...), `,"result":`...),
				lines[i%len(lines)]...),
				`},`...)
		}
		body = append(bytes.TrimSuffix(body, []byte(",")), ']')
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body)
}

// FuzzExecutionClient checks that no response of an execution client causes a panic or an
// endless loop, or an impossible result.
func FuzzExecutionClient(f *testing.F) {
	block := `{"number":"0x1","hash":"0x` + string(bytes.Repeat([]byte("ab"), 32)) + `","baseFeePerGas":"0x7"}`
	log := `{"address":"0x00000000219ab540356cbb839cbe05303d7705fa","topics":["` + chain.DepositTopic.Hex() +
		`"],"data":"0x","blockNumber":"0x1","transactionHash":"` +
		common.Hash{1}.Hex() + `","transactionIndex":"0x0","blockHash":"` + common.Hash{2}.Hex() + `","logIndex":"0x0"}`
	for _, seed := range []string{
		"", "null", "!", "![]", "![null]", "!null", `!{"jsonrpc":"2.0","id":1,"error":{"code":-1,"message":"no"}}`,
		"\"0x1\"\n" + block + "\n" + block + "\n\"0x60\"\nfalse", block + "\n[]\n" + block,
		block + "\n[" + log + "]\n" + block, block + "\n[" + log + "," + log + "]\n" + block,
		block + "\n[null,null]\n" + block, `{"status":"0x1","logs":[null]}`, `{"status":"0x1","logs":[` + log + `]}`,
		`{"currentBlock":"0x1","highestBlock":"0x9"}`,
	} {
		f.Add([]byte(seed))
	}
	l := &liar{}
	server := httptest.NewServer(l)
	f.Cleanup(server.Close)
	f.Fuzz(func(t *testing.T, answer []byte) {
		l.text = answer
		log := slog.New(slog.DiscardHandler)
		// two clients are compared
		two, err := chain.NewClients(nil, []string{server.URL, server.URL}, log, time.Now, nil)
		require.NoError(t, err)
		_, _ = two.Choose(t.Context(), fakeNetwork.DepositContract)

		c, err := chain.NewClient(nil, server.URL)
		require.NoError(t, err)
		x := New(Config{Network: fakeNetwork, Confirmations: 64, Now: time.Now, Logger: log})
		defer func() { require.NoError(t, x.Close()) }()
		_, err = x.ReadTo(t.Context(), c, chain.Status{Genesis: &block0, Head: &block9}, chain.History{}, 3)
		if err != nil {
			require.NotErrorIs(t, err, errDamagedIndex)
		}
		var got *chain.Receipt
		if err := c.All(t.Context(), chain.GetReceipt(common.Hash{1}, &got)); err == nil && got != nil {
			require.False(t, got.Pays(fakeNetwork.DepositContract, &fsmpb.Deposit{Pubkey: make([]byte, 48)}))
		}
	})
}

var (
	block0 = chain.Block{Hash: common.Hash{1}}
	block9 = chain.Block{Number: 9, Hash: common.Hash{9}}
)

// FuzzIndexFile checks that every file is either accepted or reported as damaged.
func FuzzIndexFile(f *testing.F) {
	path := filepath.Join(f.TempDir(), "index.db")
	file, err := openIndexFile(path, true)
	require.NoError(f, err)
	require.NoError(f, file.update(func(c *writeTx) error {
		key, value := sampleEvent(1).row()
		checkKey, checkValue := checkpoint{number: 1, next: 1}.row()
		return errors.Join(c.set(bucketEvents, key, value), c.set(bucketBlocks, checkKey, checkValue))
	}))
	require.NoError(f, file.close())
	good, err := os.ReadFile(path)
	require.NoError(f, err)
	f.Add(good)
	f.Add(good[:4096])
	f.Add([]byte{})
	f.Add(bytes.Repeat([]byte{0xff}, 16384))
	f.Fuzz(func(t *testing.T, content []byte) {
		path := filepath.Join(t.TempDir(), "index.db")
		require.NoError(t, os.WriteFile(path, content, 0o600))
		file, err := openIndexFile(path, true)
		if err != nil {
			require.ErrorIs(t, err, errDamagedIndex)
			return
		}
		defer func() { require.NoError(t, file.close()) }()
		if _, err := file.load(); err != nil {
			require.ErrorIs(t, err, errDamagedIndex)
		}
		if _, err := file.eventsOf(sampleEvent(1).Key); err != nil {
			require.ErrorIs(t, err, errDamagedIndex)
		}
	})
}
