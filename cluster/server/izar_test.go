package server

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// payingFlags give a server a funding account. Its signer and execution client are down.
func payingFlags(t *testing.T) []string {
	t.Helper()
	const account = "0x1111111111111111111111111111111111111111"
	down := "http://" + porttest.Reserve(t).String()
	return []string{
		"--execution-rpc", down, "--funding-signer", down,
		"--funding-address", account, "--withdrawal-address", account,
	}
}

func TestServerTellsAPodThatItWaitsForIzar(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"mainnet", "hoodi"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := testServers(t, "a")[0]
			s.flags = slices.Concat(s.flags, payingFlags(t), []string{"--network", name})
			if name == "hoodi" {
				s.flags = append(s.flags, "--beacon-api", hoodiWithDistantIzar(t).URL)
			}
			s.start()
			admin, err := client.New(client.Config{Servers: []string{"http://" + s.api}, Token: client.Token(s.admin)})
			require.NoError(t, err)
			t.Cleanup(admin.Close)
			s.await(http.MethodGet, "http://"+s.api+"/v1/seed", "", "recipient")
			status, err := admin.Seed(t.Context())
			require.NoError(t, err)
			seed, err := status.Recipient.Seal(wire.SeedInfo(status.ClusterID), bytes.Repeat([]byte{1}, 64))
			require.NoError(t, err)
			require.NoError(t, admin.PutSeed(t.Context(), wire.SealedSeed{Recipient: status.Recipient, Sealed: seed}))

			require.Eventually(t, func() bool {
				code, text := s.call(s.admin, http.MethodPost, "http://"+s.api+"/v1/allocations",
					`{"namespace":"default","pod":"p","podUid":"u","keys":1}`)
				return code == http.StatusAccepted && strings.Contains(text, `"before-izar"`)
			}, patience, 100*time.Millisecond)
		})
	}
}

func hoodiWithDistantIzar(t *testing.T) *beacontest.Node {
	t.Helper()
	hoodi, err := validator.NetworkByName("hoodi")
	require.NoError(t, err)
	node := beacontest.Start(t, hoodi)
	node.Set(func(n *beacontest.Node) {
		const epoch = 384 * time.Second
		n.GenesisTime = int64(hoodi.GenesisTime)
		present := uint64(time.Since(time.Unix(n.GenesisTime, 0)) / epoch)
		n.Spec = map[string]any{"SECONDS_PER_SLOT": "12", "IZAR_FORK_EPOCH": strconv.FormatUint(present+20_000, 10)}
		n.Extend(beacontest.Block{Slot: present*32 + 31, Root: beacontest.Root{1}})
	})
	return node
}

func TestWhichNetworksWaitForIzar(t *testing.T) {
	t.Parallel()
	const custom = "--network=custom --chain-id=7 --fork-version=0x00000000 --deposit-contract=" +
		"0x00000000219ab540356cBB839Cbe05303d7705Fa"
	settings := make(map[string]string)
	for flags, want := range map[string]struct{ unscheduled, scheduled bool }{
		"--network=mainnet":                        {true, true},
		"--network=mainnet --deposits-before-izar": {},
		"--network=mainnet --deposits=off":         {},
		"--network=hoodi":                          {scheduled: true},
		"--network=hoodi --deposits-before-izar":   {},
		custom:                                     {},
	} {
		var o options
		all := pflag.NewFlagSet("server", pflag.ContinueOnError)
		o.bind(all)
		require.NoError(t, all.Parse(append(strings.Fields(flags), payingFlags(t)...)))
		cfg, err := o.deposits.config(false)
		require.NoError(t, err, flags)
		withoutBeaconNode := new(components).schedulesIzar
		always, never := func() bool { return true }, func() bool { return false }
		require.Equal(t, want.unscheduled, o.deposits.izarHold(cfg, withoutBeaconNode, never).Applies(), flags)
		require.Equal(t, want.scheduled, o.deposits.izarHold(cfg, always, never).Applies(), flags)
		require.Equal(t, !cfg.Off, o.deposits.izarHold(cfg, always, always).Applies(), "after the fork: %s", flags)
		settings[flags] = cfg.DepositSettings()
	}
	require.Equal(t, settings["--network=mainnet"], settings["--network=mainnet --deposits-before-izar"],
		"members may differ in this flag")
}
