package emcotest

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	etcd "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"
)

// Rsync is a fake of EMCO's deployment service rsync. It serves InstallApp and UninstallApp for one
// Kubernetes cluster. It copies the quirks of the real rsync. It stops at the first object that it
// cannot apply, overwrites what kubectl applied, approves any CSR, and deletes namespaces. It fails
// to delete an object that is missing. It reports success even if patches or deletions failed.
type Rsync struct {
	// Address is the host and port on which the fake listens.
	Address string
	// Away makes the Kubernetes cluster unreachable, Down makes rsync itself unavailable, and
	// NoDelete makes deletions fail.
	Away, Down, NoDelete atomic.Bool

	ctx        context.Context
	kv         etcd.KVClient
	kube       dynamic.Interface
	cluster    string
	goroutines sync.WaitGroup

	mu sync.Mutex
	// queues has the pending calls of each context: true for InstallApp, false for UninstallApp.
	queues map[string][]bool
}

// StartRsync runs an rsync until the test ends. cluster is PROVIDER+CLUSTER.
func StartRsync(t testing.TB, etcdAddress, cluster string, admin *rest.Config) *Rsync {
	t.Helper()
	conn, err := grpc.NewClient(etcdAddress, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	r := &Rsync{
		Address: listener.Addr().String(),
		ctx:     t.Context(),
		kv:      etcd.NewKVClient(conn),
		kube:    dynamic.NewForConfigOrDie(admin),
		cluster: cluster,
		queues:  make(map[string][]bool),
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(r.serve), grpc.WaitForHandlers(true))
	r.goroutines.Go(func() { _ = server.Serve(listener) })
	t.Cleanup(func() {
		server.Stop()
		r.goroutines.Wait()
		_ = conn.Close()
	})
	return r
}

func (r *Rsync) serve(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	install, known := map[string]bool{"/installapp/InstallApp": true, "/installapp/UninstallApp": false}[method]
	switch {
	case r.Down.Load():
		return status.Error(codes.Unavailable, "down")
	case !known:
		return status.Error(codes.Unimplemented, method)
	}
	var id wrapperspb.StringValue
	if err := stream.RecvMsg(&id); err != nil {
		return err
	}
	if err := r.Queue(id.GetValue(), install); err != nil {
		return err
	}
	return stream.SendMsg(wrapperspb.Bool(true))
}

// Queue queues an AppContext, as a call of InstallApp (if install is set) or UninstallApp would.
func (r *Rsync) Queue(id string, install bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	root := "/context/" + id + "/"
	if read[string](r, root) != id {
		return errors.New("no such context")
	}
	r.write("/activecontext/"+id+"/", id)
	if r.status(root) == "" {
		r.setStatus(root, "Created")
	}
	r.queues[id] = append(r.queues[id], install)
	if len(r.queues[id]) == 1 {
		r.goroutines.Go(func() {
			for more := true; more; install, more = r.next(id) {
				r.handle(id, install)
			}
		})
	}
	return nil
}

func (r *Rsync) next(id string) (install, more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queues[id] = r.queues[id][1:]
	if len(r.queues[id]) > 0 {
		return r.queues[id][0], true
	}
	delete(r.queues, id)
	_, _ = r.kv.DeleteRange(r.ctx, &etcd.DeleteRangeRequest{Key: []byte("/activecontext/" + id + "/")})
	return false, false
}

// interrupted reports whether a call of UninstallApp is queued for the AppContext, or the test has
// ended.
func (r *Rsync) interrupted(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ctx.Err() != nil || slices.Contains(r.queues[id][1:], false)
}

// Idle reports whether all calls are processed.
func (r *Rsync) Idle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.queues) == 0
}

// Keys returns the keys in etcd that begin with prefix, with the prefix removed.
func (r *Rsync) Keys(prefix string) ([]string, error) {
	response, err := r.kv.Range(r.ctx, &etcd.RangeRequest{
		Key:      []byte(prefix + "\x00"),
		RangeEnd: []byte(prefix + "\xff"),
		KeysOnly: true,
	})
	var keys []string
	for _, kv := range response.GetKvs() {
		keys = append(keys, string(kv.Key[len(prefix):]))
	}
	return keys, err
}

func read[T any](r *Rsync, key string) (v T) {
	if response, _ := r.kv.Range(r.ctx, &etcd.RangeRequest{Key: []byte(key)}); len(response.GetKvs()) > 0 {
		_ = json.Unmarshal(response.GetKvs()[0].Value, &v)
	}
	return v
}

// readText decodes YAML or JSON inside of a JSON string.
func readText[T any](r *Rsync, key string) (v T) {
	_ = yaml.Unmarshal([]byte(read[string](r, key)), &v)
	return v
}

func (r *Rsync) write(key string, v any) {
	_, _ = r.kv.Put(r.ctx, &etcd.PutRequest{Key: []byte(key), Value: encode(v)})
}

func (r *Rsync) status(key string) string { return read[map[string]string](r, key+"status/")["Status"] }

func (r *Rsync) setStatus(key, status string) { r.write(key+"status/", object{"Status": status}) }
