//go:build devnet

package devnet

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const addedKeys = 4

// TestSharedPoolSurvivesChangingPods lets Prysm clients join, leave and die in a shared pool. Its
// keys are those of the genesis state, which are active.
//
//nolint:paralleltest // TestLifeOfAStake needs the same folder, and the whole machine
func TestSharedPoolSurvivesChangingPods(t *testing.T) {
	s, all := newSharedPool(t, 1)
	s.alarms.May("keys-idle") // It depends on how long the keys that are added late have to wait.
	s.add(all[addedKeys:])
	a := s.start("a")
	b := s.startWith("b", podOptions{released: true})
	s.settle(a, b)
	s.from = s.Now() + 1
	begin := s.EpochOf(s.from)

	c := s.start("c")
	d := s.start("d")
	s.settle(a, b, c, d)
	s.noneMissed("scale from 2 to 4")
	c.terminate(d)
	s.noneMissed("scale from 4 to 2")

	// As a Deployment does, the next pod starts while the former one is stopping.
	e := s.start("e")
	s.awaitReady(e)
	stopA := a.preStop()
	f := s.start("f")
	s.awaitReady(f)
	stopB := b.preStop()
	stopA()
	stopB()
	s.noneMissed("rolling restart")

	// Once the keys have moved, the cluster cannot tell why they missed their last blocks.
	s.alarms.May("block-missed")
	s.add(all[:addedKeys])
	// Prysm begins with an epoch
	s.expectKeys("keys added", all[:addedKeys], s.FirstSlot(s.EpochOf(s.Now()+1)+1), s.nextEpoch(3))
	s.keys = all[addedKeys:]
	s.configure(2)
	g := s.start("g")
	s.settle(e, f, g)
	s.noneMissed("from one copy to two")
	s.keys = all
	e.kill()
	s.settle(f, g)
	s.noneMissed("kill -9, two copies")
	f.kill()
	s.killLeader(t)
	s.configure(1)
	h := s.start("h")
	s.settle(g, h)
	s.noneMissed("kill -9 with the leader")

	s.keys = h.share()
	s.alarms.May(dutyAlarms...)
	s.alarms.May("keys-unserved")
	g.kill()
	recovered := s.Now() + s.FirstSlot(2)
	s.expectKeys("kill -9, one copy: other keys", s.keys, s.from, Forever)
	s.expectKeys("kill -9, one copy: 2 epochs later", all, recovered, Forever)
	s.assertDuties(t, begin, s.EpochOf(recovered))
	assert.Contains(t, strings.ToLower(h.get(h.keymanager+"/eth/v1/validator/"+all[0]+"/feerecipient")), poolRecipient)
	for _, p := range []*poolPod{a, b, c, d, e, f, g, h} {
		log, err := os.ReadFile(s.Path(p.name+"-proxy", "log"))
		require.NoError(t, err)
		assert.NotRegexp(t, `request failed" status=4|did not take over`, string(log), p.name)
	}
}
