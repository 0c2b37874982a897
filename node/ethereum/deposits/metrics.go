package deposits

import (
	"fmt"
	"math/big"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node/ethereum/chain"
)

// metrics have values on the leader only.
type metrics struct {
	chain.Metrics

	balance    *prometheus.GaugeVec
	gas        *prometheus.GaugeVec
	costs      *prometheus.GaugeVec
	thirdParty *prometheus.GaugeVec
	headAge    *prometheus.GaugeVec
	syncing    *prometheus.GaugeVec
	iterations *prometheus.HistogramVec
}

func newMetrics(registry prometheus.Registerer) (*metrics, error) {
	byLabel := func(name, help string, labels ...string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "keysteward", Name: name, Help: help}, labels)
	}
	m := &metrics{
		Metrics: chain.NewMetrics(),

		balance: byLabel("deposit_account_balance_wei", "Balance of the funding account in wei, rounded.", "account"),
		gas:     byLabel("deposit_gas_price_wei", "Gas price in wei: base fee and tip."),
		costs: byLabel("deposit_cost_wei",
			"Cost in wei of in-flight and of waiting deposits; 'missing' is the amount by which their sum exceeds "+
				"the balance.",
			"account", "of"),
		thirdParty: byLabel("deposit_keys_paid_by_others",
			"Keys of this cluster with third-party deposits. The label 'signature' is 'valid' if the deposit was "+
				"signed with the key.",
			"signature"),
		headAge: byLabel("execution_head_age_seconds",
			"Age of the newest block; on a custom network, how long transactions have waited for a block."),
		syncing: byLabel("execution_client_syncing", "1 if no execution client is usable and at least one is syncing."),
		iterations: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "keysteward", Name: "deposit_pass_duration_seconds",
			Help: "Duration of the deposit controller's passes.", Buckets: prometheus.ExponentialBuckets(0.002, 4, 8),
		}, []string{"result"}),
	}
	for _, c := range []prometheus.Collector{
		m.balance, m.gas, m.costs, m.Up, m.Usable, m.Used, m.headAge, m.syncing, m.thirdParty, m.iterations,
	} {
		if err := registry.Register(c); err != nil {
			return nil, fmt.Errorf("register deposit metrics: %w", err)
		}
	}
	return m, nil
}

// reset removes the values when the leadership session ends.
func (m *metrics) reset() {
	for _, g := range []*prometheus.GaugeVec{
		m.balance, m.gas, m.costs, m.Up, m.Usable, m.Used, m.headAge, m.syncing, m.thirdParty,
	} {
		g.Reset()
	}
}

// setThirdParty sets the numbers of keys with third-party deposits. signed counts the keys with a
// deposit that was signed with the validator's secret key. topUps counts the keys with a deposit
// that has no such signature.
func (m *metrics) setThirdParty(signed, topUps int) {
	m.thirdParty.WithLabelValues("valid").Set(float64(signed))
	m.thirdParty.WithLabelValues("other").Set(float64(topUps))
}

func (m *metrics) recordIteration(err error, took time.Duration) {
	result := "done"
	if err != nil {
		result = "cut-off"
	}
	m.iterations.WithLabelValues(result).Observe(took.Seconds())
}

func (m *metrics) setFunds(account string, balance, gasPrice, inFlight, waiting, missing *big.Int) {
	m.balance.WithLabelValues(account).Set(weiToFloat(balance))
	m.gas.WithLabelValues().Set(weiToFloat(gasPrice))
	for of, wei := range map[string]*big.Int{"in-flight": inFlight, "waiting": waiting, "missing": missing} {
		m.costs.WithLabelValues(account, of).Set(weiToFloat(wei))
	}
}

func weiToFloat(wei *big.Int) float64 {
	f, _ := new(big.Float).SetInt(wei).Float64()
	return f
}
