package signerproxy

import (
	"cmp"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These choose the pool's fee recipient, gas limit and graffiti. Each higher number is a further
// set of values.
const (
	noSettings = iota
	defaultSettings
	ownSettings
)

func (s *simulation) setSettings(choice int) {
	pool := proto.CloneOf(s.state.View().Pool(simPool).GetSettings())
	pool.FeeRecipient = nil
	s.settings = [settingCount]string{}
	if choice != noSettings {
		address := [20]byte{19: byte(choice)}
		pool.FeeRecipient = address[:]
		s.settings = [settingCount]string{
			validator.FormatAddress(address), strconv.Itoa(choice), "pool " + strconv.Itoa(choice),
		}
	}
	pool.GasLimit = uint64(choice)
	pool.Graffiti = s.settings[graffiti]
	s.state.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: simPool, Settings: pool}))
	s.settingsSince = s.slot
	s.logf("the pool's settings are %q", s.settings)
}

// proposeBlock gives the slot to one key. Any pod that asks could be the first, so the blocks of
// all of them are judged.
func (s *simulation) proposeBlock() {
	key := s.active[s.random.IntN(len(s.active))]
	s.nextBlock = s.slot + 1
	proposed := false
	for _, p := range s.pods {
		k := p.client.keys[key]
		if k == nil || !s.asks(p) || s.slot < k.proposesFrom {
			continue
		}
		if _, allowed := s.allow(p, key, shares.Block); allowed {
			proposed = proposed || s.isValid(p)
			s.checkBlock(p, key)
		}
	}
	if !proposed {
		s.miss(key, "a block")
	}
}

// checkBlock checks that a block has the pool's settings. A change takes one report and one round
// of the loader, and each comes once in a simulated slot.
func (s *simulation) checkBlock(p *simPod, key string) {
	if s.slot < s.settingsSince+2 {
		return
	}
	for name := range settingCount {
		want := cmp.Or(s.settings[name], simDefaults[name])
		got := p.client.uses(key, name)
		if name == graffiti && p.client.name == simPrysm && got != "" && len(got) != graffitiBytes {
			s.failf("the beacon node of %s builds no block, because the graffiti %q is not 32 bytes",
				p.id.GetName(), got)
		}
		if strings.TrimRight(got, "\x00") != want {
			s.failf("%s proposes for key %.8s with the %s %q, and not %q", p.id.GetName(), key, name, got, want)
		}
	}
}
