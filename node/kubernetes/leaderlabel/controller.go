package leaderlabel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/kubernetes/apierror"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// Label and Leader are the key and the value of the label on the leader's pod.
const (
	Label  = "keysteward.io/role"
	Leader = "leader"
)

const (
	// checkEvery is the longest time between two checks.
	checkEvery = 30 * time.Second
	retryAfter = time.Second
	// removeTimeout bounds the removal of the label when the leadership ends.
	removeTimeout = time.Second
)

// ErrReplaced means that Kubernetes has deleted this process's pod, and another pod now has its
// name.
var ErrReplaced = errors.New("pod was replaced by another one of the same name")

// Config identifies the pod in which this process runs, and says how to reach Kubernetes.
type Config struct {
	Kubernetes     *rest.Config
	Namespace, Pod string
	Logger         *slog.Logger
}

// Controller labels the leader's pod. It requires get, list, watch and patch on pods in its
// namespace.
type Controller struct {
	cfg        Config
	pods       *kubeclient.Pods // pods has a timeout for each request.
	podWatches *kubeclient.Pods // podWatches has no timeout.

	mu   sync.Mutex
	self *v1.Pod // self is this process's pod as it was first read, or nil before that.
}

var _ node.Controller = (*Controller)(nil)

// New returns a controller that has not connected yet.
func New(cfg Config) (*Controller, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	timedClient, err := kubeclient.NewCore(cfg.Kubernetes, nil)
	if err != nil {
		return nil, fmt.Errorf("leader label: %w", err)
	}
	watchConfig := rest.CopyConfig(cfg.Kubernetes)
	watchConfig.Timeout = 0 // Watches are long-lived.
	watchClient, err := kubeclient.NewCore(watchConfig, nil)
	if err != nil {
		return nil, fmt.Errorf("leader label: %w", err)
	}
	return &Controller{
		cfg:        cfg,
		pods:       timedClient.Pods(cfg.Namespace),
		podWatches: watchClient.Pods(cfg.Namespace),
	}, nil
}

// Name implements [node.Controller].
func (c *Controller) Name() string { return "leader-label" }

// Run implements [node.Controller]. Until the context ends, it keeps the label on this pod and
// removes it from the other pods of the same StatefulSet.
func (c *Controller) Run(ctx context.Context, _ *node.Session) error { return c.keepLabeled(ctx) }

func (c *Controller) keepLabeled(ctx context.Context) error {
	changed := make(chan struct{}, 1)
	labeled := cache.NewSharedInformer(c.lister(), &v1.Pod{}, 0)
	notify := func(any) {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	_, err := labeled.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: notify, DeleteFunc: notify, UpdateFunc: func(_, o any) { notify(o) },
	})
	if err != nil {
		return fmt.Errorf("leader label: %w", err)
	}
	var watching sync.WaitGroup
	watching.Go(func() { labeled.RunWithContext(klog.NewContext(ctx, klog.Logger{})) })
	defer watching.Wait()
	defer c.removeLabel(context.WithoutCancel(ctx))
	notify(nil)
	lastError := ""
	for wait := checkEvery; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(wait):
		}
		wait = checkEvery
		err := c.reconcile(ctx, labeled)
		if err != nil && ctx.Err() == nil {
			wait = retryAfter
			if err.Error() != lastError {
				c.cfg.Logger.Warn("cannot label leader pod",
					"pod", format.PodName(c.cfg.Namespace, c.cfg.Pod), "error", err)
			}
			lastError = err.Error()
			continue
		}
		lastError = ""
	}
}

func (c *Controller) lister() *cache.ListWatch {
	const selector = Label + "=" + Leader
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			o.LabelSelector = selector
			return c.pods.List(ctx, o)
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			o.LabelSelector = selector
			return c.podWatches.Watch(ctx, o)
		},
	}
}

// reconcile adds the label to this pod and removes it from other pods of its StatefulSet.
func (c *Controller) reconcile(ctx context.Context, labeled cache.SharedInformer) error {
	self, err := c.ownPod(ctx)
	if err != nil {
		return err
	}
	isLabeled := false
	var errs []error
	for _, o := range labeled.GetStore().List() {
		pod, ok := o.(*v1.Pod)
		switch {
		case !ok:
		case pod.UID == self.UID:
			isLabeled = true
		case sameController(self, pod):
			err := c.label(ctx, pod, nil)
			if err == nil {
				c.cfg.Logger.Info("leader label removed from other pod", "pod", format.PodName(pod.Namespace, pod.Name))
			}
			errs = append(errs, err)
		}
	}
	if !isLabeled {
		leader := Leader
		errs = append(errs, c.label(ctx, self, &leader))
	}
	return errors.Join(errs...)
}

// ownPod returns the pod of this process.
func (c *Controller) ownPod(ctx context.Context) (*v1.Pod, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.self != nil {
		return c.self, nil
	}
	pod, err := c.pods.Get(ctx, c.cfg.Pod, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("read own pod: %s", apierror.StableText(err))
	}
	c.self = pod
	return pod, nil
}

// label sets the label of a pod, or removes it if value is nil. The patch contains the UID, so it
// cannot affect another pod of the same name.
func (c *Controller) label(ctx context.Context, pod *v1.Pod, value *string) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"uid": pod.UID, "labels": map[string]*string{Label: value},
	}})
	if err != nil {
		return fmt.Errorf("label pod %s: %w", pod.Name, err)
	}
	_, err = c.pods.Patch(ctx, pod.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	// The API server rejects a patch with another UID.
	replaced := apierrors.IsConflict(err) || apierrors.IsInvalid(err)
	switch {
	case err == nil, value == nil && (replaced || apierrors.IsNotFound(err)):
		// A deleted pod has no label to remove.
		return nil
	case replaced:
		return fmt.Errorf("label pod %s: %w", pod.Name, ErrReplaced)
	}
	return fmt.Errorf("label pod %s: %s", pod.Name, apierror.StableText(err))
}

// removeLabel tries once to remove the label from this pod. If that fails, the next leader removes
// it.
func (c *Controller) removeLabel(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	c.mu.Lock()
	self := c.self
	c.mu.Unlock()
	if self == nil {
		return
	}
	if err := c.label(ctx, self, nil); err != nil {
		c.cfg.Logger.Info("cannot remove leader label yet", "error", err)
	}
}

// sameController reports whether two pods have the same controller, such as a StatefulSet.
func sameController(a, b *v1.Pod) bool {
	x := metav1.GetControllerOf(a)
	y := metav1.GetControllerOf(b)
	return x != nil && y != nil && x.UID == y.UID
}
