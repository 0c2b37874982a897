package monitor

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	certificates "k8s.io/api/certificates/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// These constants describe ResourceBundleStates, the custom resources into which EMCO's monitor
// copies the objects that it watches. Group, Resource and Namespace locate them in the Kubernetes
// API. Label is set on a watched object, and names the ResourceBundleState that receives the copy.
const (
	Group     = "k8splugin.io"
	Resource  = "resourcebundlestates"
	Namespace = metav1.NamespaceDefault
	Label     = "emco/deployment-id"

	version           = Group + "/v1alpha1"
	annotationRequest = "keysteward.io/request"
)

// Client manages one ResourceBundleState per CSR, because a shared one would exceed the size limit
// of Kubernetes objects. It returns the errors of client-go.
type Client struct{ REST rest.Interface }

// bundleName returns the name of the ResourceBundleState in which EMCO's monitor reports a CSR.
// EMCO's rsync service reads all ResourceBundleStates, including ours, so the name must have the
// form that rsync expects: NUMBER-APPLICATION.
func bundleName(request string) string {
	sum := sha256.Sum256([]byte(request))
	return fmt.Sprintf("%d-keysteward", binary.BigEndian.Uint64(sum[:])>>1)
}

func (c *Client) request(verb string, name ...string) *rest.Request {
	path := append([]string{"/apis", version, "namespaces", Namespace, Resource}, name...)
	return c.REST.Verb(verb).AbsPath(path...).SetHeader("Accept", runtime.ContentTypeJSON).
		SetHeader("Content-Type", runtime.ContentTypeJSON)
}

func decode(result rest.Result, into any) error {
	text, err := result.Raw()
	if err != nil {
		return result.Error() // Unlike err, this error has the message of the API server.
	}
	return json.Unmarshal(text, into)
}

// Track labels a CSR that is about to be created, and creates its ResourceBundleState.
func (c *Client) Track(ctx context.Context, csr *certificates.CertificateSigningRequest) error {
	name := bundleName(csr.Name)
	csr.Labels[Label] = name
	body, err := json.Marshal(map[string]any{
		"apiVersion": version, "kind": "ResourceBundleState",
		"metadata": metav1.ObjectMeta{
			Name:        name,
			Labels:      csr.Labels,
			Annotations: map[string]string{annotationRequest: csr.Name},
		},
		"spec": map[string]any{"selector": metav1.LabelSelector{MatchLabels: map[string]string{Label: name}}},
	})
	if err != nil {
		return err
	}
	if err := c.request(http.MethodPost).Body(body).Do(ctx).Error(); !apierrors.IsAlreadyExists(err) {
		return err
	}
	return nil
}

// Status reads the ResourceBundleState of a CSR.
func (c *Client) Status(ctx context.Context, request string) (Status, error) {
	var bundle struct{ Status Status }
	err := decode(c.request(http.MethodGet, bundleName(request)).Do(ctx), &bundle)
	return bundle.Status, err
}

// Forget deletes the ResourceBundleState of a CSR.
func (c *Client) Forget(ctx context.Context, request string) error {
	return c.request(http.MethodDelete, bundleName(request)).Do(ctx).Error()
}

// List returns the tracked CSRs, with only their names, labels and creation times.
func (c *Client) List(ctx context.Context, o metav1.ListOptions) (*certificates.CertificateSigningRequestList, error) {
	var bundles metav1.PartialObjectMetadataList
	request := c.request(http.MethodGet).
		SpecificallyVersionedParams(&o, metav1.ParameterCodec, metav1.SchemeGroupVersion)
	if err := decode(request.Do(ctx), &bundles); err != nil {
		return nil, err
	}
	list := &certificates.CertificateSigningRequestList{ListMeta: bundles.ListMeta}
	for _, b := range bundles.Items {
		// The caller deletes the CSRs in this list, so include only names that are ours.
		name := b.Annotations[annotationRequest]
		ourPrefix := "keysteward-" + b.Labels[certificate.LabelCloud] + "-"
		if b.Name == bundleName(name) && strings.HasPrefix(name, ourPrefix) {
			list.Items = append(list.Items, certificates.CertificateSigningRequest{
				ObjectMeta: metav1.ObjectMeta{Name: name, Labels: b.Labels, CreationTimestamp: b.CreationTimestamp},
			})
		}
	}
	return list, nil
}
