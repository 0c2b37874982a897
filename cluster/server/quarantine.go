package server

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/kubernetes"
	"github.com/keysteward/keysteward/node/kubernetes/pods"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// defaultQuarantine is how long a key stays unassigned after its last holder is proven to have
// stopped. It is two epochs, which covers the rest of the current epoch and all of the next.
const defaultQuarantine = 2 * 32 * 12 * time.Second

// minLease is the shortest allowed lease. The cluster's replicated clock advances in ticks of at
// most [fsm.MaxTickMS], so a lease can expire one tick early. A pod stops signing halfway through
// its lease. If the lease lasts at least three ticks, the pod therefore stops before the earliest
// possible expiry.
const minLease = 3 * fsm.MaxTickMS * time.Millisecond

// quarantineOptions are the flags about when a released key can be assigned again.
type quarantineOptions struct {
	witness              string
	quarantineAfterProof time.Duration
	leaseDuration        time.Duration
}

func (o *quarantineOptions) bind(f *pflag.FlagSet) {
	f.StringVar(&o.witness, "witness", validators.WitnessOperator,
		"source of proof that a pod terminated: kubernetes (needs --kubernetes; "+
			"operators can also confirm), operator, or none (releasing the keys counts as proof)")
	f.DurationVar(&o.quarantineAfterProof, "rest-after-proof", defaultQuarantine,
		"length of the quarantine after proof of termination, in cluster time; "+
			"can be shorter than the default only on a custom network")
	f.DurationVar(&o.leaseDuration, "lease-duration", 0,
		"cluster time after which a lease expires unless it is renewed (0: no leases). Signing stops after half "+
			"that time. The minimum is 3m, except on a custom network. Set the same value on all nodes")
}

func (o *quarantineOptions) checkTimes(customNetwork bool) error {
	switch {
	case o.quarantineAfterProof < 0, o.quarantineAfterProof < defaultQuarantine && !customNetwork:
		return fmt.Errorf("--rest-after-proof %v: expected at least %v, except on a custom network",
			o.quarantineAfterProof, defaultQuarantine)
	case o.leaseDuration < 0, o.leaseDuration%time.Millisecond != 0,
		o.leaseDuration != 0 && o.leaseDuration < minLease && !customNetwork:
		return fmt.Errorf("--lease-duration %v: expected 0, or at least %v except on a custom network",
			o.leaseDuration, minLease)
	}
	return nil
}

func (o *quarantineOptions) checkWitness(kubernetes string) error {
	switch o.witness {
	case validators.WitnessNone, validators.WitnessOperator:
		return nil
	case validators.WitnessKubernetes:
		if kubernetes == "" {
			return fmt.Errorf("--witness %s needs --kubernetes to watch pods", o.witness)
		}
		return nil
	}
	return fmt.Errorf("--witness %q: expected %s, %s or %s",
		o.witness, validators.WitnessKubernetes, validators.WitnessOperator, validators.WitnessNone)
}

// watchPods creates the pod watcher if Kubernetes is configured to provide the proof that a pod has
// stopped (--witness).
func (o *quarantineOptions) watchPods(c *components, callers *callerOptions, registry prometheus.Registerer) error {
	if o.witness != validators.WitnessKubernetes {
		return nil
	}
	config, err := kubernetes.ConfigWithDialer(callers.kubernetes, c.sockets.dialInMemory, c.log)
	if err != nil {
		return fmt.Errorf("--kubernetes: %w", err)
	}
	c.podWatcher, err = pods.New(pods.Config{
		Kubernetes: config, View: c.node.View, Namespaces: callers.allowedNamespaces, Node: c.node.ID(),
		RestAfterProof: o.quarantineAfterProof, Logger: c.log, Metrics: registry,
	})
	if err != nil {
		return fmt.Errorf("--witness %s: %w", o.witness, err)
	}
	return nil
}

func (c *components) podControllers() []node.Controller {
	if c.podWatcher == nil {
		return nil
	}
	return []node.Controller{
		node.AfterRestoreConfirmed(node.ControllerFunc("pods", func(ctx context.Context, s *node.Session) error {
			return c.podWatcher.Controller().Run(ctx, s)
		})),
	}
}

// postRefusalEvent posts a Kubernetes Event on a pod that is not allowed to request keys.
func (c *components) postRefusalEvent(pod podtoken.Pod, reason string) {
	if c.podWatcher != nil {
		c.podWatcher.Post(pod.Namespace, pod.Name, pod.UID, true, pods.EventNotAllowed, reason)
	}
}
