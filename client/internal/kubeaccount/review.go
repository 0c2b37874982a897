package kubeaccount

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	authentication "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	reviewPath = "/apis/authentication.k8s.io/v1/tokenreviews"
	reviewKind = "TokenReview"
	// An API server also rejects a good token while it cannot look up the token's Secret. So a
	// token counts as rejected only after reviewAttempts rejections, which are reviewPause apart.
	reviewAttempts = 3
	reviewPause    = 500 * time.Millisecond
	// reviewTimeout limits each review, so that one that hangs does not prevent the registration.
	reviewTimeout = 5 * time.Second
)

var errRejected = errors.New("the API server rejects the account's token")

// review asks Kubernetes whether it accepts a token. The Secret keeps its token when the key that
// has signed it is replaced. The error wraps errRejected if Kubernetes rejects the token, and any
// other error says nothing about the token.
//
// Logging in with the token would prove less: a gateway such as Rancher's refuses all tokens of
// service accounts, but passes on the administrator's TokenReview.
func review(ctx context.Context, api *rest.RESTClient, token string) error {
	for attempt := 1; ; attempt++ {
		err := reviewOnce(ctx, api, token)
		if !errors.Is(err, errRejected) || attempt == reviewAttempts {
			return err
		}
		if err := sleep.For(ctx, reviewPause); err != nil {
			return err
		}
	}
}

func reviewOnce(ctx context.Context, api *rest.RESTClient, token string) error {
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	question, err := json.Marshal(authentication.TokenReview{
		TypeMeta: metav1.TypeMeta{APIVersion: authentication.SchemeGroupVersion.String(), Kind: reviewKind},
		Spec:     authentication.TokenReviewSpec{Token: token},
	})
	if err != nil {
		return fmt.Errorf("encode a TokenReview: %w", err)
	}
	result := api.Post().AbsPath(reviewPath).SetHeader("Content-Type", "application/json").Body(question).Do(ctx)
	secrets := outside.Secrets{token}
	var answer authentication.TokenReview
	switch err := decode(result, &answer); {
	case err != nil:
		return fmt.Errorf("create a TokenReview: %w", secrets.Hide(err))
	case answer.Kind != reviewKind:
		return fmt.Errorf("create a TokenReview: %w", errNotKubernetes)
	case !answer.Status.Authenticated:
		return fmt.Errorf("%w (%s)", errRejected, secrets.Quote(answer.Status.Error))
	}
	return nil
}

// explainRejection says how to get a new token. The command does not delete the Secret itself,
// because no answer of Kubernetes proves that the token is dead for good, and other registrations
// may use it.
func explainRejection(err error, namespace string) error {
	return fmt.Errorf("%w, so nothing was registered. "+
		"If the cluster's signing key for service accounts was replaced, run kubectl delete "+
		"secret %s --namespace %s in that cluster, and repeat this command for each of its registrations. "+
		"If a new token is rejected too, check that kube-apiserver trusts the key of kube-controller-manager",
		err, Name, namespace)
}
