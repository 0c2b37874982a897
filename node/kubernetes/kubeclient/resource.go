package kubeclient

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/apply"
)

type object interface {
	runtime.Object
	metav1.Object
}

// Resource reads and writes the objects of one resource. T is a pointer to the object type, and L
// is a pointer to its list type. Each method sends one request, like the method of that name in
// client-go's typed clients, and returns client-go's errors (k8s.io/apimachinery/pkg/api/errors).
type Resource[T object, L runtime.Object] struct {
	client    rest.Interface
	name      string
	namespace string // namespace is empty for all namespaces and for cluster-scoped resources.
	newObject func() T
	newList   func() L
}

func newResource[O, M any, T interface {
	*O
	object
}, L interface {
	*M
	runtime.Object
}](client rest.Interface, name, namespace string) *Resource[T, L] {
	return &Resource[T, L]{client, name, namespace, func() T { return new(O) }, func() L { return new(M) }}
}

func (r *Resource[T, L]) forResource(request *rest.Request) *rest.Request {
	return request.UseProtobufAsDefault().NamespaceIfScoped(r.namespace, r.namespace != "").Resource(r.name)
}

func (r *Resource[T, L]) send(ctx context.Context, request *rest.Request) (T, error) {
	result := r.newObject()
	err := request.Do(ctx).Into(result)
	return result, err
}

// Get reads an object.
func (r *Resource[T, L]) Get(ctx context.Context, name string, options metav1.GetOptions) (T, error) {
	return r.send(ctx, r.forResource(r.client.Get()).Name(name).VersionedParams(&options, parameters))
}

// List reads the objects that the options select.
func (r *Resource[T, L]) List(ctx context.Context, options metav1.ListOptions) (L, error) {
	list := r.newList()
	err := r.forResource(r.client.Get()).VersionedParams(&options, parameters).Timeout(timeout(options)).
		Do(ctx).Into(list)
	return list, err
}

// Watch watches the objects that the options select.
func (r *Resource[T, L]) Watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	options.Watch = true
	return r.forResource(r.client.Get()).VersionedParams(&options, parameters).Timeout(timeout(options)).Watch(ctx)
}

func timeout(options metav1.ListOptions) time.Duration {
	if options.TimeoutSeconds == nil {
		return 0
	}
	return time.Duration(*options.TimeoutSeconds) * time.Second
}

// Create creates an object and returns it as stored.
func (r *Resource[T, L]) Create(ctx context.Context, o T, options metav1.CreateOptions) (T, error) {
	return r.send(ctx, r.forResource(r.client.Post()).VersionedParams(&options, parameters).Body(o))
}

// Delete deletes an object.
func (r *Resource[T, L]) Delete(ctx context.Context, name string, options metav1.DeleteOptions) error {
	return r.forResource(r.client.Delete()).Name(name).Body(&options).Do(ctx).Error()
}

// Patch changes an object and returns it as stored.
func (r *Resource[T, L]) Patch(
	ctx context.Context, name string, kind types.PatchType, patch []byte, options metav1.PatchOptions,
) (T, error) {
	return r.send(ctx, r.forResource(r.client.Patch(kind)).Name(name).VersionedParams(&options, parameters).Body(patch))
}

// Apply applies the stated fields (server-side apply) and returns the object as stored.
func (r *Resource[T, L]) Apply(
	ctx context.Context, configuration *ApplyConfiguration, options metav1.ApplyOptions,
) (T, error) {
	request, err := apply.NewRequest(r.client, configuration)
	if err != nil {
		var none T
		return none, err
	}
	patch := options.ToPatchOptions()
	return r.send(ctx, r.forResource(request).Name(configuration.Metadata.Name).VersionedParams(&patch, parameters))
}
