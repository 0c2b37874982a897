package server

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/kubernetes"
	"github.com/keysteward/keysteward/node/kubernetes/leaderlabel"
	"github.com/keysteward/keysteward/node/kubernetes/statefulset"
)

// statefulSetOptions are the flags about a node that is a pod of a StatefulSet.
type statefulSetOptions struct {
	name, pod string
}

func (o *statefulSetOptions) bind(f *pflag.FlagSet) {
	pod := ""
	namespace := os.Getenv("POD_NAMESPACE")
	name := os.Getenv("POD_NAME")
	if namespace != "" && name != "" {
		pod = format.PodName(namespace, name)
	}
	f.StringVar(&o.name, "statefulset", "",
		"NAMESPACE/NAME of the members' StatefulSet; "+
			"unreachable members beyond its replicas are removed (needs --kubernetes)")
	f.StringVar(&o.pod, "pod", pod,
		"NAMESPACE/NAME of this node's pod; with --kubernetes, the leader's pod gets the label "+leaderlabel.Label+
			"="+leaderlabel.Leader+" (default: from POD_NAMESPACE and POD_NAME)")
	// The default is hidden, so that the help text is the same on every machine.
	f.Lookup("pod").DefValue = ""
}

func (o *statefulSetOptions) check(kubernetes string) error {
	if o.name != "" && kubernetes == "" {
		return errors.New("--statefulset needs --kubernetes to read the number of replicas")
	}
	for flag, value := range map[string]string{"statefulset": o.name, "pod": o.pod} {
		namespace, name, ok := strings.Cut(value, "/")
		if value != "" && (!ok || namespace == "" || name == "" || strings.Contains(name, "/")) {
			return fmt.Errorf("--%s %q: expected NAMESPACE/NAME", flag, value)
		}
	}
	return nil
}

// open creates two components: a watcher that tracks the StatefulSet's number of replicas, and a
// controller that labels the leader's pod.
func (o *statefulSetOptions) open(c *components, kubernetesFlag string) error {
	if kubernetesFlag == "" {
		return nil
	}
	config, err := kubernetes.ConfigWithDialer(kubernetesFlag, c.sockets.dialInMemory, c.log)
	if err != nil {
		return fmt.Errorf("--kubernetes: %w", err)
	}
	if namespace, name, ok := strings.Cut(o.name, "/"); ok {
		c.replicaWatcher, err = statefulset.New(statefulset.Config{
			Kubernetes: config, Namespace: namespace, Name: name, Logger: c.log,
		})
		if err != nil {
			return fmt.Errorf("--statefulset: %w", err)
		}
	}
	if namespace, name, ok := strings.Cut(o.pod, "/"); ok {
		label, err := leaderlabel.New(leaderlabel.Config{
			Kubernetes: config, Namespace: namespace, Pod: name, Logger: c.log,
		})
		if err != nil {
			return fmt.Errorf("--pod: %w", err)
		}
		c.optionalControllers = append(c.optionalControllers, label)
	}
	return nil
}
