package kubeclient

import (
	"context"
	"net/http"

	authentication "k8s.io/api/authentication/v1"
	authorization "k8s.io/api/authorization/v1"
	certificates "k8s.io/api/certificates/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

// SigningRequests is the client of certificatesigningrequests (certificates.k8s.io/v1).
type SigningRequests struct {
	*Resource[*certificates.CertificateSigningRequest, *certificates.CertificateSigningRequestList]
}

// NewSigningRequests creates a client without connecting. If httpClient is nil, it creates the HTTP
// client from config.
func NewSigningRequests(config *rest.Config, httpClient *http.Client) (*SigningRequests, error) {
	client, err := connect(config, httpClient, certificates.SchemeGroupVersion)
	if err != nil {
		return nil, err
	}
	return &SigningRequests{
		newResource[certificates.CertificateSigningRequest, certificates.CertificateSigningRequestList](client,
			"certificatesigningrequests", ""),
	}, nil
}

// UpdateApproval approves or denies a CSR, depending on the conditions in request.
func (r *SigningRequests) UpdateApproval(
	ctx context.Context, name string, request *certificates.CertificateSigningRequest, options metav1.UpdateOptions,
) (*certificates.CertificateSigningRequest, error) {
	return r.send(ctx, r.forResource(r.client.Put()).Name(name).SubResource("approval").
		VersionedParams(&options, parameters).Body(request))
}

// Reviews asks the API server to identify the user behind a token or behind this client
// (authentication.k8s.io/v1).
type Reviews struct{ client rest.Interface }

// NewReviews creates a client without connecting.
func NewReviews(config *rest.Config) (*Reviews, error) {
	client, err := connect(config, nil, authentication.SchemeGroupVersion)
	if err != nil {
		return nil, err
	}
	return &Reviews{client}, nil
}

// Token returns the user of a token.
func (r *Reviews) Token(
	ctx context.Context, spec authentication.TokenReviewSpec,
) (authentication.TokenReviewStatus, error) {
	var response authentication.TokenReview
	err := r.create(ctx, "tokenreviews", &authentication.TokenReview{Spec: spec}, &response)
	return response.Status, err
}

// PublicKeys returns the keys with which the API server signs the tokens of service accounts, as a
// JWK Set.
func (r *Reviews) PublicKeys(ctx context.Context) ([]byte, error) {
	return r.client.Get().AbsPath("/openid/v1/jwks").SetHeader("Accept", "application/jwk-set+json").DoRaw(ctx)
}

// Self returns the user that the API server sees behind this client's credentials.
func (r *Reviews) Self(ctx context.Context) (authentication.UserInfo, error) {
	var response authentication.SelfSubjectReview
	err := r.create(ctx, "selfsubjectreviews", &authentication.SelfSubjectReview{}, &response)
	return response.Status.UserInfo, err
}

func (r *Reviews) create(ctx context.Context, name string, body, response object) error {
	return r.client.Post().UseProtobufAsDefault().Resource(name).
		VersionedParams(&metav1.CreateOptions{}, parameters).
		Body(body).Do(ctx).Into(response)
}

// Token returns a token of a service account, which is valid while the account exists. The API
// server may shorten its lifetime.
func (g *Core) Token(ctx context.Context, namespace, account string, seconds int64) (string, error) {
	request := &authentication.TokenRequest{Spec: authentication.TokenRequestSpec{ExpirationSeconds: &seconds}}
	err := g.client.Post().Namespace(namespace).Resource("serviceaccounts").Name(account).SubResource("token").
		Body(request).Do(ctx).Into(request)
	return request.Status.Token, err
}

// Allowed asks the API server whether this client's credentials may perform the given action.
func (g *Core) Allowed(ctx context.Context, what authorization.ResourceAttributes) (bool, error) {
	review := &authorization.SelfSubjectAccessReview{
		Spec: authorization.SelfSubjectAccessReviewSpec{ResourceAttributes: &what},
	}
	err := g.client.Post().AbsPath("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews").
		Body(review).Do(ctx).Into(review)
	return review.Status.Allowed, err
}
