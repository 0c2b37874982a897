package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// Kubernetes is a real control plane on loopback. It signs certificates but runs no pods.
type Kubernetes struct {
	// Kubeconfig is the content of an administrator's kubeconfig.
	Kubeconfig []byte

	script, dir string
}

// StartKubernetes starts a control plane in the new folder dir; script is the path of
// scripts/kubernetes. The first start on a machine compiles Kubernetes, which takes minutes. The
// caller must close the result.
func StartKubernetes(ctx context.Context, script, dir string) (*Kubernetes, error) {
	var reserved portReservations
	defer reserved.release()
	c := portChooser{reservations: &reserved}
	port, err := c.pickFree(ctx, "Kubernetes port", 1)
	if err != nil {
		return nil, err
	}
	k := &Kubernetes{script: script, dir: dir}
	if err := k.run(ctx, "up", dir, strconv.Itoa(port[0])); err != nil {
		return nil, err
	}
	k.Kubeconfig, err = os.ReadFile(k.KubeconfigFile())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("kubeconfig: %w", err), k.Close(ctx))
	}
	return k, nil
}

// KubeconfigFile returns the path of the file that contains k.Kubeconfig.
func (k *Kubernetes) KubeconfigFile() string { return filepath.Join(k.dir, "kubeconfig") }

// Close stops the control plane, even if ctx has ended.
func (k *Kubernetes) Close(ctx context.Context) error {
	// The API server may be paused, so it is resumed first. The signal fails if the server has
	// already stopped.
	_ = k.Signal(syscall.SIGCONT)
	return k.run(context.WithoutCancel(ctx), "down", k.dir)
}

func (k *Kubernetes) run(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, k.script, args...) //nolint:gosec // our own script
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s %s: %w", k.script, args[0], err)
	}
	return nil
}

// Signal sends a signal to the API server.
func (k *Kubernetes) Signal(sig syscall.Signal) error {
	text, err := os.ReadFile(filepath.Join(k.dir, "control-plane", "kube-apiserver.pid"))
	if err != nil {
		return fmt.Errorf("kube-apiserver: %w", err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || pid <= 0 {
		return fmt.Errorf("kube-apiserver: %w: PID %q", errors.ErrUnsupported, text)
	}
	return syscall.Kill(pid, sig)
}
